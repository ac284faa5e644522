//go:build slow && !race

package setup

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// randomOperator changes an installation at random, and checks each update.
type randomOperator struct {
	*installation
	random  *rand.Rand
	model   map[string]hostModel
	edits   int
	sent    map[int]bool // the edits that a bundle has had; a host does not record the others
	backups []func() (host string)
	users   []string
	clock   time.Duration  // how far the sender's is ahead
	seen    map[string]int // how often each kind of event has happened
}

// The commands run one after the other, so the race detector would only repeat this test slowly.
func TestNoUpdateUndoesWhatItsSenderNeverHad(t *testing.T) {
	seen := map[string]int{}
	for seed := range testenv.Size(4, 60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			o := &randomOperator{installation: newInstallation(t), random: rand.New(rand.NewPCG(uint64(seed), 0)), seen: seen}
			o.model, o.sent = map[string]hostModel{}, map[int]bool{0: true}
			for _, host := range threeHosts {
				o.model[host] = o.firstModel(host)
			}
			o.backUpHost(threeHosts[0])
			for range 40 {
				o.step()
			}
			o.followAdvice(o.keyHolder())
		})
	}
	t.Log(seen)
	for _, event := range []string{
		"accepted", "behind", "diverged", "restored", "killed", "replaced", "kept", "left out", "repaired", "wrong clock", "agreed",
	} {
		if seen[event] == 0 {
			t.Errorf("no seed had the event %q", event)
		}
	}
}

func (o *randomOperator) pick(among []string) string { return among[o.random.IntN(len(among))] }

func (o *randomOperator) keyHolder() string {
	return o.pick(slices.DeleteFunc(slices.Clone(threeHosts), func(host string) bool { return authority.LacksKey(o.path(host, "")) }))
}

func (o *randomOperator) step() {
	host := o.keyHolder()
	other := o.pick(slices.DeleteFunc(slices.Clone(threeHosts), func(name string) bool { return name == host }))
	switch n := o.random.IntN(29); {
	case n < 6:
		o.change(host)
	case n < 9:
		o.change(other)
	case n < 11:
		o.damage(o.pick(threeHosts))
	case n < 18:
		o.off = map[string]bool{}
		for _, name := range threeHosts {
			o.off[name] = o.random.IntN(3) == 0
		}
		o.clock = []time.Duration{0, 0, 0, 0, 45 * time.Minute, 2 * time.Hour, -3 * time.Hour, -2 * Lifetime}[o.random.IntN(8)]
		if err := o.checkedUpdate(host, false); err != nil && o.random.IntN(3) == 0 {
			o.followAdvice(host)
		}
	case n < 20:
		o.killedUpdate(host)
	case n < 22:
		o.backUpHost(host)
	case n < 25:
		o.t.Log("restore", o.backups[o.random.IntN(len(o.backups))]())
		o.seen["restored"]++
	case n < 27:
		o.t.Log(other, "gets the key")
		o.copyKey(host, other)
	case n < 28:
		o.split(host, other)
	case !o.model[host].files[davesFile].damaged:
		o.t.Log(host, "replaces", other)
		o.replace(other, host)
		o.model[other] = o.model[host].clone()
		o.seen["replaced"]++
	}
}

// split has two hosts send a change each to the third, the later one by force.
func (o *randomOperator) split(one, other string) {
	o.copyKey(one, other)
	for _, sender := range []string{one, other} {
		o.change(sender)
	}
	o.off, o.clock = map[string]bool{one: true, other: true}, 0
	_ = o.checkedUpdate(one, false)
	o.off = map[string]bool{}
	_ = o.checkedUpdate(other, true, slices.DeleteFunc(slices.Clone(threeHosts), func(host string) bool { return host == one || host == other })...)
}

func (o *randomOperator) backUpHost(host string) {
	o.t.Log("back up", host)
	restore, model := o.backUp(host), o.model[host].clone()
	o.backups = append(o.backups, func() string {
		restore()
		o.model[host] = model.clone()
		return host
	})
}

// change runs a command, an editor or a job on a host.
func (o *randomOperator) change(host string) {
	present := slices.DeleteFunc(slices.Clone(o.users), func(user string) bool { return !o.hasUser(host, user) })
	unique := fmt.Sprint("edit-", o.random.Uint64())
	n := o.random.IntN(10)
	o.t.Log(host, "gets a change of kind", n)
	o.edit(host, func() {
		switch {
		case n == 0:
			o.rotateGossipKey(host)
		case n == 1:
			o.comment(host, "config.yaml", unique)
		case n == 2:
			o.comment(host, "prod.kubeconfig", unique)
		case n == 3:
			o.storeCredential(host, unique)
		case n == 4:
			write(o.t, o.path(host, jobsFile), unique)
		case n < 8 && len(present) > 0:
			user := o.pick(present)
			o.removeUser(host, user)
			o.model[host].removed[user] = true
		default:
			if authority.LacksKey(o.dirOf(host)) { // a program's user needs it
				o.copyKey(o.keyHolder(), host)
				defer os.Remove(o.path(host, authority.KeyFile))
			}
			o.users = append(o.users, fmt.Sprint("user-", len(o.users)))
			o.addUser(host, o.users[len(o.users)-1])
		}
	})
}

func (o *randomOperator) damage(host string) {
	o.t.Log(host, "gets a damaged credential")
	o.cutShort(host, davesFile)
	f := o.model[host].files[davesFile]
	f.damaged = true
	o.model[host].files[davesFile] = f
}

