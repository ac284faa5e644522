//go:build slow && !race

package setup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
)

func TestRenewedCertificatesAloneDoNotStopATakeover(t *testing.T) {
	in := newInstallation(t)
	in.comment(bastion1, "config.yaml", "not sent yet")
	must(in.renew2(in.bundleFor2()))
	in.copyKey(bastion1, bastion3)
	in.addUser(bastion3, "ci")
	if err := in.update(bastion3, false, bastion2); err != nil {
		t.Error(err)
	}
}

func TestAHostThatWasUpgradedLastTakesOver(t *testing.T) {
	in := newInstallation(t)
	in.addUser(bastion1, "leaver")
	must(0, in.update(bastion1, false))
	in.forgetVersions(bastion2)
	in.copyKey(bastion1, bastion2)
	in.removeUser(bastion2, "leaver")
	if err := in.update(bastion2, false); err != nil || in.hasUser(bastion3, "leaver") {
		t.Error(err)
	}
}

func TestOnlyTheFilesLoadedSinceTheLastNoteAreAdded(t *testing.T) {
	var loaded []admin.FileVersion
	for i, hash := range []string{"a", "b", "a"} {
		loaded = append(loaded, admin.FileVersion{FileHash: hash, LoadedAt: time.Unix(int64(100-i), 0)}) // the clock goes back
	}
	saved := history.Record{Versions: &history.Versions{Files: history.Logs{"f": history.Log{}.As("a")}}}
	for last, want := range map[time.Time]int{{}: 3, loaded[0].LoadedAt: 3, loaded[2].LoadedAt: 1} {
		saved.Loaded = last
		if next := newVersionNotes(saved, "/etc", "f", loaded).record(history.Position{}); len(next.Versions.Files["f"]) != want || next.Loaded != loaded[2].LoadedAt {
			t.Errorf("after %v: %v", last, next.Versions)
		}
	}
}

func TestAConfigurationThatAToolHasDeployedToBothIsNoEdit(t *testing.T) {
	in := newInstallation(t)
	for _, host := range threeHosts {
		in.comment(host, "config.yaml", "deployed")
	}
	in.addUser(bastion1, "ci")
	if err := in.update(bastion1, false); err != nil {
		t.Error(err)
	}
}

func TestTheFirstUpdateAfterAnUpgradeOverwrites(t *testing.T) {
	in := newInstallation(t)
	for _, host := range threeHosts {
		in.forgetVersions(host)
	}
	for i, wantKept := range []bool{false, true} {
		in.comment(bastion2, "config.yaml", fmt.Sprint("edit ", i))
		if err := in.update(bastion1, false); (err != nil) != wantKept || strings.Contains(in.read(bastion2, "config.yaml"), "# edit") != wantKept {
			t.Errorf("update %d: %v", i, err)
		}
	}
	fromV015 := changeBundle(in.bundleFor2(), func(b *hostbundle.Bundle) { b.Versions = nil })
	if r := must(in.install(bastion2, fromV015)); !r.Kept.IsEmpty() || must(history.Read(in.dir)).Versions != nil {
		t.Errorf("a bundle of v0.15.0 does not overwrite, or the host's versions outlast it: %q", r)
	}
}

func TestTheCostOfAnUpdateIsLinear(t *testing.T) {
	cost := func(credentials int) (allocations float64, size int) {
		in := newInstallation(t)
		var entries strings.Builder
		for i := range credentials {
			pair := must(must(authority.New()).Client("job", time.Hour))
			path := in.path(bastion1, fmt.Sprintf("job-%03d.pem", i))
			write(t, path, string(pair.Certificate)+string(pair.Key))
			fmt.Fprintf(&entries, "- {name: job-%d, clientCertificate: {certFile: %s, keyFile: %[2]s}}\n", i, path)
		}
		edit(t, in.config, "- {name: job,", entries.String()+"- {name: job,")
		allocations = testing.AllocsPerRun(1, func() { must(0, in.update(bastion1, false, bastion2)) })
		return allocations, len(in.read(bastion2, history.File))
	}
	fewAllocations, fewBytes := cost(25)
	manyAllocations, manyBytes := cost(200)
	if manyAllocations > 8*fewAllocations || manyBytes > 8*fewBytes {
		t.Errorf("8 times the files take %.1f times the allocations, and %d bytes for %d", manyAllocations/fewAllocations, manyBytes, fewBytes)
	}
}
