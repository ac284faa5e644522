//go:build slow

package cli

import (
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func (h teamHost) addStaging() {
	staging := fakeapi.New(h.t, fakeapi.Options{UID: "staging"})
	staging.Handle(whoami, fakeapi.WhoAmI("system:serviceaccount:kube-system:kuberelay"))
	h.expect(0, "Added", "clusters add staging "+allowInit(staging))
}

func TestARestoredHostUndoesNothingWithoutForce(t *testing.T) {
	m := newTeam(t)
	backup := map[string]string{"config.yaml": read(t, m.path("config.yaml")), "updates.json": read(t, m.path("updates.json"))}
	m.expect(0, "Added", "users add ci --auth=token"+m.writing("ci"))
	m.update(0, "updated", "")
	for name, text := range backup {
		write(t, m.path(name), text)
	}
	wantNone(t, m.update(1, "(?s)no host was updated.*\n  "+m.second.address+": last update 2", ""), "Sending")
	m.want("ci", 401, 200)
	write(t, m.path("updates.json"), "{")
	m.expect(0, "warning: .*updates.json cannot be used.*delete it", "check")
	m.update(0, "(?s)updates.json cannot be used.*--force undoes.*This host agrees", "--force")
	m.want("ci", 401, 401)
	wantNone(t, m.update(0, "This host agrees", ""), "updates.json")
}

func TestAStoppedHostThatCannotStartIsNotUpdated(t *testing.T) {
	m := newTeam(t)
	m.stopSecond()
	plugin := func(h teamHost) { noError(t, os.WriteFile(h.path("plugin"), []byte("#!/bin/sh\n"), 0o700)) }
	plugin(m.teamHost)
	m.replaceIn("config.yaml", `- {name: "prod", tokenFile`, "- {name: cloud, exec: {command: "+m.path("plugin")+"}}\n"+`- {name: "prod", tokenFile`)
	m.replaceIn("config.yaml", "\nclients:\n", "\nclients:\n- {name: staff, match: [{certificate: {organization: staff}}], people: {}, "+
		"grants: [{cluster: prod, credential: cloud, policy: read-only}]}\n")
	m.update(1, "(?s)cannot start with them.*plugin.*: failed", "")
	plugin(m.second)
	m.update(0, ": updated", "")

	noError(t, os.Mkdir(m.path("logs"), 0o700))
	m.replaceIn("config.yaml", "/audit.jsonl", "/logs/audit.jsonl")
	m.update(1, "(?s)cannot start with them.*audit.file.*: failed", "")
	noError(t, os.Mkdir(m.second.path("logs"), 0o700))
	m.update(0, ": updated", "")
}

func TestADamagedRecordOfStartingClustersIsNotSent(t *testing.T) {
	m := newTeam(t)
	write(t, m.path("start-clusters.json"), `{"ci": "prod",}`)
	m.expect(0, "warning: .*start-clusters.json.*restore the file from another host", "check")
	m.update(1, "(?s)start-clusters.json is damaged.*: updated", "")
	wantNoFile(t, m.second.path("start-clusters.json"))
	m.expect(1, "start-clusters.json.*restore the file from another host", "hosts add --replace "+m.second.address)
}

func TestAHostThatKeepsItsEditSaysWhomItStillServes(t *testing.T) {
	m := newTeam(t)
	m.expect(0, "Added", "users add ci --auth=token"+m.writing("ci"))
	m.update(0, ": updated", "")
	write(t, m.second.path("config.yaml"), read(t, m.second.path("config.yaml"))+"# stray\n")
	m.expect(0, "Removed", "users remove ci")
	wantNone(t, m.update(1, "(?s)has reloaded.*config.yaml\nOnly that host still serves: ci\n.*--force "+m.second.address+" --ssh=.*: partly updated", ""),
		"kuberelay kept")
	m.want("ci", 401, 200)
	m.update(0, "This host agrees", "--force "+m.second.address)
	m.want("ci", 401, 401)
}

func TestAFileThatBothProcessesHaveLoadedIsNoEdit(t *testing.T) {
	m := newTeam(t)
	m.update(0, ": updated", "")
	original := read(t, m.path("config.yaml"))
	load := func(h teamHost, comment string) {
		write(t, h.path("config.yaml"), original+comment)
		h.expect(0, "Reloaded", "reload")
	}
	load(m.teamHost, "# deployed\n")
	load(m.second, "# deployed\n")
	load(m.teamHost, "# edited\n")
	m.update(0, ": updated", "")

	key := gossip.NewKey()
	for _, h := range []teamHost{m.teamHost, m.second} {
		write(t, h.path("gossip.key"), key)
		h.expect(0, "Reloaded", "reload --force")
	}
	write(t, m.path("gossip.key"), gossip.NewKey())
	m.update(0, ": updated", "")

	load(m.teamHost, "# deployed again\n")
	load(m.second, "# deployed again\n")
	load(m.second, "# edited\n") // which undoes the deployment
	m.update(1, ": partly updated", "")
}

func TestALaterKubeconfigStartsWhereTheLastOneDid(t *testing.T) {
	m := newTeam(t)
	m.addStaging()
	wantStart := func(file, context string) {
		t.Helper()
		k := clientcmd.GetConfigFromFileOrDie(m.file(file))
		urls, err := hosts.FromKubeconfig(k.Clusters[context])
		listsSecond := slices.ContainsFunc(urls, func(url string) bool { return strings.Contains(url, m.second.address) })
		if k.CurrentContext != context || err != nil || len(urls) != 2 || !listsSecond {
			t.Errorf("%s starts in %s, want %s; it has the hosts %v: %v", file, k.CurrentContext, context, urls, err)
		}
	}
	m.expect(0, "(?s)starts in the context lab-staging.*kuberelay run --kubeconfig=first --",
		"users add carol --auth=certificate --cluster=staging --context-prefix=lab-"+m.writing("first"))
	wantStart("first", "lab-staging")
	m.expect(0, "print a new one: kuberelay kubeconfig --client=carol", "users add carol --cluster=prod")
	wantNone(t, m.expect(0, "(?s)starts in the context staging.*run kuberelay hosts update", "users reissue carol"+m.writing("second")), "warning")
	wantStart("second", "staging")
	m.expect(0, "starts in the context prod", "kubeconfig --client=carol --cluster=prod")
	m.expect(0, "(?s)default cluster of --listener.*starts in the context prod", "kubeconfig --client=carol --listener=kubectl")
	m.expect(0, "(?s)starts in the context staging.*run kuberelay hosts update", "kubeconfig --client=carol")

	m.replaceIn("config.yaml", `{cluster: "staging", credential: "staging", impersonate: {user: "carol"}, policy: "read-only"}, `, "")
	m.expect(0, `(?s)warning: .* has no grant for that cluster.*starts in the context staging`, "kubeconfig --client=carol")
	m.issue("--client=alice")
	m.expect(0, "warning: it is not on record in which cluster", "users reissue alice"+m.writing("alice"))
	wantNone(t, m.expect(0, "starts in the context prod", "users reissue alice"+m.writing("alice-2")), "not on record")
}

func TestAReissueInDoubtOfTheStartChangesNothing(t *testing.T) {
	m := newTeam(t)
	m.addStaging()
	m.expect(0, "Added", "users add ci --auth=token --cluster=staging"+m.writing("first"))
	m.expect(0, "Added", "users add ci --cluster=prod")
	before := read(t, m.path("config.yaml"))
	for record, problem := range map[string]string{
		`{}`:           "not on record whether .* in staging or in prod",
		`{"ci": "qa"}`: `"qa", which is no longer served`,
		`{"ci": `:      "cannot read from",
	} {
		write(t, m.path("start-clusters.json"), record)
		wantNone(t, m.expect(1, "nothing was changed.*"+problem, "users reissue ci"+m.writing("second")), "Revoked")
		wantNoFile(t, m.file("second"))
	}
	if read(t, m.path("config.yaml")) != before {
		t.Error("the configuration has changed")
	}
	write(t, m.path("start-clusters.json"), `{"ci": "staging"}`)
	m.expect(0, "starts in the context staging", "users reissue ci"+m.writing("second"))
}

func TestAFirstCertificateDoesNotChooseWhereATokenStarts(t *testing.T) {
	m := newTeam(t)
	m.addStaging()
	m.expect(0, "Added", "users add ci --auth=token --cluster=staging"+m.writing("first"))
	m.expect(0, "Added", "users add ci --cluster=prod")
	token := regexp.MustCompile(`\{tokenSHA256: [^}]*\}`)
	text := read(t, m.path("config.yaml"))
	write(t, m.path("config.yaml"), token.ReplaceAllString(text, "$0, {certificate: {commonName: ci}}"))
	write(t, m.path("start-clusters.json"), `{}`)
	m.expect(0, "warning: .* in staging or in prod", "kubeconfig --client=ci")
	m.expect(1, "nothing was changed.*not on record whether", "users reissue ci --auth=token"+m.writing("second"))
}

func TestACertificateWhoseStartIsInDoubtReachesNoOtherCluster(t *testing.T) {
	m := newTeam(t)
	m.addStaging()
	m.expect(0, "Added", "users add carol --auth=certificate --cluster=staging"+m.writing("first"))
	m.expect(0, "Added", "users add carol --cluster=prod")
	write(t, m.path("start-clusters.json"), `{}`)
	m.expect(1, "nothing was changed.*not on record whether .* in staging or in prod", "kubeconfig --client=carol")
	m.expect(1, "(?s)Revoked.*starts in no cluster", "users reissue carol"+m.writing("second"))
	k := clientcmd.GetConfigFromFileOrDie(m.file("second"))
	for context, works := range map[string]bool{"": false, "staging": true} {
		_, err := clientcmd.NewNonInteractiveClientConfig(*k, context, new(clientcmd.ConfigOverrides), nil).ClientConfig()
		if (err == nil) != works || clientcmd.IsEmptyConfig(err) {
			t.Errorf("with the context %q: %v", context, err)
		}
	}
	if record := read(t, m.path("start-clusters.json")); record != `{}` {
		t.Errorf("the record is %s", record)
	}

	if err := os.RemoveAll(m.path("certificates")); err != nil {
		t.Fatal(err)
	}
	m.expect(0, "(?s)no earlier kubeconfig.*starts in the context prod", "kubeconfig --client=carol")
	wantNone(t, m.expect(0, "starts in the context prod", "kubeconfig --client=carol"), "warning")
}

func TestARefusedReissueSaysWhatToWrite(t *testing.T) {
	m := newTeam(t)
	m.addStaging()
	m.expect(0, "Added", "users add ci --auth=token --cluster=staging"+m.writing("first"))
	m.expect(0, "Added", "users add ci --cluster=prod")
	for record, advice := range map[string]string{
		`{}`:              `write \{"ci": "CLUSTER"\} to `,
		`{"ann": "prod"}`: `add the line "ci": "CLUSTER", \(with the comma\) after the opening brace of `,
		`{"ci": "qa"}`:    `change "ci": "qa" to "ci": "CLUSTER" in `,
	} {
		write(t, m.path("start-clusters.json"), record)
		m.expect(1, advice+".*start-clusters.json, where CLUSTER is one of staging, prod", "users reissue ci"+m.writing("second"))
	}
}

func TestARefusedReissueSaysHowToRevokeAtOnce(t *testing.T) {
	m := newTeam(t)
	m.addStaging()
	m.expect(0, "Added", "users add carol --auth=certificate --cluster=staging"+m.writing("first"))
	m.expect(0, "Added", "users add carol --cluster=prod")
	write(t, m.path("start-clusters.json"), `{"carol": "qa"}`)
	refusal := m.expect(1, "no earlier credential was revoked", "users reissue carol"+m.writing("second"))
	advice := regexp.MustCompile(`kuberelay (revoke .*) --config`).FindStringSubmatch(refusal)
	if advice == nil {
		t.Fatalf("there is no command in:\n%s", refusal)
	}
	m.expect(0, "refused", advice[1])
	m.expect(0, `\ncarol +revoked`, "certificates")

	write(t, m.path("start-clusters.json"), `{"carol": "prod"}`)
	wantNone(t, m.expect(0, "Wrote", "users reissue carol"+m.writing("second")), "warning")
	m.expect(0, `\ncarol +valid`, "certificates")
}

func TestARemovalSaysThatItsFileIsOrMayBeACopy(t *testing.T) {
	h, _ := newSingleMachine(t)
	h.addStaging()
	text := read(t, h.path("config.yaml"))
	remove := func(code int, want string) {
		t.Helper()
		write(t, h.path("next.yaml"), text)
		expectRun(t, code, want, "clusters", "remove", "staging", "--config="+h.path("next.yaml"))
	}
	remove(0, "is a copy of "+h.path("config.yaml"))
	noError(t, os.Rename(h.path("config.yaml"), h.path("lab.yaml")))
	remove(1, "run: rm "+h.path("staging.token"))
}

func TestValidForLimitsOnlyACertificate(t *testing.T) {
	m := newTeam(t)
	m.expect(0, "Added", "users add carol --auth=certificate --valid-for=1h"+m.writing("first"))
	m.expect(0, `\ncarol +expiring`, "certificates")
	m.expect(0, "Revoked", "users reissue carol --valid-for=168h"+m.writing("second"))
	m.expect(0, `\ncarol +revoked .*\ncarol +expiring`, "certificates")

	m.expect(0, "Added", "users add ci --auth=token"+m.writing("ci"))
	m.expect(1, "--valid-for is only for a certificate", "users reissue ci --valid-for=1h"+m.writing("new"))
	m.want("ci", 200, 401)
	wantNoFile(t, m.file("new"))
}

func TestACopyOfTheRecordIsCalledOne(t *testing.T) {
	m := newTeam(t)
	m.expect(0, "Added", "users add carol --auth=certificate"+m.writing("carol"))
	m.update(0, "updated", "")
	m.second.expect(0, `(?s)warning: .* is a copy of 2.*\ncarol +valid`, "certificates")
}

func TestAnOffboardedUserIsCalledRevoked(t *testing.T) {
	m := newTeam(t)
	for _, auth := range []string{"certificate", "token"} {
		m.expect(0, "Added", "users add "+auth+" --auth="+auth+m.writing(auth))
		m.expect(0, "Removed", "users remove --revoke "+auth)
		if code, body := askWith(t, configOf(t, m.file(auth)), http.MethodGet, "/version"); !hosts.IsRevocation(code, []byte(body)) {
			t.Errorf("%s: %d %s", auth, code, body)
		}
	}
}

func TestARefusedOffboardingSaysHowToLockTheUserOut(t *testing.T) {
	m := newTeam(t)
	m.replaceIn("config.yaml", "\nclients:\n", "\nclients:\n- {name: oncall, match: [{certificate: {commonName: oncall}}], grants: [{cluster: prod, "+
		`credential: prod, policy: read-only, onRequest: {maxFor: 1h, approvers: {"client:alice": []}}}]}`+"\n")
	m.expect(1, "(?s)invalid.*Nothing was revoked.*kuberelay revoke alice", "users remove alice --revoke")
	wantNone(t, m.expect(1, "there is no user", "users remove typo --revoke"), "kuberelay revoke typo --config")
}

func TestTheHostWithTheCAKeyWarnsWhenItRemovesItself(t *testing.T) {
	m := newTeam(t)
	m.expect(0, "(?s)warning: this is the host with the CA key.*repeat this as root", "hosts remove "+m.address)
	m.update(0, "lists no other host", "")
}
