package identify

import (
	"os"
	"strings"
	"testing"
)

// TestUsersOfTheNameServiceSwitch has getent know a user whom /etc/passwd has not,
// as with SSSD and LDAP.
func TestUsersOfTheNameServiceSwitch(t *testing.T) {
	dir := t.TempDir()
	script := `#!/bin/sh
case "$1 $2" in
"passwd directory-alice") echo 'directory-alice:*:20001:20000:Alice:/home/alice:/bin/bash' ;;
"passwd odd") echo 'odd' ;;
"passwd down") exit 3 ;;
*) exit 2 ;;
esac
`
	if err := os.WriteFile(dir+"/getent", []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for name, want := range map[string]struct {
		uid   uint32
		error string
	}{
		"root":            {0, ""},
		"directory-alice": {20001, ""},
		"nobody-at-all":   {0, "unknown user nobody-at-all"},
		"odd":             {0, "printed no record"},
		"down":            {0, "getent passwd: exit status 3"},
		"-s":              {0, "unknown user"},
	} {
		a, err := findUser(t.Context(), name)
		if a.id != want.uid || (err == nil) != (want.error == "") || err != nil && !strings.Contains(err.Error(), want.error) {
			t.Errorf("%s: %d, %v, want %d, %q", name, a.id, err, want.uid, want.error)
		}
	}
}
