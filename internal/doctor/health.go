package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
)

// A server's health and identity are judged by the packages health and verify, as in the daemon.

// probe sends a server the daemon's health check, and its request for the cluster's UID.
func (s *clusterState) probe(ctx context.Context, target *server, path string) {
	config := s.tls(target, nil)
	at := health.Target{ID: target.id, URL: target.url, Address: target.address}
	prober := health.NewHTTPProber(health.HTTPProberOptions{
		TLS: func(health.Target) *tls.Config { return config }, Dial: s.dialer(target), UserAgent: s.userAgent,
		Authorize: func(_ context.Context, _ health.Target, h http.Header) error {
			authorize(h, target, s.lease)
			return nil
		},
	})
	defer prober.Forget(at.ID)
	ctx, cancel := context.WithTimeout(ctx, 2*s.timeout)
	defer cancel()
	target.health = new(prober.Probe(ctx, at, path, false))
	uid, err := prober.ClusterIdentity(ctx, at)
	if failed, ok := errors.AsType[*health.IdentityError](err); ok {
		target.noUID = *failed
	}
	target.uid = uid
}

// reportProbe reports a probe's result, and whether the server can be examined further.
func (d *doctor) reportProbe(f *findings, s *clusterState, target *server, path string, refused *refusal) bool {
	r := target.health
	switch check := strings.TrimPrefix(path, "/"); {
	case refused != nil: // only this path is refused: see [checkAccess]
		f.warn(check, "ask kuberelay's operator to allow "+path+": until then, any host that responds counts as ready", "%s", refused)
	case r.Kind == health.Credential:
		d.report(f, s, target, check, cause.Unauthorized, "the server refuses the credential of the kubeconfig's user (401)")
	case r.Code == 0:
		d.report(f, s, target, check, r.Diagnosis, "no response: %v", r.Err)
	case r.Kind != health.Pass && r.Host != nil:
		d.report(f, s, target, check, r.Diagnosis, "the host is not ready (%d): %s", r.Code, r.Host.Problem.Describe())
	case r.Kind != health.Pass:
		failed := strings.TrimSuffix(": "+strings.Join(r.FailedChecks, ", "), ": ")
		d.report(f, s, target, check, r.Diagnosis, "the server is not ready (%d)%s", r.Code, failed)
	case r.Note == "":
		f.ok(check, "is ready")
	case r.Code == http.StatusUnauthorized: // the probe has no credential, and no role changes a 401
		f.warn(check, "give the kubeconfig a user and an https URL, or let the API servers accept anonymous requests for "+path,
			"%s (%d)", r.Note, r.Code)
	case r.Code == http.StatusForbidden:
		f.warn(check, "bind the probe's user to the ClusterRole system:public-info-viewer, or to a role with nonResourceURLs ["+path+"]",
			"%s (%d)", r.Note, r.Code)
	default:
		do := d.setting("let it serve "+path+": another path can be set only in a configuration file", "set healthCheck.path to a path that it always serves")
		f.warn(check, do, "%s (%d)", r.Note, r.Code)
	}
	return r.Code != 0 && r.Code != http.StatusUnauthorized
}

// reportRead reports a ready server that has failed the read of the cluster's UID, as the daemon's test reads do.
// It returns true if the server has served that read, or has refused it with a 401, 403 or 404.
func (d *doctor) reportRead(f *findings, s *clusterState, target *server) bool {
	e := &target.noUID
	if target.uid != "" || e.Withheld || e.Unauthenticated {
		return true
	}
	if e.Throttled {
		f.warn("requests", "check its load, and API Priority and Fairness", "the server is ready, but throttles requests: %v", e)
	} else {
		d.report(f, s, target, "requests", cause.FailsRequests, "the server is ready, but fails requests: %v", e)
	}
	return false
}

// adviseOnRefusals completes the advice for servers that refuse the kubeconfig's credential, which depends on the others.
func (d *doctor) adviseOnRefusals(s *clusterState, found []Finding, servers []*server) []Finding {
	var accepting *server
	var all []cause.Cause
	refusing := make(map[string]bool) // by heading
	for _, target := range servers {
		if target.acceptsCredential() {
			accepting = target
			all = append(all, cause.None)
		}
		refusing[serverHeading(s.config.Name, target.id)] = target.cause == cause.Unauthorized
	}
	remedy := d.remedy(s, cause.Unauthorized)
	switch {
	case s.viaHosts: // the user can compare no hosts
	case cause.Unauthorized.Among(all) == cause.UnauthorizedHere:
		remedy = compareWith(accepting)
	case len(servers) == 1: // it may be a load balancer, and a refused credential discovers no other
		remedy += cause.UnlessServersDisagree
	}
	for i, f := range found {
		if refusing[f.Of] && f.Check == strings.TrimPrefix(s.probePath(), "/") {
			found[i].Do = remedy
		}
	}
	return found
}

// acceptsCredential also considers the read of the cluster's UID, because a gateway may respond to the probe itself.
func (s *server) acceptsCredential() bool {
	return s.health != nil && s.health.Kind == health.Pass && s.url.Scheme == "https" && !s.noUID.Unauthenticated
}

func (s *clusterState) probePath() string { return cmp.Or(s.config.HealthCheck.Path, "/readyz") }

// verify applies the cluster identity check to the examined servers. It warns of each
// one that the daemon would not use, and no longer counts it as ready.
func (d *doctor) verify(s *clusterState, servers []*server) (found []Finding) {
	tracker := verify.NewTracker(s.cached.UID, false)
	tracker.RestoreLevels(s.cached.Levels, true)
	now := time.Now()
	addresses := map[*verify.Record]verify.Address{}
	for _, target := range servers {
		addresses[tracker.Record(target.id)] = verify.Address{
			Server: target.id, Primary: !target.named && !target.discovered, Configured: target.named, Discovered: target.discovered,
			NamedAgain: target.namedAgain,
			Retained:   target.discovered && slices.Contains(s.cached.Unlisted, target.id) && !slices.Contains(s.lookup.Listed, target.id),
		}
	}
	tracker.SetAddresses(addresses, now)
	check := func(target *server) error {
		probe := verify.Probe{Kind: health.Unreachable, Regular: true, ListedHost: s.viaHosts, LastResort: true}
		if target.health != nil {
			probe.Result = *target.health
		}
		c, _ := tracker.Record(target.id).BeginProbe()
		c.SetProbe(probe, now)
		if probe.Code != 0 && probe.Host == nil {
			c.SetUID(target.uid, target.noUID, source.Identity{}, now)
		}
		_, err := c.Finish(now)
		return err
	}
	for _, target := range servers {
		_ = check(target) // a later server's response can change the result
	}
	for _, target := range servers {
		err := check(target)
		target.verified = err == nil
		// The daemon would ask the kubeconfig's server again.
		if err != nil && target.ready && !errors.Is(err, verify.ErrAwaitingPrimary) {
			target.cause = verify.CauseOf(err)
			target.ready = false
			found = append(found, Finding{
				Of: serverHeading(s.config.Name, target.id), Check: "servers", Verdict: Warning,
				Text: "is not used: " + err.Error(), Do: d.remedy(s, target.cause),
			})
		}
	}
	return found
}
