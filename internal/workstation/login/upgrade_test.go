package login

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"testing"
)

// v0.1.0 wrote the first file. The second has the field since.
func TestALoginOfAnEarlierReleaseLosesNoField(t *testing.T) {
	for _, file := range []string{"testdata/released/f7db5877030709277e4ebbf81ebbd8e2.json", "testdata/v0.13.0.json"} {
		saved, err := os.ReadFile(file)
		var e entry
		if err := errors.Join(err, json.Unmarshal(saved, &e)); err != nil {
			t.Fatal(err)
		}
		if again, err := json.Marshal(e); err != nil || !bytes.Equal(again, bytes.TrimSpace(saved)) {
			t.Errorf("written again, %s is %s, %v; want %s", file, again, err, saved)
		}
	}
}
