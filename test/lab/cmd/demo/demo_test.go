package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	program := filepath.Join(t.TempDir(), "kuberelay")
	if err := os.WriteFile(program, nil, 0o755); err != nil {
		t.Fatal(err)
	}
	o, err := parse([]string{"--kuberelay", program, "--script", "--port=9000"}, io.Discard)
	if err != nil || !o.script || o.port != 9000 || o.kuberelay != program {
		t.Errorf("%+v, %v", o, err)
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--kuberelay", program + "-missing"}, "make build"},
		{[]string{"--kuberelay", program, "extra"}, `unexpected argument "extra"`},
		{[]string{"--no-such-flag"}, "no-such-flag"},
	} {
		if _, err := parse(c.args, io.Discard); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: %v, want %q", c.args, err, c.want)
		}
	}
}
