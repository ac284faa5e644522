package admin

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTheListsOfARevocationAreEncodedAsLines(t *testing.T) {
	const encoded = `{"client":"ann","cut":0,"namesakes":"data/ann\nci","omitted":"commonName:job nightly\nuid:7 ops"}`
	want := Revoked{Client: "ann", Namesakes: Lines{"data/ann", "ci"}, Omitted: Omissions{{"commonName:job", "nightly"}, {"uid:7", "ops"}}}
	if got, err := json.Marshal(want); err != nil || string(got) != encoded {
		t.Errorf("encoded as %s, %v, want %s", got, err, encoded)
	}
	var got Revoked
	if err := json.Unmarshal([]byte(encoded), &got); err != nil || !cmp.Equal(got, want) {
		t.Errorf("decoded as %+v, %v, want %+v", got, err, want)
	}
}
