//go:build slow

package cli

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// issueTo writes a further kubeconfig for a client, and returns the name of its certificate.
func (m team) issueTo(kubeconfig, client string) (name string) {
	m.t.Helper()
	r := expectRun(m.t, 0, "", "kubeconfig", "--client="+client, "--config="+m.path("config.yaml"))
	write(m.t, m.file(kubeconfig), r.stdout)
	return regexp.MustCompile(`certificate:\S+`).FindString(r.stderr)
}

func TestCertificatesThatAreNotOnRecordEndToo(t *testing.T) {
	m := newTeam(t)
	m.issueTo("stolen", "alice")
	m.issueTo("dave", "dave")
	noError(t, os.RemoveAll(m.path("certificates")))
	m.expect(0, "Revoked all earlier certificates", "users reissue alice"+m.writing("new"))
	m.issueTo("desktop", "alice")
	m.want("stolen", 401, 401)
	for _, name := range []string{"new", "desktop", "dave"} {
		m.want(name, 200, 200)
	}
	m.second.expect(0, `\ncertificate:2\w{45}@\w+ .*until lifted \(all earlier ones of alice\)`, "status")

	noError(t, os.RemoveAll(m.path("certificates")))
	m.expect(0, "Revoked alice, all earlier certificates", "users remove alice --revoke")
	m.expect(0, "has access again", "revoke alice --lift") // the second host still has the client
	m.want("new", 401, 401)
	m.want("desktop", 401, 401)
}

func TestLiftingACertificateNamesItsCutoff(t *testing.T) {
	m := newTeam(t)
	laptop := m.issueTo("laptop", "alice")
	m.issueTo("desktop", "alice")
	m.expect(0, "Revoked", "users reissue alice"+m.writing("new"))
	const advice = `kuberelay revoke (certificate:\S+) --lift`
	cutoff := regexp.MustCompile(advice).FindStringSubmatch(m.expect(0, advice, "revoke --lift "+laptop))[1]
	m.expect(0, `alice +revoked .*`+laptop, "certificates")
	m.want("laptop", 401, 401)
	m.expect(0, "(?s)not on record work again too.*These certificates work again.*"+laptop, "revoke --lift "+cutoff)
	m.want("laptop", 200, 200)
	m.want("desktop", 401, 401)
}

func TestACutoffFromAFastClock(t *testing.T) {
	m := newTeam(t)
	ca, err := authority.ReadChain(m.path("authority.crt"))
	noError(t, err)
	cutOff := func(ahead time.Duration) string {
		name := revocable.Cutoff{Holder: revocable.HolderOf("alice", ca[0]), Time: time.Now().Add(ahead)}.Name().String()
		m.expect(0, "is refused", "revoke "+name)
		return name
	}
	cutOff(-time.Minute) // later than a certificate would usually begin
	m.issueTo("laptop", "alice")
	m.want("laptop", 200, 200)

	future := cutOff(24 * time.Hour)
	advice := `(?s)this host's clock says.*kuberelay revoke ` + future + " --lift"
	m.expect(1, advice, "users reissue alice"+m.writing("new"))
	m.stop()
	m.expect(1, advice, "kubeconfig --client=alice")
	m.start()
	m.expect(0, "has access again|no longer revoked", "revoke --lift "+future)
	m.expect(0, "Revoked", "users reissue alice"+m.writing("new"))
	m.want("laptop", 401, 401)
	m.want("new", 200, 200)
}

func TestUsersCommandsFinishButFailWithoutAStateFile(t *testing.T) {
	m := newTeam(t)
	m.stop()
	write(t, m.path("config.yaml"), regexp.MustCompile(`(?m)^stateFile:.*`).ReplaceAllString(read(t, m.path("config.yaml")), ""))
	m.start()
	m.awaitStatus(m.second.address+" +alive", true)
	m.issueTo("stolen", "alice")
	m.expect(1, "(?s)Wrote .*not saved", "users reissue alice"+m.writing("new"))
	m.want("stolen", 401, 401)
	m.want("new", 200, 200)
	m.expect(1, "(?s)Removed dave.*not saved", "users remove dave --revoke")
	m.second.expect(0, m.address+" has not saved this", "revoke alice")
}

func TestOffboardingFailsWhileTheUserHasAnotherClient(t *testing.T) {
	m := newTeam(t)
	m.replaceIn("config.yaml", `user: "dave"`, `user: "alice"`)
	m.expect(0, "Reloaded", "reload")
	m.expect(1, "(?s)Removed alice.*still served as dave", "users remove alice --revoke")
}

func TestAHostThatHasLostItsStateRefusesReplacedCertificates(t *testing.T) {
	m := newTeam(t)
	m.issueTo("stolen", "alice")
	m.expect(0, "Revoked", "users reissue alice"+m.writing("new"))
	m.issueTo("laptop", "dave")
	m.issueTo("desktop", "dave")
	m.update(0, "updated", "")
	m.stop()
	m.stopSecond()
	noError(t, os.Rename(m.path("state.json"), m.file("backup")))
	noError(t, os.Remove(m.second.path("state.json")))
	codes := func(h teamHost, want ...int) {
		t.Helper()
		for i, name := range []string{"stolen", "new", "laptop", "desktop"} {
			h.awaitCode(m.file(name), want[i])
		}
	}

	stop := m.start()
	codes(m.teamHost, 401, 200, 401, 200)
	noError(t, os.Remove(m.path("state.json.lost")))
	codes(m.teamHost, 200, 200, 200, 200) // the operator has said that nothing is missing
	stop()

	noError(t, os.Remove(m.path("state.json")))
	stop = m.start()
	m.second.start()
	m.second.awaitStatus(m.address+" +alive", true)
	codes(m.second, 401, 200, 401, 200) // neither host has anything to tell the other
	stop()
	stop = m.start()
	codes(m.teamHost, 401, 200, 401, 200)
	stop()

	noError(t, os.Remove(m.path("state.json.lost")))
	noError(t, os.Rename(m.file("backup"), m.path("state.json")))
	m.start()
	m.second.awaitStatus("revocations may be lost", false)
	codes(m.second, 401, 200, 200, 200)
}

// awaitCode waits until a kubeconfig for any host gets a status code at this one.
func (h teamHost) awaitCode(kubeconfig string, want int) {
	h.t.Helper()
	c := configOf(h.t, kubeconfig)
	c.Host = "https://" + h.address + c.Host[strings.LastIndex(c.Host, ":"):]
	testdaemon.Eventually(h.t, fmt.Sprint(kubeconfig, " gets ", want, " at ", h.address), func() bool {
		got, _ := askWith(h.t, c, http.MethodGet, "/version")
		return got == want
	})
}
