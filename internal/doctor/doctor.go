package doctor

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/status/readiness"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// DefaultTimeout bounds each step of a check that uses the network.
const DefaultTimeout = 5 * time.Second

// Options are what to examine.
type Options struct {
	// File is the configuration file. Empty: Config is examined.
	File string
	// Config is a configuration from a command line, without a file. Only its
	// clusters are examined.
	Config *config.Configuration
	// Fallback describes the default connection that Config uses when no kubeconfig names a server. It is empty if
	// there is a kubeconfig.
	Fallback string
	// CacheDirectory is where kuberelay proxy caches hosts and API servers. Empty: nowhere.
	CacheDirectory string
	// Version is this program's version. It is sent in the User-Agent, and compared with the running process's
	// version.
	Version string
	// Timeout bounds each step of a check that uses the network. Zero means
	// DefaultTimeout.
	Timeout time.Duration
}

// doctor holds the state of one run.
type doctor struct {
	options   Options
	now       func() time.Time
	lookup    func(ctx context.Context, network, host string) ([]netip.Addr, error) // nil: the system's
	own       *config.Host                                                          // nil without a host file
	stateless bool                                                                  // discovered servers are not remembered
	running   admin.Status                                                          // of the running process; set by process
	mayRun    bool                                                                  // without a control socket, it is unknown whether a process runs; set by process

	reported sync.Map // the near and past expiries in the findings, as keys in Unix time; set by until
	unusable []string // the credentials whose files are already in the findings; set by file

	serversOnly bool // skip the checks of API groups and watch progress
}

var hostCheckGuard = guard.At("doctor of the host")

// Run examines everything, and returns its findings in an order that depends
// only on the configuration. When ctx ends, so do the checks, as if there had
// been no response.
func Run(ctx context.Context, o Options) []Finding {
	if o.Timeout <= 0 {
		o.Timeout = DefaultTimeout
	}
	d := &doctor{options: o, now: time.Now}
	if o.File == "" {
		found, states := d.clusters(ctx, o.Config.Clusters)
		closeAll(states)
		return found
	}
	found, cfg := d.file()
	if cfg == nil {
		return d.withConfigFlag(found)
	}
	d.useCacheOf(cfg)
	d.stateless = cfg.StateFile == ""
	d.own = cfg.Host
	host := make(chan []Finding, 1)
	onHost := panicFindings
	var ofProcess []Finding
	hostCheckGuard.Go(func() { onHost, ofProcess = d.host(ctx, cfg) }, func() { host <- onHost })
	clusters, states := d.clusters(ctx, cfg.Clusters)
	defer closeAll(states)
	credentials := d.credentials(ctx, cfg, states)
	found = slices.Concat(found, clusters, credentials, <-host)
	ofProcess = append(ofProcess, d.failoverOfProcess(clusters)...)
	ofProcess = append(ofProcess, d.statusFindings(d.withoutReportedExpiries(d.running))...)
	found = withOneFailoverFinding(withoutContradiction(append(found, bySubject(ofProcess)...)))
	d.compareNetworkPaths(found, states)
	return d.withConfigFlag(found)
}

// file loads the configuration file. If the file is valid but refers to unusable files, it reports them
// and still returns the configuration, so that the other checks can run. It returns none if the file
// itself, or its host file, has unsafe permissions.
func (d *doctor) file() ([]Finding, *config.Configuration) {
	const do = "correct it, then run kuberelay check"
	f := &findings{of: "configuration " + d.options.File}
	cfg, err := config.Load(d.options.File)
	if err == nil {
		for _, problem := range cfg.UnsafeSettings {
			f.fail("configuration", do, "%v", problem)
		}
		if len(cfg.UnsafeSettings) == 0 {
			f.ok("configuration", "is valid: %s, %s, %s",
				message.Count(len(cfg.Clusters), "cluster"), message.Count(len(cfg.Clients), "client"),
				message.Count(len(cfg.Listeners), "listener"))
		}
		for _, warning := range append(cfg.Warnings(d.now()), readiness.Warnings(cfg)...) {
			f.warn("configuration", "change it, unless it is intended", "%s", warning)
		}
		for _, warning := range cfg.AbsentUsers() {
			f.warn("users", "correct the name, or check the directory with getent passwd and getent group", "%s", warning)
		}
		return f.list, cfg
	}
	if problems, ok := errors.AsType[strictyaml.Problems](err); ok {
		for _, p := range problems {
			advice := do
			if file, ok := errors.AsType[*unavailable.FileError](p); ok {
				d.unusable = append(d.unusable, file.Credential)
				advice = "restore or fix the file of credential " + file.Credential + ", then run kuberelay check"
			}
			f.fail("configuration", advice, "%v", p)
			if p.Path == "" && errors.As(p, new(*fileperm.Error)) {
				return f.list, nil // another user could choose the plugins that the checks run
			}
		}
	} else {
		f.fail("configuration", do, "%v", err)
	}
	data, err := strictyaml.ReadFile(d.options.File)
	if err != nil {
		return f.list, nil // reported above
	}
	cfg, err = config.Parse(data, d.options.File)
	if err != nil {
		return f.list, nil // reported above
	}
	return f.list, cfg
}

// host examines this machine and the process on it.
func (d *doctor) host(ctx context.Context, cfg *config.Configuration) (all, ofProcess []Finding) {
	running, ofProcess := d.process(ctx, cfg)
	all = slices.Concat(d.expiries(cfg), d.userCertificates(ctx, cfg), d.localKubeconfig(ctx, cfg), d.files(cfg),
		d.listeners(ctx, cfg, running))
	if !running {
		all = append(all, d.keptContexts(cfg)...)
		all = append(all, d.gossip(ctx, cfg.Gossip.BindAddress, cfg.Gossip.Peers)...)
		all = append(all, d.relayPort(ctx, cfg.Gossip.Relay.BindAddress)...)
	}
	return all, ofProcess
}

// step is a context for one step of a check.
func (d *doctor) step(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d.options.Timeout)
}

// fetchStatus requests the status of the running process.
func fetchStatus(ctx context.Context, socket string) (admin.Status, error) {
	client := admin.NewClient(socket)
	defer client.Close()
	return client.Status(ctx)
}

// until formats how far away an expiry is, and records it for [doctor.withoutReportedExpiries].
func (d *doctor) until(t time.Time) string {
	left := t.Sub(d.now())
	if left < expiry.Soon {
		d.reported.Store(t.Unix(), true)
	}
	if left < 0 {
		return "expired " + duration.HumanDuration(-left) + " ago"
	}
	return "expires in " + duration.HumanDuration(left)
}
