package daemon

import (
	"errors"
	"fmt"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/frontend"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// compare is the dry run of a reload. file is the content of the new configuration file.
func (r *reloader) compare(file string) (admin.Preview, error) {
	if r.options.Load == nil {
		return admin.Preview{}, errNoFile
	}
	next, err := config.Parse([]byte(file), r.options.ConfigFile) // the path is needed to find the hostFile
	if err != nil {
		return admin.Preview{}, withoutHostFileContent(err, r.options.ConfigFile)
	}
	if next.StateFile == "" && r.initial.StateFile == decision.SystemdStateFile() { // Load adds this default
		next.StateFile = r.initial.StateFile
	}
	return r.plan(r.current.Load(), next).Preview(), nil
}

// withoutHostFileContent replaces the problems of a host file, which may quote it. The caller of a dry run
// chooses that file's path, and may not be allowed to read it.
func withoutHostFileContent(err error, configFile string) error {
	problems, _ := errors.AsType[strictyaml.Problems](err)
	for _, p := range problems {
		if p.File != configFile {
			return fmt.Errorf("hostFile: %s is invalid: kuberelay check lists its problems", p.File)
		}
	}
	return err
}

// plan says what replacing a generation's configuration with next does.
func (r *reloader) plan(old *generation, next *config.Configuration) configdiff.Plan {
	started := *r.initial
	started.Listeners = keptListeners(old, next)
	running := configdiff.Running{Config: old.config, Started: &started, NodeName: r.host.peers.Name()}
	return configdiff.NewPlan(running, next)
}

// keptListeners returns the HTTP listeners of next whose addresses are open already, with the header limits
// that they were opened with.
func keptListeners(old *generation, next *config.Configuration) (kept []config.Listener) {
	var taken []*frontend.Listener
	for _, c := range next.Listeners {
		open := old.listener(c, taken)
		taken = append(taken, open)
		if open != nil && !c.Mode.Passes() {
			c.MaxHeaderBytes = open.MaxHeaderBytes()
			kept = append(kept, c)
		}
	}
	return kept
}
