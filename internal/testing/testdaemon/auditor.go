package testdaemon

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// Writer is a line of the answer to the question who could write to a cluster.
type Writer struct{ Client, Match, Policy, Since, By string }

// auditorsRecipe finds the recipe in docs/audit.md, without its first line, which sets the variables.
var auditorsRecipe = regexp.MustCompile("(?s)```sh\ncluster=prod from=[^\n]*\n(.*?)```")

// Writers runs the manual's recipe with jq on the files audit.jsonl* in dir. root is the path of the repository.
func Writers(t testing.TB, root, dir, cluster string, from, to time.Time) (all []Writer) {
	t.Helper()
	if _, err := exec.LookPath("jq"); err != nil {
		t.Fatalf("%v (Debian: apt-get install jq)", err)
	}
	page, err := os.ReadFile(filepath.Join(root, "docs", "audit.md"))
	recipe := auditorsRecipe.FindSubmatch(page)
	if recipe == nil {
		t.Fatalf("docs/audit.md has no recipe: %v", err)
	}
	const layout = "2006-01-02T15:04:05.000000Z"
	cmd := exec.CommandContext(t.Context(), "sh", "-c", string(recipe[1]))
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "cluster="+cluster, "from="+from.UTC().Format(layout), "to="+to.UTC().Format(layout))
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("the recipe: %v: %s", err, output)
	}
	for line := range strings.Lines(string(output)) {
		cells := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(cells) != 5 {
			t.Fatalf("the recipe prints %q", line)
		}
		all = append(all, Writer{cells[0], cells[1], cells[2], cells[3], cells[4]})
	}
	return all
}
