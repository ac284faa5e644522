package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	ctrlclient "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

const (
	managedObjects = 120
	leaseName      = "managed"
)

var (
	reconcileRate = sized(15, 60) // a second
	killEvery     = sized(5*time.Second, 10*time.Second)
)

// TestManagerKeepsItsLease runs a controller-runtime manager with leader
// election through kuberelay, while an API server is killed every few seconds
// and returns after 0.3 to 8 seconds.
func TestManagerKeepsItsLease(t *testing.T) {
	log.SetLogger(logr.Discard())
	t.Run("proxy", func(t *testing.T) {
		r := frontAll(t)
		manage(t, r, &rest.Config{Host: r.URL, QPS: -1})
	})
	if chaosTime(t) == 0 && os.Getenv("KUBERELAY_E2E_CLIENTS") == "" {
		return // make suite NAME=clients runs the rest
	}
	t.Run("serve", func(t *testing.T) {
		bob := people(t, "bob")[0]
		r := startServe(t, setup{clients: []string{bob.client("all")}}).byToken(bob)
		manage(t, r, &rest.Config{Host: r.URL, QPS: -1, BearerToken: bob.token, CAFile: cluster.CAFile()})
	})
}

func manage(t *testing.T, r *relay, config *rest.Config) {
	restored(t)
	m := &managed{t: t, relay: r, began: time.Now(), namespace: r.namespace(), config: config}
	m.config.Wrap(func(next http.RoundTripper) http.RoundTripper { return &strict{next: next, managed: m} })
	duration := cmp.Or(chaosTime(t), sized(0, 25*time.Second))
	var err error
	m.client, err = ctrlclient.New(m.config, ctrlclient.Options{})
	check(t, err)
	for i := range managedObjects {
		check(t, m.client.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: m.object(i)}))
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := m.start(ctx)
	defer func() {
		m.over.Store(true)
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("the manager ended with: %v", err)
		}
	}()

	load, stop := context.WithTimeout(ctx, duration+3*waitLimit)
	defer stop()
	var work sync.WaitGroup
	work.Go(func() { m.change(load) })
	work.Go(func() { m.killServers(load, stop, duration) })
	samples := m.watch(load, ended)
	stop()
	work.Wait()
	if t.Failed() {
		return
	}
	m.awaitReconciled(ctx)
	m.checkLease()
	if longRun {
		m.checkFlat(samples)
	}
	if want := max(1, int64(duration.Seconds())*int64(reconcileRate)/2); m.reconciled.Load() < want {
		t.Errorf("%d reconciles, want %d at least", m.reconciled.Load(), want)
	}
	if m.kills == 0 {
		t.Error("this run shows nothing: no API server was killed")
	}
	t.Logf("%d reconciles, %d requests, %d answered with 5xx, %d API servers killed",
		m.reconciled.Load(), m.requests.Load(), m.troubled.Load(), m.kills)
}

// managed is a manager with the ConfigMaps that it reconciles: their "wanted"
// value keeps changing, and the manager copies it to "seen".
type managed struct {
	t         *testing.T
	relay     *relay
	began     time.Time
	namespace string
	config    *rest.Config
	client    ctrlclient.Client // bypasses the manager's cache

	reconciled, requests, troubled atomic.Int64
	over                           atomic.Bool // the manager logs its own shutdown, perhaps after kuberelay's
	kills                          int
}

// strict reports every request that got no response.
type strict struct {
	next    http.RoundTripper
	managed *managed
}

func (s *strict) RoundTrip(req *http.Request) (*http.Response, error) {
	s.managed.requests.Add(1)
	begin := time.Now()
	resp, err := s.next.RoundTrip(req)
	switch {
	case err != nil && !errors.Is(req.Context().Err(), context.Canceled) && !s.managed.over.Load():
		s.managed.t.Errorf("%s %s has no answer after %v: %v", req.Method, req.URL.Path, time.Since(begin), err)
	case err == nil && resp.StatusCode >= 500:
		s.managed.troubled.Add(1)
	}
	return resp, err
}

