package daemon

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
)

func TestAFailedBindIsRetriedOnceAllNewListenersCanBind(t *testing.T) {
	t.Parallel()
	dir, err := os.MkdirTemp("", "kr") // a socket's path is short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	f := newEditedFile(t)
	d := f.daemon(func() {})
	var taken []net.Listener
	var lines [2]string
	for i, name := range []string{"first", "second"} {
		l, err := net.Listen("unix", dir+"/"+name)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		taken = append(taken, l)
		lines[i] = fmt.Sprintf("- {name: %s, address: 'unix://%s', mode: single, cluster: prod}\n", name, l.Addr())
	}
	f.endWith(lines[0] + lines[1])
	if _, err := d.Reload(t.Context()); !errors.Is(err, syscall.EADDRINUSE) {
		t.Fatalf("reload: %v, want an address in use", err)
	}
	for _, l := range taken {
		if d.reloader.canRetry(t.Context()) {
			t.Errorf("a retry is due while %s is taken", l.Addr())
		}
		l.Close()
	}
	if !d.reloader.canRetry(t.Context()) {
		t.Error("no retry is due, although the addresses are free")
	}
	if _, err := d.Reload(t.Context()); err != nil {
		t.Errorf("the retry: %v", err)
	}
}
