//go:build slow

package cli

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// The groups are numbers, which unixGroup takes as IDs, so the system need not know them.
var randomGroups = []string{"60001", "60002", "60003", "60004", "60005"}

func someGroups(random *rand.Rand) []string {
	return slices.DeleteFunc(slices.Clone(randomGroups), func(string) bool { return random.IntN(2) == 0 })
}

// randomClients returns the policies and clients of a file. groupMatch and ownMatch have %q for a group and a person.
func randomClients(random *rand.Rand, groupMatch, ownMatch, person string) string {
	client := func(name, match, people, user string) string {
		var grants []string
		for _, cluster := range []string{"test", "other"} {
			terms := []string{"", "policy: read", "policy: all", "policy: all, onRequest: {maxFor: 1h, approvals: 0}"}[random.IntN(4)]
			if terms != "" {
				grants = append(grants, fmt.Sprintf("{cluster: %s, credential: broker, impersonate: {user: %q}, %s}", cluster, user, terms))
			}
		}
		return fmt.Sprintf("- {name: %s, match: [%s], %sfallThrough: %t, grants: [%s]}\n",
			name, match, people, random.IntN(2) == 0, strings.Join(grants, ", "))
	}
	var clients []string
	for _, group := range randomGroups {
		match := fmt.Sprintf(groupMatch, group)
		if random.IntN(5) == 0 {
			clients = append(clients, client("shared-"+group, match, "", "shared"))
		} else {
			clients = append(clients, client("team-"+group, match, "people: {claim: email}, ", "{person}"))
		}
	}
	if random.IntN(2) == 0 {
		clients = append(clients, client("own", fmt.Sprintf(ownMatch, person), "", person))
	}
	random.Shuffle(len(clients), func(i, j int) { clients[i], clients[j] = clients[j], clients[i] })
	return "clients:\n" + strings.Join(clients, "")
}

// agreement is a daemon with random clients, and the same configuration as a file for can-i.
type agreement struct {
	*testdaemon.Shared
	file string
}

func startAgreement(t *testing.T, issuer *fakeissuer.Issuer, clients string) agreement {
	h := groupsFile(t)
	file := h.dir + "/config.yaml"
	write(t, h.dir+"/issuer.crt", string(issuer.Authority()))
	replacer := strings.NewReplacer("name: prod", "name: test", "name: staging", "name: other",
		"https://login.example.org", issuer.URL, "clients:\n", clients)
	write(t, file, replacer.Replace(read(t, file)))
	parsed, err := config.ParseShared([]byte(read(t, file)), file)
	noError(t, err)
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clients, cfg.Policies, cfg.Issuers = parsed.Clients, parsed.Policies, parsed.Issuers
		cfg.Listeners[0].Identify = []identify.Method{identify.OIDC}
	})
	return agreement{r, file}
}

var appliedClient = regexp.MustCompile(`Client (\S+) applies`)

// compare checks the verdicts, and that a 403 names the client that can-i does. header authenticates the person.
func (a agreement) compare(t *testing.T, connect func() *testdaemon.Wire, header, name string, groups []string) {
	t.Helper()
	for _, cluster := range []string{"test", "other"} {
		for _, resource := range []string{"pods", "secrets"} {
			args := []string{"can-i", "--config=" + a.file, "--cluster=" + cluster, "--as=" + name, "list", resource}
			for _, group := range groups {
				args = append(args, "--as-group="+group)
			}
			said := run(t, "kuberelay", args...)
			w := connect()
			w.Send(testdaemon.Lines("GET /clusters/" + cluster + "/api/v1/" + resource + " HTTP/1.1\nHost: localhost" + header))
			got := w.Receive(http.MethodGet)
			w.Conn.Close()
			agree := said.code == 0 && got.Code == http.StatusOK || said.code == 1 && got.Code == http.StatusUnauthorized
			if client := appliedClient.FindStringSubmatch(said.stdout); got.Code == http.StatusForbidden && client != nil {
				agree = said.code == 1 && regexp.MustCompile(`"client `+regexp.QuoteMeta(client[1])+`[ :]`).MatchString(got.Body)
			}
			if !agree {
				t.Fatalf("%q: %+v, but the daemon responds %d %s\n%s", args, said, got.Code, got.Body, read(t, a.file))
			}
		}
	}
}

func TestCanIAgreesWithTheDaemon(t *testing.T) {
	issuer := fakeissuer.Start(t)
	for seed := range uint64(3) {
		random := rand.New(rand.NewPCG(seed, 0))
		people := []string{"ann@example.org", "ann@example.org", "bob@example.org", "eve@example.org"}
		t.Run(fmt.Sprint("ID tokens, seed ", seed), func(t *testing.T) {
			a := startAgreement(t, issuer, randomClients(random,
				"{oidc: {issuer: corp, claims: {groups: %q}}}", "{oidc: {issuer: corp, claims: {email: %q}}}", people[0]))
			for _, name := range people {
				groups := someGroups(random)
				token := issuer.IDToken(map[string]any{"email": name, "email_verified": true, "groups": groups})
				a.compare(t, func() *testdaemon.Wire { return a.Connect("proxy") }, testdaemon.Bearer(token), name, groups)
			}
		})
		t.Run(fmt.Sprint("certificates, seed ", seed), func(t *testing.T) {
			a := startAgreement(t, issuer, randomClients(random,
				"{certificate: {organization: %q}}", "{certificate: {commonName: %q}}", people[0]))
			for _, name := range people {
				groups := someGroups(random)
				certificate := []tls.Certificate{a.Certificate(name, groups...)}
				a.compare(t, func() *testdaemon.Wire { return a.Connect("tls", certificate...) }, "", name, groups)
			}
		})
	}
}

// A daemon caches a user's groups, so each seed has one person.
func TestCanIAgreesWithTheDaemonOnUnixGroups(t *testing.T) {
	issuer := fakeissuer.Start(t)
	uid := max(os.Geteuid(), 1) // no group matches root
	account, err := user.LookupId(strconv.Itoa(uid))
	noError(t, err)
	bin := t.TempDir()
	write(t, filepath.Join(bin, "id"), "#!/bin/sh\necho 60000 $TEST_GROUPS\n")
	noError(t, os.Chmod(filepath.Join(bin, "id"), 0o700))
	t.Setenv("PATH", bin+string(filepath.ListSeparator)+os.Getenv("PATH"))
	for seed := range uint64(10) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			groups := someGroups(random)
			t.Setenv("TEST_GROUPS", strings.Join(groups, " "))
			a := startAgreement(t, issuer, randomClients(random, "{unixGroup: %q}", "{unixUser: %q}", account.Username))
			noError(t, os.Chmod(a.Dir, 0o711))
			noError(t, os.Chmod(a.Path("sock"), 0o666))
			a.compare(t, func() *testdaemon.Wire { return a.connectAs(t, uid) }, "", account.Username, groups)
		})
	}
}

// connectAs connects to the Unix socket with another effective uid. The raw system call changes only this thread.
func (a agreement) connectAs(t *testing.T, uid int) *testdaemon.Wire {
	setEffectiveUID := func(uid int) {
		const unchanged = ^uintptr(0)
		if _, _, errno := syscall.RawSyscall(syscall.SYS_SETRESUID, unchanged, uintptr(uid), unchanged); errno != 0 {
			t.Fatal(errno)
		}
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer setEffectiveUID(os.Geteuid())
	setEffectiveUID(uid)
	return a.Connect("sock")
}