func (m *managed) say(format string, args ...any) {
	m.t.Logf("%6.1f s  %s", time.Since(m.began).Seconds(), fmt.Sprintf(format, args...))
}

func (m *managed) object(i int) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: m.namespace, Name: fmt.Sprintf("managed-%d", i)}
}

// start runs the manager until ctx is done, and waits until it is the leader.
// The channel receives the manager's result.
func (m *managed) start(ctx context.Context) <-chan error {
	m.t.Helper()
	// The long run has controller-runtime's defaults, with which a stall of 10 s ends the leadership.
	renewal := sized(20*time.Second, 10*time.Second)
	lease := renewal + 5*time.Second
	manager, err := ctrl.NewManager(m.config, ctrl.Options{
		LeaseDuration:           &lease,
		RenewDeadline:           &renewal,
		LeaderElection:          true,
		LeaderElectionID:        leaseName,
		LeaderElectionNamespace: m.namespace,
		Cache:                   cache.Options{DefaultNamespaces: map[string]cache.Config{m.namespace: {}}},
		Metrics:                 server.Options{BindAddress: "0"},
	})
	check(m.t, err)
	check(m.t, ctrl.NewControllerManagedBy(manager).Named(m.namespace).For(&corev1.ConfigMap{}).Complete(&mirror{manager.GetClient(), &m.reconciled}))
	ended := make(chan error, 2) // the end of the test reads it again
	go func() {
		ended <- manager.Start(ctx)
		close(ended)
	}()
	select {
	case <-manager.Elected():
	case err := <-ended:
		m.t.Fatalf("the manager does not start: %v", err)
	case <-time.After(time.Minute):
		m.t.Fatal("the manager is not the leader after a minute")
	}
	return ended
}

// mirror copies each object's "wanted" value to "seen".
type mirror struct {
	ctrlclient.Client
	reconciled *atomic.Int64
}

func (r *mirror) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	var o corev1.ConfigMap
	if err := r.Get(ctx, req.NamespacedName, &o); err != nil {
		return ctrl.Result{}, ctrlclient.IgnoreNotFound(err)
	}
	if o.Data["seen"] == o.Data["wanted"] {
		return ctrl.Result{}, nil
	}
	o.Data["seen"] = o.Data["wanted"]
	if err := r.Update(ctx, &o); err != nil {
		return ctrl.Result{}, err // and is retried
	}
	r.reconciled.Add(1)
	return ctrl.Result{}, nil
}

