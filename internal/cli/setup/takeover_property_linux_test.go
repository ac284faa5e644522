package setup

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// A fact is a user, a user's removal, or a gossip key.
type fact struct{ kind, name string }

// knowledge is what the test knows of a host, without looking at its history.
type knowledge struct {
	had     map[fact]bool // all facts that the host's files have had
	brought map[fact]bool // those that a bundle has had
}

func (k knowledge) clone() knowledge { return knowledge{maps.Clone(k.had), maps.Clone(k.brought)} }

// randomOperator changes an installation at random, and checks each update.
type randomOperator struct {
	*installation
	random  *rand.Rand
	known   map[string]knowledge
	backups []func() (host string)
	users   []string
	seen    map[string]int // how often each kind of event has happened
}

func TestNoUpdateUndoesWhatItsSenderNeverHad(t *testing.T) {
	seen := map[string]int{}
	for seed := range testenv.Size(6, longTakeoverSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			o := &randomOperator{installation: newInstallation(t), random: rand.New(rand.NewPCG(uint64(seed), 0)), seen: seen}
			o.known = map[string]knowledge{}
			for _, host := range threeHosts {
				o.known[host] = knowledge{map[fact]bool{}, map[fact]bool{}}
			}
			o.backUpHost(threeHosts[0])
			for range 40 {
				o.step()
			}
			o.followAdvice(o.keyHolder())
		})
	}
	t.Log(seen)
	for _, event := range []string{"accepted", "behind", "diverged", "restored", "killed", "replaced"} {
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
	switch n := o.random.IntN(20); {
	case n < 6:
		o.change(host)
	case n < 11:
		o.off = map[string]bool{other: o.random.IntN(2) == 0}
		if err := o.checkedUpdate(host, false); refusers(err) != nil && o.random.IntN(2) == 0 {
			o.followAdvice(host)
		}
	case n < 12:
		o.killedUpdate(host)
	case n < 14:
		o.backUpHost(host)
	case n < 17:
		o.t.Log("restore", o.backups[o.random.IntN(len(o.backups))]())
		o.seen["restored"]++
	case n < 19:
		o.t.Log(other, "gets the key")
		o.copyKey(host, other)
	default:
		o.t.Log(host, "replaces", other)
		o.replace(other, host)
		o.noteBundle(host, other)
		o.seen["replaced"]++
	}
}

func (o *randomOperator) backUpHost(host string) {
	o.t.Log("back up", host)
	restore, known := o.backUp(host), o.known[host].clone()
	o.backups = append(o.backups, func() string {
		restore()
		o.known[host] = known.clone()
		return host
	})
}

func (o *randomOperator) change(host string) {
	present := slices.DeleteFunc(slices.Clone(o.users), func(user string) bool { return !o.hasUser(host, user) })
	var f fact
	switch n := o.random.IntN(5); {
	case n == 0:
		f = fact{"key", o.rotateGossipKey(host)}
	case n < 3 && len(present) > 0:
		f = fact{"removal", o.pick(present)}
		must(RemoveUser(o.t.Context(), RemoveUserOptions{Config: o.on(host), Name: f.name}))
	default:
		f = fact{"user", fmt.Sprint("user-", len(o.users))}
		o.users = append(o.users, f.name)
		o.addUser(host, f.name)
	}
	o.t.Log(host, "gets", f)
	o.known[host].had[f] = true
}

func (o *randomOperator) holds(host string, f fact) bool {
	if f.kind == "key" {
		return o.read(host, "gossip.key") == f.name
	}
	return o.hasUser(host, f.name) == (f.kind == "user")
}

// shared returns the files on which the hosts have to agree.
func (o *randomOperator) shared(host string) string {
	return o.read(host, "config.yaml") + o.read(host, "gossip.key") + o.read(host, startsFile)
}

