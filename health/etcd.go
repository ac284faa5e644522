package health

import (
	"slices"
	"strings"
	"time"
)

// An API server that has lost its etcd member still responds to pings and to reads from its watch cache,
// and its watches stay open without events. Its /readyz either hangs or names a failed etcd check. Such a
// server is DEGRADED and not DOWN, because its exec sessions work and its writes may still complete.

// etcdGrace is how long a server must be without etcd, beside a healthy server, before OnStale is
// called. It outlasts a stall of 3 s, and the second for which /readyz then repeats its last result.
// Together with detectionLag, it stays below 7 s.
const etcdGrace = 4400 * time.Millisecond

// etcdCheckTimeout is the default of kube-apiserver's --etcd-readycheck-timeout. The server asks etcd for
// only one probe a second, and gives all others the last result. Beside many other probers, a failure
// thus arrives at once, but comes from a check that began this long before.
const etcdCheckTimeout = 2 * time.Second

// etcdFailure is a series of probes that timed out or named a failed etcd check.
type etcdFailure struct {
	since      time.Time // start of the first probe; zero if there is no series
	checkBegan time.Time // like since, but earlier if that probe may have got the result of an earlier check
	confirmed  bool      // the process has responded during the series, so it is not frozen or unreachable
}

// record updates the series with the adjusted result of a probe.
func (f *etcdFailure) record(r Result, alive bool, started, now time.Time) {
	if r.Kind == Local {
		return
	}
	confirms := r.Kind == NotReady && (alive || slices.ContainsFunc(r.FailedChecks, isEtcdCheck))
	switch {
	case !confirms && r.Kind != Timeout:
		*f = etcdFailure{}
	case f.since.IsZero():
		*f = etcdFailure{since: started, checkBegan: started, confirmed: confirms}
		if confirms && !alive && now.Sub(started) < etcdCheckTimeout {
			f.checkBegan = now.Add(-etcdCheckTimeout)
		}
	case confirms:
		f.confirmed = true
	}
}

// isEtcdCheck matches the checks of the main etcd. It leaves out those of --etcd-servers-overrides, which
// concern single resources such as events.
func isEtcdCheck(name string) bool { return strings.TrimSuffix(name, "-readiness") == "etcd" }

// graceEnd returns a channel that receives when etcdGrace ends, or nil if that time is not ahead.
func (f *etcdFailure) graceEnd() <-chan time.Time {
	if left := time.Until(f.since.Add(etcdGrace)); f.confirmed && left > 0 {
		return time.After(left)
	}
	return nil
}

// detectLostEtcd reports a target that has been without etcd since the given time, if another server is
// healthy. After an outage of all of etcd, the servers recover one by one, so the grace period restarts
// when the other server recovers.
func (d *outlierDetector) detectLostEtcd(w *worker, since time.Time) {
	var outlier, stale bool
	for _, other := range d.group.siblingsOf(w).responses {
		if !other.fast || !other.ready || other.servingSince.IsZero() || other.server == w.target.server() {
			continue
		}
		servedThroughout := !other.servingSince.After(since) && !other.started.Before(since)
		outlier = outlier || servedThroughout
		healthyFor := min(other.started.Sub(other.servingSince), other.started.Sub(other.readySince))
		stale = stale || min(other.started.Sub(since), healthyFor) >= etcdGrace
	}
	switch {
	case stale:
		report(d.group.options.OnStale, w)
	case outlier:
		report(d.group.options.OnSilence, w)
	}
}
