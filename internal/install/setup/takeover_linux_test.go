package setup

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

const bastion1, bastion2, bastion3 = "bastion-1", "bastion-2", "bastion-3"

func (in *installation) issue(host, client string) {
	in.on(host)
	must(issued.Keep(in.dir, client, must(must(authority.Load(in.dir)).Client(client, time.Hour)).Certificate))
}

func (in *installation) peersOf(host string) (names []string) {
	for _, p := range must(config.ReadHost("host.yaml", in.on(host))).Peers {
		names = append(names, p.Name)
	}
	return names
}

func changeBundle(text []byte, change func(*hostbundle.Bundle)) []byte {
	b := must(hostbundle.Read(bytes.NewReader(text)))
	change(b)
	return must(b.Encode())
}

func TestAHostTakesOverWithTheKeyAlone(t *testing.T) {
	in := newInstallation(t)
	in.issue(bastion1, "alice")
	in.addUser(bastion1, "ci")
	edit(t, in.path(bastion2, "host.yaml"), `address: "127.0.0.1"}`, `address: "127.0.0.1"} # in the basement`)
	must(0, in.update(bastion1, false))
	if authority.HasRecord(in.path(bastion2, "")) || !strings.Contains(in.read(bastion2, "host.yaml"), "# in the basement") {
		t.Error("a copy counts as the record, or a comment is lost")
	}

	in.copyKey(bastion1, bastion2)
	must(0, RemovePeer(t.Context(), must(config.Load(in.on(bastion2))).Host, in.config, bastion1))
	in.issue(bastion2, "alice")
	must(0, in.update(bastion2, false))
	if got := fmt.Sprint(in.peersOf(bastion2), in.peersOf(bastion3)); got != "[bastion-3] [bastion-2]" {
		t.Errorf("the peers are %s", got)
	}
	if all := must(issued.Read(in.path(bastion3, ""))); len(all) != 2 || must(StartCluster(in.path(bastion3, ""), "ci")) != "prod" {
		t.Errorf("the third host knows %d certificates, or not where ci starts", len(all))
	}
	if _, _, err := add(t, AddOptions{Config: in.on(bastion3), Name: bastion1}); !mentions(err, "probably bastion-2") {
		t.Errorf("the advice does not lead to the new sender: %v", err)
	}
	key := strings.Split(in.read(bastion2, authority.KeyFile), "\n")[2]
	if files := fmt.Sprint(filesIn(t, in.dir)); strings.Contains(files, key) {
		t.Error("the third host has the CA key")
	}
}

func TestAnUpdateLeavesNoStartingClusterOfAnOverwrittenUser(t *testing.T) {
	in := newInstallation(t)
	in.copyKey(bastion1, bastion2)
	in.addUser(bastion2, "unsent")
	must(0, in.update(bastion1, true))
	if starts := in.read(bastion2, configdir.StartsFile); starts != "" {
		t.Error(starts)
	}
}

func TestTheSenderBecomesTheFirstPeer(t *testing.T) {
	in := newInstallation(t)
	in.copyKey(bastion1, bastion3)
	must(0, in.update(bastion3, false))
	if got := fmt.Sprint(in.peersOf(bastion1), in.peersOf(bastion2)); got != "[bastion-3 bastion-2] [bastion-3 bastion-1]" {
		t.Errorf("the peers are %s", got)
	}
}

func TestABundleOfARestoredHost(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*hostbundle.Bundle)
		prepare func(*installation)
		refused bool
	}{
		"is refused":                     {refused: true},
		"passes by force":                {change: func(b *hostbundle.Bundle) { b.Force = true }},
		"passes from an earlier release": {change: func(b *hostbundle.Bundle) { b.Sender, b.Certificates, b.Versions = nil, nil, nil }},
		"passes once the history is deleted": {
			prepare: func(in *installation) { must(0, os.Remove(in.path(bastion2, history.File))) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := newInstallation(t)
			restore := in.backUp(bastion1)
			in.addUser(bastion1, "ci")
			must(0, in.update(bastion1, false))
			restore()
			text := newBundle(t, in.on(bastion1), bastion2)
			if c.change != nil {
				text = changeBundle(text, c.change)
			}
			if c.prepare != nil {
				c.prepare(in)
			}
			r, err := in.install(bastion2, text)
			if mentions(err, "lacks updates") != c.refused || in.hasUser(bastion2, "ci") != c.refused || mentions(r.Warnings, history.File) {
				t.Fatal(r.Warnings, err)
			}
			in.addUser(bastion1, "later")
			if err := in.update(bastion1, false, bastion2); (err != nil) != c.refused {
				t.Errorf("the next update: %v", err)
			}
		})
	}
}