// noteBundle notes that a receiver has installed a sender's files.
func (o *randomOperator) noteBundle(sender, receiver string) {
	k := o.known[sender]
	for f := range k.had {
		// A user who was added and removed between two updates has left no trace.
		if o.holds(sender, f) && (f.kind != "removal" || k.brought[fact{"user", f.name}]) {
			k.brought[f] = true
		}
	}
	o.known[receiver] = k.clone()
}

// checkedUpdate runs an update, and checks that it undoes nothing. A refused one must change no host at all.
func (o *randomOperator) checkedUpdate(sender string, force bool) error {
	before := map[string]map[string]string{}
	learned := map[fact]bool{}
	for _, host := range threeHosts {
		before[host] = filesIn(o.t, o.dirOf(host))
		if !o.off[host] && (force || o.shared(host) == o.shared(sender)) {
			maps.Copy(learned, o.known[host].had)
		}
	}
	next := o.onBundle
	defer func() { o.onBundle = next }()
	o.onBundle = func(host string, install func() error) error {
		maps.Copy(o.known[sender].had, learned)
		for f := range o.known[host].brought {
			if o.holds(host, f) && !o.holds(sender, f) && !o.known[sender].had[f] {
				o.t.Fatalf("%s takes %v from %s, and never had it", sender, f, host)
			}
		}
		if err := install(); err != nil {
			o.t.Fatalf("%s had no objection, and then refuses the bundle: %v", host, err)
		}
		o.noteBundle(sender, host)
		o.seen["accepted"]++
		if next != nil {
			return next(host, nil)
		}
		return nil
	}
	err := o.update(sender, force)
	o.t.Logf("update from %s, force %t, off %v: %.150v", sender, force, o.off, err)
	for _, host := range threeHosts {
		if diff := cmp.Diff(before[host], filesIn(o.t, o.dirOf(host))); diff != "" && refusers(err) != nil {
			o.t.Fatalf("a refused update has changed %s:\n%s", host, diff)
		}
	}
	return err
}

func (o *randomOperator) dirOf(host string) string {
	o.on(host)
	return o.dir
}

// killedUpdate ends an update after its first host, and repeats it.
func (o *randomOperator) killedUpdate(sender string) {
	o.off = map[string]bool{}
	o.onBundle = func(string, func() error) error {
		o.off = map[string]bool{threeHosts[0]: true, threeHosts[1]: true, threeHosts[2]: true}
		return errors.New("killed")
	}
	err := o.checkedUpdate(sender, false)
	o.onBundle = nil
	o.off = map[string]bool{}
	if refusers(err) != nil {
		return
	}
	o.seen["killed"]++
	o.change(sender)
	if err := o.checkedUpdate(sender, false); err != nil {
		o.t.Fatalf("a killed update cannot be repeated: %v", err)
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

// followAdvice turns all hosts on, and does what each refusal says, until they agree.
func (o *randomOperator) followAdvice(sender string) {
	o.off = map[string]bool{}
	force := false
	for tries := 0; ; tries++ {
		err := o.checkedUpdate(sender, force)
		if err == nil {
			break
		}
		if refusers(err) == nil || tries == len(threeHosts) {
			o.t.Fatalf("the advice leads nowhere: %v", err)
		}
		choices := refusers(err)
		force = strings.Contains(err.Error(), "run there: kuberelay hosts update --force")
		if force {
			o.wantDiverged(sender, choices)
			choices = append(choices, sender)
		} else {
			o.seen["behind"]++
		}
		chosen := o.pick(choices)
		o.copyKey(sender, chosen)
		if chosen != sender {
			must(0, os.Remove(o.path(sender, authority.KeyFile)))
		}
		sender = chosen
	}
	for _, host := range threeHosts {
		if o.shared(host) != o.shared(sender) {
			o.t.Fatalf("%s differs from %s", host, sender)
		}
	}
	// Any host can go on from here.
	next := o.pick(threeHosts)
	o.copyKey(sender, next)
	o.change(next)
	if err := o.checkedUpdate(next, false); err != nil {
		o.t.Fatalf("an ordinary takeover is refused: %v", err)
	}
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
