package connection

import (
	"context"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/doctor"
	"github.com/kuberelay/kuberelay/internal/os/userdir"
)

// AboutFailover says whether a connection gets failover, if that can be found out.
func AboutFailover(ctx context.Context, o doctor.Options, c config.Connection) string {
	o.Version = command.Version()
	if line := doctor.Failover(ctx, o, c); line != "" {
		return "This cluster has " + line + ".\n"
	}
	return ""
}

// AddServerFlags adds the flags that choose API servers.
func AddServerFlags(fs *pflag.FlagSet, f *config.ProxyFlags) {
	fs.StringSliceVar(&f.Servers, "servers", f.Servers,
		"URLs of additional API servers of the same cluster, verified with the kubeconfig's certificate authority. Comma-separated; can be repeated.")
	fs.BoolVar(&f.DiscoverServers, "discover-servers", f.DiscoverServers,
		"If true, discover more API servers from the endpoints of the Service default/kubernetes. If the "+
			"server is a kuberelay host, discover its peers. Unreachable servers are skipped.")
	fs.BoolVar(&f.FollowKubeconfig, "follow-kubeconfig", f.FollowKubeconfig,
		"If true, follow kubeconfig changes such as \"kubectl config use-context\", even to another "+
			"cluster. If false, keep the initial context and cluster.")
	fs.StringVar(&f.Policy, "policy", f.Policy,
		"Load balancing policy. One of ("+strings.Join(config.Policies(), "|")+
			"). sticky stays with one server while it is healthy, because the others' caches may lag. "+
			"The other policies spread the requests.")
}

// AddUpstreamFlags adds the flags that choose API servers, and say what happens when one fails.
func AddUpstreamFlags(fs *pflag.FlagSet, f *config.ProxyFlags) {
	AddServerFlags(fs, f)
	fs.BoolVar(&f.ResumeStreams, "resume-streams", f.ResumeStreams,
		`If true, resume watches and "kubectl logs -f" on another API server when their server fails.`)
	fs.BoolVar(&f.ShareWatches, "share-watches", f.ShareWatches,
		"If true, serve identical watches from a single watch on the API server. Requires --resume-streams.")
	fs.BoolVar(&f.Hedge, "hedge", f.Hedge,
		"If true, also send a slow read to a second API server, and use the first successful response.")
	fs.BoolVar(&f.RetryWrites, "retry-writes", f.RetryWrites, "If true, send a write to a named object once more "+
		"if its response was lost, or its API server could not call a webhook. As with a rerun by hand, the write "+
		"can take effect twice, even late if a frozen server wakes up. A create is then no longer a lock.")
}

// CacheDirectory returns kuberelay's subdirectory of the user's cache directory, or "" if the user has none.
func CacheDirectory() string {
	dir, err := userdir.Cache()
	if err != nil {
		return ""
	}
	return dir
}