func TestWhatMakesABackupStale(t *testing.T) {
	token := func(key, account string, expiry int) string {
		encode := base64.RawURLEncoding.EncodeToString
		return encode(fmt.Appendf(nil, `{"kid":%q}`, key)) + "." +
			encode(fmt.Appendf(nil, `{"sub":"s","exp":%d,"kubernetes.io":{"serviceaccount":{"uid":%q}}}`, expiry, account)) + ".c2ln"
	}
	const year2100 = 4102444800
	newToken := func(text string) func(*installation) {
		return func(in *installation) { write(in.t, in.path(bastion1, "prod.token"), text) }
	}
	for name, c := range map[string]struct {
		change func(*installation)
		stale  bool
	}{
		"a gossip key":                   {func(in *installation) { in.rotateGossipKey(bastion1) }, true},
		"a token of another account":     {newToken(token("k", "b", year2100)), true},
		"a token of another signing key": {newToken(token("l", "a", year2100)), true},
		"a token from a Secret":          {newToken(token("k", "a", 0)), true},
		"a token that lasts longer":      {newToken(token("k", "a", year2100+1)), false},
		"a user's certificate":           {func(in *installation) { in.issue(bastion1, "alice") }, false},
		"the host's certificates":        {func(in *installation) { must(Renew(in.t.Context(), RenewOptions{Config: in.on(bastion1)})) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			in := newInstallation(t)
			newToken(token("k", "a", year2100))(in)
			must(0, in.update(bastion1, false))
			restore := in.backUp(bastion1)
			c.change(in)
			must(0, in.update(bastion1, false))
			restore()
			in.addUser(bastion1, "ci")
			if err := in.update(bastion1, false); (len(refusers(err)) == 2) != c.stale || (err != nil) != c.stale {
				t.Error(err)
			}
		})
	}
}

func TestARestoredHostWithTheSameFilesGoesOn(t *testing.T) {
	in := newInstallation(t)
	restore := in.backUp(bastion1)
	in.rotateGossipKey(bastion1)
	must(0, in.update(bastion1, false))
	key := in.rotateGossipKey(bastion2)
	restore()
	write(t, in.path(bastion1, "gossip.key"), key)
	write(t, in.path(bastion3, "gossip.key"), key)
	must(0, in.update(bastion1, false, bastion2))
	in.addUser(bastion1, "ci")
	if err := in.update(bastion1, false); err != nil || !in.hasUser(bastion3, "ci") {
		t.Error(err)
	}
}

func TestADamagedHistoryIsAWarning(t *testing.T) {
	in := newInstallation(t)
	in.addUser(bastion1, "ci")
	write(t, in.path(bastion2, history.File), "{")
	in.storeCredential(bastion2, "only-here")
	r, err := in.install(bastion2, newBundle(t, in.on(bastion1), bastion2))
	if err != nil || !mentions(r.Warnings, "updates.json cannot be used") {
		t.Error(r.Warnings, err)
	}
	if !in.hasUser(bastion2, "ci") || !mentions(in.read(bastion2, davesFile), "only-here") {
		t.Errorf("the update is not taken, or the edit is lost: %q", r)
	}
	must(0, in.update(bastion1, true))
	if must(history.Read(in.path(bastion2, ""))).History.Last() != must(history.Read(in.path(bastion1, ""))).History.Last() {
		t.Error("the damaged history is not replaced")
	}
}

func TestASenderThatCannotRecordSendsItsOldHistory(t *testing.T) {
	in := newInstallation(t)
	blocked := in.path(bastion1, history.File+filechange.StagedSuffix)
	must(0, os.MkdirAll(filepath.Join(blocked, "not-empty"), 0o755))
	for _, name := range []string{"ci", "bob-2"} {
		in.addUser(bastion1, name)
		if err := in.update(bastion1, false); err != nil || !in.hasUser(bastion3, name) {
			t.Fatal(err)
		}
	}
	if _, r, err := add(t, AddOptions{Config: in.on(bastion1), Name: bastion2, Replace: true}); err != nil || !mentions(r.Warnings, "is not recorded") {
		t.Error(r.Warnings, err)
	}
}

func TestAHostThatCannotSaveItsPeersOrRecordIsUpdated(t *testing.T) {
	in := newInstallation(t)
	must(0, os.MkdirAll(in.path(bastion2, "host.yaml"+filechange.StagedSuffix+"/not-empty"), 0o755))
	must(0, os.RemoveAll(in.path(bastion2, issued.Directory)))
	write(t, in.path(bastion2, issued.Directory), "")
	in.addUser(bastion1, "ci")
	r, err := in.install(bastion2, changeBundle(newBundle(t, in.on(bastion1), bastion2), func(b *hostbundle.Bundle) { b.Peers = b.Peers[:1] }))
	if err != nil || !in.hasUser(bastion2, "ci") || !mentions(r.Warnings, "cannot update the peers") || !mentions(r.Warnings, "is incomplete") {
		t.Error(r.Warnings, err)
	}
}

