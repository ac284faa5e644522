package keptcontext

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestAFileThatOthersControlChoosesNoContext(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"anybody can write it": func(path string) error { return os.Chmod(path, 0o666) },
		"it is a pipe": func(path string) error {
			if err := os.Remove(path); err != nil {
				return err
			}
			return syscall.Mkfifo(path, 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, prod, staging)
			s, _ := h.start()
			h.must(damage(s.File()))
			_, e := h.load()
			h.want(e, refused)
		})
	}
}

func TestRootReadsTheFileOfTheDaemonsUser(t *testing.T) {
	h := newHost(t, prod, staging)
	s, _ := h.start()
	if os.Geteuid() == 0 {
		h.must(os.Chown(s.File(), 1234, 1234))
		_, e := h.load()
		h.want(e, refused) // that user does not own the directory
		h.must(os.Chown(filepath.Dir(s.File()), 1234, 1234))
	}
	h.write(staging, prod)
	_, e := h.load()
	h.want(e, "prod")
}
