//go:build slow

package cli

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// TestWithdrawnAccessStaysWithdrawn gives three hosts a random history of revocations by each kind of name, lifts,
// reissues, renames, stops and starts. After each step, every running host must refuse exactly those callers whom a
// command has named. Rerun one history by its subtest's name. KUBERELAY_LONG=1 runs more seeds.
func TestWithdrawnAccessStaysWithdrawn(t *testing.T) {
	for seed := range testenv.Size(1, 12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWithdrawals(t, uint64(seed))
			w.check()
			steps := []func(){w.revoke, w.revoke, w.revoke, w.lift, w.lift, w.reissue, w.renameGroup, w.changeAddress, w.stopOrStart}
			for range 3 {
				w.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
				for _, step := range steps {
					step()
					w.check()
				}
			}
			w.restartAlone()
			w.check()
		})
	}
}

// withdrawals is an installation, and what its operator has decided.
type withdrawals struct {
	*rand.Rand
	t       *testing.T
	issuer  *fakeissuer.Issuer
	hosts   []teamHost
	running map[int]func() // stops the host that has the index

	callers map[string]*modelCaller
	revoked map[string][]string // the callers that each revoked name refuses
	group   string              // the present name of the client that eve is in
	files   int
}

// modelCaller is one credential. A caller without a token or certificate is this process's Unix user.
type modelCaller struct {
	token    string
	tls      rest.TLSClientConfig
	names    []string // each refuses it
	replaced bool
}

const annsAddress = "Ann.Lee@example.org"

func newWithdrawals(t *testing.T, seed uint64) *withdrawals {
	w := &withdrawals{
		Rand: rand.New(rand.NewPCG(seed, 0)), t: t, issuer: fakeissuer.Start(t), running: map[int]func(){},
		callers: map[string]*modelCaller{}, revoked: map[string][]string{}, group: "data",
	}
	network, s := loopbackNetwork(t), fakeapi.New(t, fakeapi.Options{UID: "prod"})
	s.Handle(whoami, fakeapi.WhoAmI("system:serviceaccount:kube-system:kuberelay"))
	for n := range 3 {
		w.hosts = append(w.hosts, teamHost{issuingHost{t, t.TempDir()}, network + fmt.Sprint(n+1)})
	}
	first := w.hosts[0]
	write(t, first.path("login.crt"), string(w.issuer.Authority()))
	expectRun(t, 0, "", "init", allowInit(s), "--dir="+first.dir, "--host="+first.address, "--users=carol,zed", "--groups=engineering,data",
		"--issuer="+w.issuer.URL, "--issuer-certificate-authority="+first.path("login.crt"), "--client-id=kuberelay")
	first.replaceIn("config.yaml", "\nclients:\n",
		fmt.Sprintf("\nclients:\n- {name: local, match: [{uid: %d}], people: {prefix: 'unix:'}, grants: [{cluster: prod, credential: prod, policy: read-only}]}\n", os.Getuid()))
	w.callers["local"] = &modelCaller{names: []string{revocable.OfUID(uint32(os.Getuid())).String()}}
	for _, job := range []string{"ci", "monitor"} {
		first.expect(0, "Added", "users add "+job+" --auth=token --write-kubeconfig="+first.path(job))
		w.callers[job] = &modelCaller{token: configOf(t, first.path(job)).BearerToken}
	}
	w.callers["ci"].names = []string{"ci", revocable.OfToken(testdaemon.TokenMatch(w.callers["ci"].token).TokenSHA256).String()}
	w.issue("carol")
	w.issue("zed").names = nil
	w.callers["ann"] = &modelCaller{token: w.login("1", annsAddress, "engineering"), names: []string{strings.ToLower(annsAddress)}}
	w.callers["ben"] = &modelCaller{
		token: w.login("2", "ben@example.org", "engineering"),
		names: []string{"engineering/ben@example.org", identify.NameOfSubject(w.issuer.URL, "2")},
	}
	w.callers["zoe"] = &modelCaller{token: w.login("3", "zoe@example.org", "engineering")}
	w.callers["eve"] = &modelCaller{token: w.login("4", "eve@example.org", "data"), names: []string{w.group}}
	for _, h := range w.hosts[1:] {
		expectRun(t, 0, "", "join", "--dir="+h.dir, first.bundleFor(h))
	}
	for n := range w.hosts {
		w.start(n)
	}
	return w
}

func (w *withdrawals) login(subject, address, group string) string {
	return w.issuer.IDToken(map[string]any{"sub": subject, "email": address, "email_verified": true, "groups": []string{group}})
}

// issue adds a caller with a certificate, which may then be lost from the record.
func (w *withdrawals) issue(user string) *modelCaller {
	first := w.hosts[0]
	r := expectRun(w.t, 0, "", "kubeconfig", "--client="+user, "--config="+first.path("config.yaml"))
	write(w.t, first.path("issued"), r.stdout)
	if w.IntN(2) == 0 {
		noError(w.t, os.RemoveAll(first.path("certificates")))
	}
	return w.addCertificate(first.path("issued"), user, regexp.MustCompile(`certificate:\S+`).FindString(r.stderr))
}

func (w *withdrawals) addCertificate(kubeconfig string, names ...string) *modelCaller {
	w.files++
	c := &modelCaller{tls: configOf(w.t, kubeconfig).TLSClientConfig, names: names}
	w.callers[fmt.Sprint(names[0], "-", w.files)] = c
	return c
}

func pick[T any](w *withdrawals, all []T) T { return all[w.IntN(len(all))] }