func TestANewHostGetsTheServersOnlyWithTheClustersUID(t *testing.T) {
	for uid, want := range map[string]string{"prod-uid": "{[10.0.0.2:6443] [] true prod-uid []}", "": "{[] [] false  []}"} {
		h, r := firstHost(t)
		e := endpointOf(must(config.Load(r.Config)).Clusters[0].Connection.Load)
		cache := discovery.Cache{Directory: h.Layout.State, Log: zap.NewNop()}
		cache.Save(e, discovery.ServerList{Addresses: []string{"10.0.0.2:6443", "10.0.0.3:6443"}, PrimaryListed: true})
		cache.SaveExcluded(e.Origin, verify.Exclusions{All: []string{"10.0.0.3:6443"}})
		if uid != "" {
			cache.SaveUID(e.Origin, uid)
		}
		dir := t.TempDir()
		joined := must(config.Load(must(join(t, bundleFor(t, r.Config, bastion2), dir)).Config))
		got := discovery.ReadCache(dir, endpointOf(joined.Clusters[0].Connection.Load))
		if fmt.Sprint(got) != want || decision.Missing(joined.StateFile) {
			t.Errorf("the new host knows %v, want %s, and a state file", got, want)
		}
	}
}

func TestABundleCannotWriteOutsideTheStateDirectory(t *testing.T) {
	_, r := firstHost(t)
	text := changeBundle(bundleFor(t, r.Config, bastion2), func(b *hostbundle.Bundle) { b.Servers = []map[string][]byte{{"../x": nil}} })
	if _, err := join(t, text, t.TempDir()); !errors.Is(err, hostbundle.ErrDamaged) {
		t.Error(err)
	}
}

func TestTheStartingClusterLastsAsLongAsItsUser(t *testing.T) {
	_, r := firstHost(t)
	dir := filepath.Dir(r.Config)
	o := UserOptions{Config: r.Config, Name: "ci", Auth: AuthCertificate, PrintRoles: noRoles, Issue: startsIn("staging")}
	must(AddUser(t.Context(), o))
	got := []string{must(StartCluster(dir, "ci"))}
	must(ReissueUser(t.Context(), ReissueOptions{Config: r.Config, Name: "ci", IssueAndRevoke: func(*ReissuedUser) (string, error) { return "prod", nil }}))
	got = append(got, must(StartCluster(dir, "ci")))
	must(RemoveUser(t.Context(), RemoveUserOptions{Config: r.Config, Name: "ci"}))
	if got = append(got, must(StartCluster(dir, "ci"))); fmt.Sprintf("%q", got) != `["staging" "prod" ""]` {
		t.Errorf("%q", got)
	}
	write(t, filepath.Join(dir, configdir.StartsFile), "{")
	if added := must(AddUser(t.Context(), o)); !mentions(added.Warnings, configdir.StartsFile) || string(filestate.Content(filepath.Join(dir, configdir.StartsFile))) != "{" {
		t.Errorf("a damaged file is replaced, or not named: %q", added.Warnings)
	}
}

func TestAPersonDoesNotInheritThePolicyOfPrograms(t *testing.T) {
	for name, c := range map[string]struct {
		match, policy string
		auth          Auth
		want          string
	}{
		"a person after a program":        {"{#1}", everything, AuthCertificate, readOnly},
		"a Unix user after a program":     {"{#1}", everything, "", readOnly},
		"a program after a program":       {"{#1}", everything, AuthToken, everything},
		"a person after a person":         {"{certificate: {commonName: job}}", everything, AuthCertificate, everything},
		"read-only might allow more":      {"{#1}", "narrow", AuthCertificate, "choose the policy of new with --policy"},
		"a person after a person's token": {"{#1}, {unixUser: job}", "narrow", AuthCertificate, "narrow"},
	} {
		t.Run(name, func(t *testing.T) {
			_, r := firstHost(t)
			withClient(t, r.Config, c.match)
			edit(t, r.Config, "]}\n- name: \"alice\"", "], grants: [{cluster: prod, credential: prod, impersonate: {user: job}, policy: own}]}\n- name: \"alice\"")
			edit(t, r.Config, "policy: own", "policy: "+c.policy)
			edit(t, r.Config, "\n- name: read-only\n", "\n- {name: "+c.policy+", rules: [{verbs: [get], nonResourceURLs: [/version]}]}\n- name: read-only\n")
			for _, user := range []string{"alice", "bob"} {
				must(RemoveUser(t.Context(), RemoveUserOptions{Config: r.Config, Name: user}))
			}
			o := UserOptions{Config: r.Config, Name: "new", Auth: c.auth, TokenSHA256: hashOf("9"), PrintRoles: noRoles, Issue: startsIn("")}
			if added, err := AddUser(t.Context(), o); !mentions(err, c.want) && (err != nil || added.Policy != c.want) {
				t.Errorf("%+v, %v", added, err)
			}
		})
	}
}

var refuserLine = regexp.MustCompile(`(?m)^  (\S+): last update `)

// refusers returns the hosts that the error of an update lists.
func refusers(err error) (hosts []string) {
	for _, match := range refuserLine.FindAllStringSubmatch(fmt.Sprint(err), -1) {
		hosts = append(hosts, match[1])
	}
	return hosts
}
