package source

import (
	"os"
	"path/filepath"
	"testing"
)

func TestAPluginInTheWorkingDirectoryIsNotLookedUpInPATH(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	const script = `#!/bin/sh
echo '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"here"}}'
`
	if err := os.WriteFile("get-token", []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{filepath.Join(dir, "get-token"), "./get-token"} {
		user, err := Plugin(command, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := user.Fetch(t.Context()); err != nil {
			t.Errorf("%s: %v", command, err)
		}
	}
}
