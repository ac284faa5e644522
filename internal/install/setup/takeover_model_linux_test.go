//go:build slow && !race

package setup

import (
	"maps"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/history"
)

// editedFiles are those that the property test changes, and on which the hosts have to agree.
var editedFiles = []string{"config.yaml", "gossip.key", "prod.kubeconfig", davesFile, configdir.StartsFile}

// fileModel is what the test knows of one host's file, without looking at its record.
type fileModel struct {
	version int             // the number of the edit that has made the present content
	earlier map[int]bool    // that one, and the edits that it follows
	had     map[string]bool // all contents that the host has had, or has got with a later version
	damaged bool
}

func (f fileModel) clone() fileModel {
	f.earlier, f.had = maps.Clone(f.earlier), maps.Clone(f.had)
	return f
}

type hostModel struct {
	files   map[string]fileModel
	removed map[string]bool // the users whose removal its configuration includes
}

func (h hostModel) clone() hostModel {
	c := hostModel{map[string]fileModel{}, maps.Clone(h.removed)}
	for name, f := range h.files {
		c.files[name] = f.clone()
	}
	return c
}

func (o *randomOperator) contents(host string) map[string]string {
	all := map[string]string{}
	for _, name := range editedFiles {
		all[name] = o.read(host, name)
	}
	return all
}

func (o *randomOperator) firstModel(host string) hostModel {
	h := hostModel{map[string]fileModel{}, map[string]bool{}}
	for name, content := range o.contents(host) {
		h.files[name] = fileModel{earlier: map[int]bool{0: true}, had: map[string]bool{content: true}}
	}
	return h
}

// edit notes the versions that a change makes.
func (o *randomOperator) edit(host string, change func()) {
	before := o.contents(host)
	change()
	for name, content := range o.contents(host) {
		if f := o.model[host].files[name]; content != before[name] {
			o.edits++
			f.version, f.earlier[o.edits], f.had[content], f.damaged = o.edits, true, true, false
			o.model[host].files[name] = f
		}
	}
}

// checkBundle checks what a receiver has done with a bundle, and notes it. before are its earlier contents.
func (o *randomOperator) checkBundle(sender, receiver string, before map[string]string, force bool) {
	from, to := o.model[sender], o.model[receiver]
	sent := o.contents(sender)
	for name, content := range o.contents(receiver) {
		theirs, ours := from.files[name], to.files[name]
		changed := content != before[name]
		o.sent[theirs.version] = o.sent[theirs.version] || !theirs.damaged
		switch {
		case theirs.damaged && changed:
			o.t.Fatalf("the damaged %s of %s has reached %s", name, sender, receiver)
		case theirs.damaged:
			o.seen["left out"]++
			continue
		case changed && !force && !ours.damaged && !theirs.had[before[name]] && before[name] != "{}\n":
			o.t.Fatalf("%s has lost its %s, which %s has never had:\n%s", receiver, name, sender, before[name])
		case content != sent[name] && (force || ours.damaged || theirs.earlier[ours.version] && o.sent[ours.version]):
			o.t.Fatalf("%s keeps its %s, although %s has had that:\n%s\n%s", receiver, name, sender, content, o.read(receiver, history.File))
		case content != sent[name]:
			o.seen["kept"]++
			continue
		case ours.damaged:
			o.seen["repaired"]++
		}
		next := theirs.clone()
		if !force {
			maps.Copy(next.had, ours.had)
		}
		if changed || force || !ours.earlier[theirs.version] {
			to.files[name] = next
		} else { // the receiver has returned to the sender's content
			ours.had = next.had
			to.files[name] = ours
		}
	}
	if force {
		clear(to.removed)
	}
	for user := range to.removed {
		if o.hasUser(receiver, user) {
			o.t.Fatalf("%s has brought the removed %s back to %s", sender, user, receiver)
		}
	}
	if o.read(receiver, "config.yaml") == sent["config.yaml"] {
		maps.Copy(to.removed, from.removed)
	}
	if !o.hasValidCertificate(receiver) {
		o.t.Fatalf("%s has left %s without a valid certificate", sender, receiver)
	}
}

// differences returns the files in which a host differs from the sender.
func (o *randomOperator) differences(host, sender string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(editedFiles), func(name string) bool {
		return o.read(host, name) == o.read(sender, name)
	}), ", ")
}
