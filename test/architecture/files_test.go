package architecture

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

func TestEveryPackageSaysWhatItIs(t *testing.T) {
	docs := map[string][]string{} // package → first words of its comments
	names := map[string]string{}
	for _, s := range goFiles(t) {
		if s.test {
			continue
		}
		names[s.pkg] = s.file.Name.Name
		if s.file.Doc != nil {
			docs[s.pkg] = append(docs[s.pkg], s.file.Doc.Text())
		}
	}
	for pkg, name := range names {
		want := "Package " + name + " "
		if name == "main" { // A command's comment begins with its name, as a sentence.
			command := path.Base(pkg)
			want = strings.ToUpper(command[:1]) + command[1:] + " "
		}
		switch got := docs[pkg]; {
		case len(got) != 1:
			t.Errorf("package %s has %d package comments, want one, in doc.go or its head file", pkg, len(got))
		case !strings.HasPrefix(got[0], want):
			t.Errorf("package %s: its comment begins %.40q, want %q", pkg, got[0], want)
		}
	}
}

// Otherwise the tests depend on the umask, the TMPDIR and the variables of whoever runs them.
func TestTestsWithFilesOrServersAreIsolated(t *testing.T) {
	needs := regexp.MustCompile(`\.TempDir\(\)|os\.MkdirTemp|internal/testing/(fake\w+|testdaemon)"`)
	isolates := regexp.MustCompile(`\b(Isolate|leaktest\.Main)\(m[,)]`)
	needed, isolated := map[string]bool{}, map[string]bool{}
	for _, s := range goFiles(t) {
		if s.test {
			needed[s.pkg] = needed[s.pkg] || needs.MatchString(s.text)
			isolated[s.pkg] = isolated[s.pkg] || isolates.MatchString(s.text)
		}
	}
	for pkg := range needed {
		if needed[pkg] && !isolated[pkg] {
			t.Errorf("%s: call testenv.Isolate in its TestMain, as test/architecture/main_test.go does", pkg)
		}
	}
}
