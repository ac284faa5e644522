package cli

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/doctor"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestDoctorOfAKubeconfig(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	kubeconfig := s.Kubeconfig("very-secret")
	r := run(t, "kuberelay", "doctor", "--kubeconfig", kubeconfig)
	if r.code != 0 || r.stderr != "" || !strings.Contains(r.stdout, "  ✓ readyz      is ready\n") || strings.Contains(r.stdout, "very-secret") {
		t.Errorf("%+v, want that all is well", r)
	}
	r = run(t, "kuberelay", "doctor", "--kubeconfig", kubeconfig, "--servers=https://127.0.0.1:1", "-o", "json")
	var answer struct {
		OK       bool             `json:"ok"`
		Findings []doctor.Finding `json:"findings"`
	}
	err := json.Unmarshal([]byte(r.stdout), &answer)
	failed := 0
	for _, f := range answer.Findings {
		if f.Verdict == doctor.Failed && f.Check == "tcp" && f.Of == "cluster default, 127.0.0.1:1" {
			failed++
		}
	}
	if r.code != 1 || err != nil || answer.OK || failed != 1 || !strings.HasPrefix(r.stderr, "error: 1 check of ") {
		t.Errorf("%+v, %v, want the server that is not there", r, err)
	}
	r = run(t, "kuberelay", "doctor", "--kubeconfig=/none")
	if r.code != 1 || !strings.Contains(r.stdout, "✗ kubeconfig  ") || !strings.Contains(r.stdout, "/none") {
		t.Errorf("%+v, want that there is no such file", r)
	}
}

func TestDoctorOfAConfiguration(t *testing.T) {
	file := t.TempDir() + "/config.yaml"
	if err := os.WriteFile(file, []byte("apiVersion: kuberelay/v1alpha1\nkind: Configuration\nclustres: []\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := run(t, "kuberelay", "doctor", "--config", file)
	if r.code != 1 || !strings.Contains(r.stdout, "✗ configuration  "+file+":3: clustres: ") || !strings.HasPrefix(r.stderr, "error: ") {
		t.Errorf("%+v, want what is wrong, with its line", r)
	}
}

func TestDoctorRefusesWhatMakesNoSense(t *testing.T) {
	for want, args := range map[string][]string{
		"error: --output \"xml\": want table or json\n":            {"-o", "xml"},
		"error: --timeout -1s: want more than zero\n":              {"--timeout=-1s"},
		"error: --config cannot be combined with connection optio": {"--config=/a", "--context=b"},
		"error: unexpected argument \"prod\"\n":                    {"prod"},
	} {
		r := run(t, "kuberelay", append([]string{"doctor"}, args...)...)
		if r.code != command.ExitUsage || !strings.HasPrefix(r.stderr, want) || r.stdout != "" {
			t.Errorf("%q: %+v, want %q", args, r, want)
		}
	}
}

func TestDoctorCompletes(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	for flag, want := range map[string]string{"--output=": "table\njson\n:4\n", "--context=": "fake\n:4\n", "--user=": "me\n:4\n"} {
		r := run(t, "kuberelay", cobra.ShellCompRequestCmd, "doctor", "--kubeconfig", s.Kubeconfig("x"), flag)
		if r.stdout != want {
			t.Errorf("%s: %q, want %q", flag, r.stdout, want)
		}
	}
}

func TestDoctorsTableNamesTheContextInPlaceOfTheDefaultCluster(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	r := run(t, "kuberelay", "doctor", "--kubeconfig", s.Kubeconfig("token"))
	if !strings.HasPrefix(r.stdout, "context ") || strings.Contains(r.stdout, "cluster default") {
		t.Errorf("%+v, want the context in each heading", r)
	}
}
