package usecmd

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/cli/internal/command"
)

func TestASlipInRunsCommandLineStartsNothing(t *testing.T) {
	for line, want := range map[string]string{
		"--read-only true -- sh":                  "write --read-only=true",
		"--read-only false sh -c x":               "write --read-only=true",
		"--only-namespaces shop test -- sh":       "separate the values of --only-namespaces by commas",
		"--only-namespaces=shop top dev -- sh":    "separate the values",
		"--only-namespaces a cat -n a -- sh":      "separate the values",
		"--only-namespaces shop test sh":          "separate the values",
		"--only-namespaces shop test --":          "separate the values",
		"--read-only test -- sh":                  `"test" stands before --`,
		"cat --read-only -- sh":                   `"cat" stands before --`,
		"--audit-log --read-only -- sh":           "--audit-log has no value: it is followed by --read-only",
		"-n --only-namespaces=shop sh":            "--namespace has no value",
		"--audit-log -- sh":                       "--audit-log has no value",
		"--audit-log helm install shop":           `"helm" would be the value of --audit-log`,
		"-n kubectl top pods":                     `"top" the command`,
		"-namespace test sh":                      "-namespace needs two dashes",
		"--read-only --":                          "no command follows --",
		"--allow-dry-run -- sh":                   "exception to --read-only",
		"--read-only=false --allow-secrets -- sh": "exception to --read-only",

		"true":                   "",
		"--read-only true":       "",
		"--read-only -- true x":  "",
		"kubectl exec pod -- sh": "",
		"--only-namespaces shop kubectl exec pod -- sh":           "",
		"--only-namespaces shop k exec pod -- sh":                 "",
		"--only-namespaces shop kubecolor -n shop exec pod -- sh": "",
		"--only-namespaces shop k3s kubectl exec pod -- sh":       "",
		"--only-namespaces shop minikube kubectl -- cp a b":       "",
		"--only-namespaces shop env -- sh":                        "",
		"--only-namespaces shop ./wrapper -- sh":                  "",
		"--only-namespaces shop sh -c x -- sh":                    "",
		"--only-namespaces shop cat -- no-program":                "",
		"--read-only wrapper -- sh":                               "",
		"-n helm helm install shop":                               "",
		"-n s --audit-log=- sh":                                   "",
	} {
		fs := NewRun(command.Streams{}).Flags()
		if err := fs.Parse(strings.Fields(line)); err != nil {
			t.Fatal(err)
		}
		err := checkRunFlags(fs)
		if err == nil {
			err = checkRunCommand(fs, fs.Args())
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("run %s: %v, want %q", line, err, want)
		}
	}
}