func (w *withdrawals) anyHost() int { return pick(w, slices.Sorted(maps.Keys(w.running))) }

func (w *withdrawals) run(host int, command string) {
	w.t.Helper()
	w.t.Logf("on %d: %s", host, command)
	w.hosts[host].expect(0, "", command)
}

func (w *withdrawals) refuses(caller string) bool {
	named := slices.Concat(slices.Collect(maps.Values(w.revoked))...)
	return w.callers[caller].replaced || slices.Contains(named, caller)
}

// revoke revokes one or two names of callers who are served.
func (w *withdrawals) revoke() {
	var names []string
	for range 1 + w.IntN(2) {
		served := slices.DeleteFunc(slices.Sorted(maps.Keys(w.callers)), func(c string) bool { return w.callers[c].names == nil || w.refuses(c) })
		if len(served) == 0 {
			break
		}
		name := pick(w, w.callers[pick(w, served)].names)
		names = append(names, name)
		w.name(name)
	}
	if len(names) > 0 {
		w.run(w.anyHost(), "revoke "+strings.Join(names, " "))
	}
}

// name notes whom a revoked name refuses.
func (w *withdrawals) name(name string) {
	for caller, c := range w.callers {
		if slices.Contains(c.names, name) {
			w.revoked[name] = append(w.revoked[name], caller)
		}
	}
}

func (w *withdrawals) lift() {
	if len(w.revoked) == 0 {
		return
	}
	name := pick(w, slices.Sorted(maps.Keys(w.revoked)))
	if slices.Contains(w.revoked[name], "ann") { // two addresses of a served subject would make the next revocation fail
		w.callers["ann"].token = w.login("1", annsAddress, "engineering")
	}
	delete(w.revoked, name)
	if strings.HasPrefix(name, "ann.") {
		name = strings.ToUpper(name)
	}
	w.run(w.anyHost(), "revoke --lift "+name)
}

func (w *withdrawals) reissue() {
	if w.running[0] == nil {
		w.start(0)
	}
	for _, c := range w.callers {
		c.replaced = c.replaced || slices.Contains(c.names, "carol")
	}
	file := w.hosts[0].path(fmt.Sprint("reissued-", w.files))
	w.run(0, "users reissue carol --write-kubeconfig="+file)
	w.addCertificate(file, "carol")
	w.issue("carol")
	if w.revoked["carol"] != nil {
		w.name("carol")
	}
}

// renameGroup renames a client in every host's file, and reloads no host.
func (w *withdrawals) renameGroup() {
	next := w.group + "x"
	w.t.Logf("rename %s to %s", w.group, next)
	running := slices.Sorted(maps.Keys(w.running))
	for n, h := range w.hosts {
		if slices.Contains(running, n) {
			w.stop(n)
		}
		h.replaceIn("config.yaml", `name: "`+w.group+`"`, `name: "`+next+`"`)
		if slices.Contains(running, n) {
			w.start(n)
		}
	}
	w.group = next
	w.callers["eve"].names = []string{next}
}

func (w *withdrawals) changeAddress() {
	if w.refuses("ann") {
		w.t.Log("Ann gets another address")
		w.callers["ann"].token = w.login("1", fmt.Sprint("ann", w.Uint32(), "@example.org"), "engineering")
	}
}

func (w *withdrawals) stopOrStart() {
	n := w.IntN(len(w.hosts))
	if w.running[n] == nil {
		w.start(n)
	} else if len(w.running) > 1 {
		w.stop(n)
	}
}

// restartAlone leaves one host, which has only its state file.
func (w *withdrawals) restartAlone() {
	last := w.anyHost()
	for n := range w.running {
		w.stop(n)
	}
	w.start(last)
}

func (w *withdrawals) stop(n int) {
	w.t.Logf("stop %d", n)
	w.running[n]()
	delete(w.running, n)
}

// start returns when all running hosts see each other.
func (w *withdrawals) start(n int) {
	w.t.Logf("start %d", n)
	w.running[n] = w.hosts[n].start()
	for n := range w.running {
		for other := range w.running {
			if other != n {
				w.hosts[n].awaitStatus(regexp.QuoteMeta(w.hosts[other].address)+` +alive`, true)
			}
		}
	}
}

// check waits for no bystander, who must be served throughout. A host on a busy machine may be slow to hear of a
// command, so check waits for the others.
func (w *withdrawals) check() {
	w.t.Helper()
	for n := range w.running {
		for name, c := range w.callers {
			want := map[bool]int{false: http.StatusOK, true: http.StatusUnauthorized}[w.refuses(name)]
			testdaemon.Eventually(w.t, fmt.Sprintf("%s gets %d at host %d", name, want, n), func() bool {
				got := w.call(w.hosts[n], c)
				if got != want && c.names == nil {
					w.t.Fatalf("%s was never named, and gets %d at host %d", name, got, n)
				}
				return got == want
			})
		}
	}
}

func (w *withdrawals) call(h teamHost, c *modelCaller) int {
	config := &rest.Config{Host: "https://" + h.address + ":8443", BearerToken: c.token, TLSClientConfig: c.tls}
	config.CAData = []byte(read(w.t, h.path("authority.crt")))
	config.NextProtos = []string{"http/1.1"}
	if c.token == "" && c.tls.CertData == nil {
		config = &rest.Config{Host: "http://" + h.address + ":8001"}
	}
	code, _ := askWith(w.t, config, http.MethodGet, "/version")
	return code
}
