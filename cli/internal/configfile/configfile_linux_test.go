package configfile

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

func TestTheServiceUserNeedNotBeInEtcPasswd(t *testing.T) {
	for program, script := range map[string]string{
		"getent": "echo kuberelay:x:700500:700501::/:/bin/false",
		"id":     "case $1 in -u) echo 700500;; *) echo 700501 4;; esac",
	} {
		withSystemAccounts(t, map[string]string{program: script})
		if owner := ServiceUser(); owner == nil || owner.UID != 700500 || owner.GID != 700501 {
			t.Errorf("with only %s, the owner is %+v", program, owner)
		}
	}
}
