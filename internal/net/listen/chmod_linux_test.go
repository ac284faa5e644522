package listen_test

import (
	"os"
	"testing"

	"github.com/kuberelay/kuberelay/internal/net/listen"
)

func TestChmodIgnoresASocketWithoutAFile(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket has to be short
	for _, address := range []string{"unix:api.sock", "127.0.0.1:0"} {
		l, err := listen.Listen(t.Context(), address, listen.Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		if err := listen.Chmod(l, 0o660); err != nil {
			t.Errorf("%s: %v", address, err)
		}
	}
	if info, err := os.Stat("api.sock"); err != nil || info.Mode().Perm() != 0o660 {
		t.Errorf("the file is %v, %v; want mode 0660", info, err)
	}
}
