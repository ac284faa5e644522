package cli

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

var (
	// pastedBlock finds the blocks of the page that name this file.
	pastedBlock = regexp.MustCompile("(?s)cli/test_servers_linux_test.go runs it -->\n```sh\n(.*?)```")
	// pastedRequest finds a request's token and URL, and the comment that says what it leads to.
	pastedRequest = regexp.MustCompile(`^curl -H 'Authorization: (.+)' (\S+) +# (.+)$`)
)

// The commands are those of the page, with other ports.
func TestTwoHostsAndTwoClientsFromThePage(t *testing.T) {
	t.Parallel()
	testenv.NeedAddress(t, "127.0.0.2")
	home, err := os.MkdirTemp("", "h") // a socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(home) })
	certificate := pki.NewAuthority("test", pki.Server("127.0.0.1"))
	executable, err := os.Executable()
	if err == nil {
		err = os.Symlink(executable, filepath.Join(home, "kuberelay"))
	}
	if err == nil {
		_, _, err = certificate.Write(home, "test")
	}
	if err != nil {
		t.Fatal(err)
	}
	var ports []string
	for _, documented := range []string{":8002", ":7946"} {
		ports = append(ports, documented, strings.TrimPrefix(port.Reserve(t), "127.0.0.1"))
	}
	for _, documented := range []string{":9001", ":9002", ":9003"} {
		s := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, "sends "+strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
		}))
		s.TLS = &tls.Config{Certificates: []tls.Certificate{certificate.TLS()}}
		s.StartTLS()
		ports = append(ports, documented, strings.TrimPrefix(s.URL, "https://127.0.0.1"))
	}
	blocks := pastedBlock.FindAllStringSubmatch(strings.NewReplacer(ports...).Replace(read(t, "../docs/test-servers.md")), -1)
	if len(blocks) != 2 {
		t.Fatalf("the page has %d blocks for this test, want the files and the commands", len(blocks))
	}

	shell := func(dir, script string) *exec.Cmd {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir, cmd.Env = dir, programCommand(t, "kuberelay").Env
		cmd.Env = append(cmd.Env, "HOME="+home, "PATH="+home+":"+os.Getenv("PATH"))
		return cmd
	}
	if r := execute(t, shell(home, blocks[0][1])); r != (result{}) {
		t.Fatalf("writing the files: %+v", r)
	}
	dir, results := filepath.Join(home, "relay-test"), []string{}
	for line := range strings.SplitSeq(strings.TrimSpace(blocks[1][1]), "\n") {
		switch request := pastedRequest.FindStringSubmatch(line); {
		case request != nil:
			testdaemon.Eventually(t, line, func() bool { return resultOfPasted(t, request[1], request[2]) == request[3] })
			results = append(results, request[3])
		case strings.HasPrefix(line, "kuberelay serve "):
			host, err := launch.Start(shell(dir, "exec "+line))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				if err := host.Stop(deadline); err != nil || t.Failed() {
					t.Errorf("%s: %v\n%s", line, err, host.Stderr)
				}
			})
		default:
			if r := execute(t, shell(dir, line)); r.code != 0 {
				t.Fatalf("%s: %+v", line, r)
			}
		}
	}
	if got, want := strings.Join(results, ", "), "sends alice-at-server, sends bob-at-server, 401"; got != want {
		t.Errorf("the page shows %q, want %q", got, want)
	}
}

// resultOfPasted returns the body of a successful response, and otherwise the status code or the error.
func resultOfPasted(t *testing.T, authorization, url string) string {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", authorization)
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Sprint(resp.StatusCode)
	}
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}