// checkedUpdate runs an update, and checks each bundle. A refused update must change no host at all, and after a
// successful one the hosts must agree.
func (o *randomOperator) checkedUpdate(sender string, force bool, names ...string) error {
	before := map[string]map[string]string{}
	for _, host := range threeHosts {
		before[host] = filesIn(o.t, o.dirOf(host))
	}
	next := o.onBundle
	defer func() { o.onBundle = next }()
	o.onBundle = func(host string, bundle []byte, install func([]byte) error) error {
		checked := func(bundle []byte) error {
			contents := o.contents(host)
			err := install(o.withClock(sender, bundle, o.clock))
			if mentions(err, "correct the clock") && o.clock != 0 {
				o.seen["wrong clock"]++
			} else if err != nil {
				o.t.Fatalf("%s had no objection, and then refuses the bundle: %v", host, err)
			}
			o.checkBundle(sender, host, contents, force)
			o.seen["accepted"]++
			return err
		}
		if next != nil {
			return next(host, bundle, checked)
		}
		return checked(bundle)
	}
	err := o.update(sender, force, names...)
	o.t.Logf("update from %s to %v, force %t, off %v, clock %v: %.300q", sender, names, force, o.off, o.clock, fmt.Sprint(err))
	for _, host := range threeHosts {
		if diff := cmp.Diff(before[host], filesIn(o.t, o.dirOf(host))); diff != "" && refusers(err) != nil {
			o.t.Fatalf("a refused update has changed %s:\n%s", host, diff)
		}
		if files := o.differences(host, sender); files != "" && err == nil && (names == nil || names[0] == host) {
			o.t.Fatalf("the update has succeeded, and %s differs in %s", host, files)
		}
	}
	return err
}

func (o *randomOperator) dirOf(host string) string {
	o.on(host)
	return o.dir
}

// killedUpdate ends an update at its first host, which has replaced some files and has recorded nothing, and repeats it
// after a further change.
func (o *randomOperator) killedUpdate(sender string) {
	o.off, o.clock = map[string]bool{}, 0
	killed := false
	o.onBundle = func(host string, bundle []byte, install func([]byte) error) error {
		if killed {
			return errors.New("killed")
		}
		killed = true
		record, contents, model := o.read(host, history.File), o.contents(host), o.model[host].clone()
		must(0, install(bundle))
		write(o.t, o.path(host, history.File), record)
		if name := o.pick(editedFiles); contents[name] != "" && o.random.IntN(2) == 0 {
			write(o.t, o.path(host, name), contents[name])
			o.model[host].files[name] = model.files[name]
			if name == "config.yaml" {
				o.model[host] = hostModel{o.model[host].files, model.removed}
			}
		}
		return errors.New("killed")
	}
	_ = o.checkedUpdate(sender, false)
	o.onBundle = nil
	if !killed {
		return
	}
	o.seen["killed"]++
	o.change(sender)
	if err := o.checkedUpdate(sender, false); refusers(err) != nil { // which also checks that nothing is kept for no reason
		o.t.Fatalf("a killed update cannot be repeated: %v", err)
	}
}

var forceAdvice = regexp.MustCompile(`overwrite that host: kuberelay hosts update --force (\S+)`)

// followAdvice turns all hosts on, corrects the clock, and does what each error says, until the hosts agree.
func (o *randomOperator) followAdvice(sender string) {
	o.off, o.clock = map[string]bool{}, 0
	force := false
	for tries := 0; ; tries++ {
		err := o.checkedUpdate(sender, force)
		if err == nil {
			break
		}
		if tries == len(threeHosts)+1 {
			o.t.Fatalf("the advice leads nowhere: %v", err)
		}
		force = false
		if refusers(err) != nil {
			sender, force = o.takeOver(sender, err)
		}
		if mentions(err, davesFile+" is damaged") {
			o.edit(sender, func() { o.storeCredential(sender, fmt.Sprint("restored-", o.random.Uint64())) })
		}
		for _, advice := range forceAdvice.FindAllStringSubmatch(err.Error(), -1) {
			if err := o.checkedUpdate(sender, true, advice[1]); err != nil {
				o.t.Fatalf("the advice fails: %v", err)
			}
		}
	}
	o.seen["agreed"]++
	// Any host can go on from here.
	next := o.pick(threeHosts)
	o.copyKey(sender, next)
	o.change(next)
	if err := o.checkedUpdate(next, false); err != nil {
		o.t.Fatalf("an ordinary takeover fails: %v", err)
	}
}

// takeOver moves the CA key to one of the hosts that a refusal names.
func (o *randomOperator) takeOver(sender string, refusal error) (chosen string, force bool) {
	choices := refusers(refusal)
	force = mentions(refusal, "the histories have diverged")
	if force {
		o.wantDiverged(sender, choices)
		choices = append(choices, sender)
	} else {
		o.seen["behind"]++
	}
	chosen = o.pick(choices)
	o.copyKey(sender, chosen)
	if chosen != sender {
		must(0, os.Remove(o.path(sender, authority.KeyFile)))
	}
	return chosen, force
}

// wantDiverged checks that --force is needed: the sender refuses a bundle of one of the hosts that have refused it.
func (o *randomOperator) wantDiverged(sender string, refusing []string) {
	o.seen["diverged"]++
	defer o.backUp(sender)()
	for _, host := range refusing {
		restore := o.backUp(host)
		o.copyKey(sender, host)
		_, err := o.install(sender, newBundle(o.t, o.on(host), sender))
		restore()
		if mentions(err, "lacks updates that this host has taken") {
			return
		}
	}
	o.t.Fatalf("--force is advised, although %v can update %s", refusing, sender)
}
