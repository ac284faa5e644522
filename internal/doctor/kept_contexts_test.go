package doctor

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestTheKeptContextIsExaminedAndNamed(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	f := newFolder(t, s)
	write(t, f.path("state.json.contexts"), fmt.Sprintf(
		`{"version": 1, "kubeconfigs": {%q: {"context": "c", "cluster": "c", "user": "u", "entries": ["cluster prod"]}}}`, f.path("kubeconfig")))
	text, err := os.ReadFile(f.path("kubeconfig"))
	if err != nil {
		t.Fatal(err)
	}
	write(t, f.path("kubeconfig"), strings.Replace(string(text), "current-context: c", "current-context: other", 1))
	if found := fmt.Sprint(f.examine()); len(s.Requests()) == 0 || !strings.Contains(found, `"c"`) || !strings.Contains(found, `"other"`) {
		t.Errorf("%d requests, and the findings %s", len(s.Requests()), found)
	}

	write(t, f.path("kubeconfig"), string(text))
	write(t, f.path("state.json.contexts"), "{")
	if found := fmt.Sprint(f.examine()); !strings.Contains(found, "state.json.contexts is damaged") {
		t.Errorf("the damaged file is not named: %s", found)
	}
}
