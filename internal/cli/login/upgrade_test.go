package login

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"testing"
)

// TestALoginOfTheFirstFormatLosesNoField: kuberelay v0.1.0 wrote the file.
func TestALoginOfTheFirstFormatLosesNoField(t *testing.T) {
	saved, err := os.ReadFile("testdata/released/f7db5877030709277e4ebbf81ebbd8e2.json")
	var e entry
	if err := errors.Join(err, json.Unmarshal(saved, &e)); err != nil {
		t.Fatal(err)
	}
	if again, err := json.Marshal(e); err != nil || !bytes.Equal(again, bytes.TrimSpace(saved)) {
		t.Errorf("written again, it is %s, %v; want %s", again, err, saved)
	}
}