// change sets a new "wanted" value in one of the objects, at the reconcileRate.
func (m *managed) change(ctx context.Context) {
	changes := newRequests()
	defer changes.Wait()
	tick := time.NewTicker(time.Second / time.Duration(reconcileRate))
	defer tick.Stop()
	for i := 0; ; i++ {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		changes.Go(func() {
			patch := ctrlclient.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"data":{"wanted":"%d"}}`, i))
			err := m.client.Patch(context.WithoutCancel(ctx), &corev1.ConfigMap{ObjectMeta: m.object(i % managedObjects)}, patch)
			if err != nil && m.troubled.Load() == 0 {
				m.t.Errorf("change of object %d: %v", i%managedObjects, err)
			}
		})
	}
}

// killServers kills one server after another, but never the last READY one. It calls stop
// when the duration is over and two servers have been killed.
func (m *managed) killServers(ctx context.Context, stop func(), duration time.Duration) {
	began := time.Now()
	var returns sync.WaitGroup
	defer returns.Wait()
	for i := 0; ; i++ {
		pause(ctx, killEvery)
		if m.kills >= 2 && time.Since(began) >= duration {
			stop()
		}
		all, err := m.relay.upstreams()
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			m.t.Errorf("status: %v", err)
			continue
		}
		s := cluster.Servers[i%len(cluster.Servers)]
		others := 0
		for id, u := range all {
			if id != s.Address() && u.State == "READY" {
				others++
			}
		}
		if others == 0 || all[s.Address()].State != "READY" {
			m.say("%s is not killed: it, or every other one, is not back yet", s.Address())
			continue
		}
		away := 300*time.Millisecond + rand.N(7700*time.Millisecond)
		m.say("%s is killed, and starts again after %v; %d reconciles so far", s.Address(), away.Round(100*time.Millisecond), m.reconciled.Load())
		if err := s.Kill(); err != nil {
			m.t.Errorf("%v", err)
			continue
		}
		m.kills++
		returns.Go(func() {
			pause(ctx, away)
			start, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
			defer cancel()
			if err := s.Start(start); err != nil {
				m.t.Errorf("%v", err)
			}
		})
	}
}

// size is the process's memory and number of goroutines.
type size struct{ memory, goroutines float64 }

// watch samples the process's size until ctx is done or the manager has
// stopped.
func (m *managed) watch(ctx context.Context, ended <-chan error) (samples []size) {
	m.t.Helper()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			samples = append(samples, size{m.gauge("process_resident_memory_bytes"), m.gauge("go_goroutines")})
		case err := <-ended:
			m.t.Errorf("%v after its start, the manager has ended: %v", time.Since(m.began), err)
			return samples
		case <-ctx.Done():
			return samples
		}
	}
}

func (m *managed) gauge(name string) float64 {
	_, series, err := m.relay.metrics(name + " ")
	if err != nil {
		m.t.Errorf("metrics: %v", err)
		return 0
	}
	n, err := strconv.ParseFloat(series[name], 64)
	if err != nil {
		m.t.Errorf("metric %s: %v", name, err)
	}
	return n
}

// checkFlat compares the last third of the samples with the second, each by its lowest
// values: requests that pile up during a failover go away again, and a leak does not.
func (m *managed) checkFlat(samples []size) {
	m.t.Helper()
	lowest := func(part []size) size {
		s := part[0]
		for _, p := range part {
			s = size{min(s.memory, p.memory), min(s.goroutines, p.goroutines)}
		}
		return s
	}
	third := len(samples) / 3
	before, after := lowest(samples[third:2*third]), lowest(samples[2*third:])
	m.t.Logf("memory %.1f MiB, then %.1f; goroutines %.0f, then %.0f", before.memory/(1<<20), after.memory/(1<<20), before.goroutines, after.goroutines)
	if after.memory > 1.2*before.memory+(8<<20) || after.goroutines > 1.2*before.goroutines+20 {
		m.t.Errorf("the process grows: %+v, then %+v", before, after)
	}
}

// awaitReconciled waits until "seen" equals "wanted" in every object.
func (m *managed) awaitReconciled(ctx context.Context) {
	m.t.Helper()
	var behind []string
	for end := time.Now().Add(time.Minute); time.Now().Before(end); pause(ctx, 200*time.Millisecond) {
		var list struct{ Items []configMapObject }
		check(m.t, cluster.Do(ctx, http.MethodGet, "/api/v1/namespaces/"+m.namespace+"/configmaps", nil, &list))
		behind = nil
		for _, o := range list.Items {
			if o.Data["seen"] != o.Data["wanted"] {
				behind = append(behind, o.Metadata.Name)
			}
		}
		if len(behind) == 0 && len(list.Items) >= managedObjects {
			return
		}
	}
	m.t.Errorf("%d objects are not reconciled a minute after their last change: %v", len(behind), behind)
}

// checkLease makes sure that the manager was the only leader, and still renews its lease.
func (m *managed) checkLease() {
	m.t.Helper()
	var lease struct {
		Spec struct {
			HolderIdentity   string
			LeaseTransitions int
			RenewTime        time.Time
		}
	}
	now := time.Now()
	await(m.t, "renewal of the lease", func() bool {
		check(m.t, cluster.Do(m.t.Context(), http.MethodGet, "/apis/coordination.k8s.io/v1/namespaces/"+m.namespace+"/leases/"+leaseName, nil, &lease))
		return lease.Spec.RenewTime.After(now)
	})
	if lease.Spec.HolderIdentity == "" || lease.Spec.LeaseTransitions != 0 {
		m.t.Errorf("the lease changed hands: %+v", lease.Spec)
	}
}
