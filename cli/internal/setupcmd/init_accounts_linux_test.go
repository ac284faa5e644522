package setupcmd

import (
	"os"
	"path/filepath"
	"testing"
)

// withSystemAccounts makes programs the only source of the users that are not in /etc/passwd.
func withSystemAccounts(t *testing.T, programs map[string]string) {
	t.Helper()
	dir := t.TempDir()
	for name, script := range programs {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
}

func TestReservedUsersNeedNotBeInEtcPasswd(t *testing.T) {
	withSystemAccounts(t, map[string]string{
		"getent": `case $2 in the-overflow) id=65534;; the-admin) id=0;; *) id=1001;; esac; echo "$2:x:$id:$id::/:/bin/sh"`,
	})
	for name, want := range map[string]bool{"the-overflow": true, "the-admin": true, "the-person": false} {
		if got := isReservedUser(name); got != want {
			t.Errorf("%s: reserved is %t, want %t", name, got, want)
		}
	}
}
