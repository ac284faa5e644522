package doctor

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
)

func TestAProcessThatHasLostItsControlSocket(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	for failing, want := range map[string]string{
		socket:               "ok process of process\nfailed files of process\n",
		"/another/kuberelay": "warning process of process\n",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(admin.Status{Version: "v1", Files: []admin.FileStatus{{What: "control socket", Path: failing, Error: "gone"}}})
		}))
		d := &doctor{options: Options{Timeout: DefaultTimeout}}
		_, found := d.process(t.Context(), &config.Configuration{Admin: admin.Config{ControlSocket: socket, Address: server.Listener.Addr().String()}})
		if got := short(append(found, d.statusFindings(d.running)...)); got != want {
			t.Errorf("%s fails:\n%swant:\n%s", failing, got, want)
		}
		server.Close()
	}
}
