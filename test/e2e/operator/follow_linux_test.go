package operator

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// followed has the text of each finding whose advice a test has acted on.
var followed strings.Builder

// advice waits until the doctor has a finding of a check that contains a text, and returns it.
func (h *host) advice(check, text string) finding {
	h.t.Helper()
	return h.adviceWith("$CONFIG", check, text)
}

func (h *host) adviceWith(flags, check, text string) (found finding) {
	h.t.Helper()
	await(h.t, fmt.Sprintf("a finding of %s with %q", check, text), func() string {
		all := h.troubles(flags)
		i := slices.IndexFunc(all, func(f finding) bool { return f.Check == check && strings.Contains(f.Text+" "+f.Do, text) })
		if i < 0 {
			return fmt.Sprintf("the doctor has %+v", all)
		}
		found = all[i]
		return ""
	})
	h.t.Logf("%s\n→ %s", found.Text, found.Do)
	followed.WriteString(found.Text + "\n" + found.Do + "\n")
	return found
}

var advisedCommand = regexp.MustCompile(`\brun ((?:chmod|chown|install|cp|kuberelay) .*?)(?:[,;:] | there\b|$)`)

// commands returns those that a finding says to run, as they are written.
func (f finding) commands() (all []string) {
	for _, text := range []string{f.Text, f.Do} {
		for _, match := range advisedCommand.FindAllStringSubmatch(text, -1) {
			all = append(all, match[1])
		}
	}
	return all
}

// follow runs the commands of a finding.
func (h *host) follow(f finding) {
	h.t.Helper()
	if len(f.commands()) == 0 {
		h.t.Fatalf("there is no command in %+v", f)
	}
	for _, command := range f.commands() {
		h.run(command)
	}
}

// namesACommand matches advice that a test has to follow.
var namesACommand = regexp.MustCompile(`kuberelay (certificates|check|hosts|kubeconfig|login|rbac|reload|renew|requests|revoke|serve)\b|` +
	`\b(systemctl|journalctl|timedatectl|resolvectl|kubeadm|kubectl (auth|config)|chmod|chown|ss -l|ip address|install -d|run cp)`)

// notFollowedHere has parts of the advice that these tests cannot follow, with the reason.
var notFollowedHere = map[string]string{
	"systemctl":          "test/lab/systemd follows it",
	"timedatectl":        "the hosts share this machine's clock",
	"kubeadm":            "the cluster's certificates are the lab's",
	"journalctl":         "it only shows more",
	"resolvectl":         "it only shows more",
	"kubectl auth":       "it only shows more",
	"kubectl config":     "it only shows more",
	"is incomplete":      "it says what is affected",
	"kuberelay requests": "it only shows more",
	"hosts refuse":       "it names no command",

	"--impersonation=legacy": "it needs API servers with a feature gate turned off",
}

// wantAllAdviceFollowed fails for each text in the doctor's source that names a command, and that
// was not part of a finding that a test has acted on.
func wantAllAdviceFollowed(t *testing.T) {
	seen := regexp.MustCompile(` --config=\S+?(,|;|\s|$)`).ReplaceAllString(followed.String(), "$1")
	files, err := filepath.Glob("../../../internal/doctor/*.go")
	must(t, err)
	ofStatus, err := filepath.Glob("../../../internal/status/diagnosis/*.go")
	must(t, err)
	files = append(files, ofStatus...)
	for _, file := range append(files, "../../../internal/peering/absence.go", "../../../internal/os/fileperm/denied.go") {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		must(t, err)
		for node := range ast.Preorder(source) {
			literal, ok := node.(*ast.BasicLit)
			if !ok || !strings.HasPrefix(literal.Value, `"`) {
				continue
			}
			text, _ := strconv.Unquote(literal.Value)
			for _, part := range regexp.MustCompile(`%(\[\d\])?[a-z]`).Split(text, -1) {
				excused := false
				for words := range notFollowedHere {
					excused = excused || strings.Contains(part, words)
				}
				if namesACommand.MatchString(part) && !excused && !strings.Contains(seen, part) {
					t.Errorf("%s: no test follows the advice %q", filepath.Base(file), part)
				}
			}
		}
	}
}
