package subprocess

import "testing"

func TestAProgramHasOneNameOnEverySystem(t *testing.T) {
	for path, want := range map[string]string{
		"/usr/bin/kuberelay": "kuberelay", "C:/tools/kuberelay.exe": "kuberelay", "PowerShell.EXE": "powershell", "./Login.sh": "Login.sh",
	} {
		if got := Name(path); got != want {
			t.Errorf("Name(%q) = %q, want %q", path, got, want)
		}
	}
}
