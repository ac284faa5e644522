package login

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"testing"
)

// The first file has the format of v0.1.0. The second also has the field "since".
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
