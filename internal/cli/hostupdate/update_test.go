package hostupdate

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
)

// installation is the first host a, whose configuration the hosts b and c lack. A host that is updated agrees
// a second later.
type installation struct {
	Update
	status               admin.Status
	statusErr, reloadErr error
	// onSend, unless nil, is the remote command. Without an error, the host agrees if it returns true.
	onSend   func(host string) (bool, error)
	agreesAt map[string]time.Time
	sent     []string
	output   strings.Builder
	cancel   context.CancelFunc
}

func newInstallation() *installation {
	in := &installation{agreesAt: map[string]time.Time{}}
	in.status = admin.Status{Config: &admin.ConfigStatus{Hash: "new"}, Peers: []admin.PeerStatus{
		{Name: "a", Self: true, State: admin.PeerAlive},
		{Name: "b", State: admin.PeerAlive, ConfigHash: "old"},
		{Name: "c", State: admin.PeerAlive, ConfigHash: "old"},
	}}
	in.Update = Update{
		Own:     &config.Host{Name: "a", Path: "host.yaml", Peers: []config.HostPeer{{Name: "b"}, {Name: "c"}}},
		Process: in, Remote: in.remote, Out: &in.output, Err: &in.output,
		Bundle: func(_ context.Context, host string, peers []config.HostPeer, _ admin.Status) ([]byte, []string, error) {
			return fmt.Appendf(nil, "%s of %s", host, namesOf(peers)), nil, nil
		},
	}
	return in
}

func (in *installation) Status(context.Context) (admin.Status, error) {
	for i, p := range in.status.Peers {
		if at, updated := in.agreesAt[p.Name]; updated && !time.Now().Before(at) {
			in.status.Peers[i].ConfigHash = "new"
		}
	}
	return in.status, in.statusErr
}

func (in *installation) Reload(context.Context, bool) ([]string, error) { return nil, in.reloadErr }

func (in *installation) remote(_ context.Context, host, command string, bundle []byte) (err error) {
	in.sent = append(in.sent, fmt.Sprintf("%s: %s < %s", host, strings.TrimPrefix(command, "kuberelay renew "), bundle))
	agrees := true
	if in.onSend != nil {
		agrees, err = in.onSend(host)
	}
	if agrees && err == nil {
		in.agreesAt[host] = time.Now().Add(time.Second)
	}
	return err
}

func TestUpdate(t *testing.T) {
	const toB, toC = "b: --with-config - < b of b, c", "c: --with-config - < c of b, c"
	type sent = []string
	for name, c := range map[string]struct {
		prepare func(*installation)
		sent    []string
		output  string // a pattern for the output, followed by the error
		took    time.Duration
	}{
		"all hosts are updated": {
			func(*installation) {}, sent{toB, toC}, "b: updated\n.*c: updated\nThis host agrees with b, c.\n<nil>", time.Second,
		},
		"a host that agrees is updated too, because tokens are not compared": {
			func(in *installation) { in.status.Peers[1].ConfigHash = "new" }, sent{toB, toC}, "<nil>", time.Second,
		},
		"a named host is updated once": {
			func(in *installation) { in.Names = []string{"C", "c"} }, sent{toC}, "agrees with c.\n<nil>", time.Second,
		},
		"a new CA takes two passes": {
			func(in *installation) {
				in.Names, in.NewAuthority, in.ConfigFlag = []string{"b"}, true, " --config=/k"
			},
			sent{"b: --new-authority --config=/k - < b of b, c", "b: --with-config --config=/k - < b of b, c"}, "<nil>", time.Second,
		},
		"a host that refuses the CA gets no configuration": {
			func(in *installation) {
				in.Names, in.NewAuthority = []string{"b"}, true
				in.onSend = func(string) (bool, error) { return false, errors.New("no") }
			},
			sent{"b: --new-authority - < b of b, c"}, "the update of b has failed", 0,
		},
		"it goes on after a failure": {
			func(in *installation) {
				in.onSend = func(host string) (bool, error) { return true, map[string]error{"b": errors.New("no route")}[host] }
			},
			sent{toB, toC}, "b: failed: no route\n.*c: updated\n.*the update of b has failed", time.Second,
		},
		"a host that still differs is a failure after 15 s": {
			func(in *installation) { in.onSend = func(host string) (bool, error) { return host == "b", nil } },
			sent{toB, toC}, "c: updated\nc has a different configuration", 15 * time.Second,
		},
		"a stopped host counts as updated": {
			func(in *installation) {
				in.status.Peers[2].State = admin.PeerLeft
				in.onSend = func(host string) (bool, error) { return host == "b", nil }
			},
			sent{toB, toC}, "warning: c has taken its files, .*agrees with b.\n<nil>", time.Second,
		},
		"nothing is sent while kuberelay is stopped": {
			func(in *installation) { in.statusErr = admin.ErrNotRunning }, nil, "no host was updated, because only a running", 0,
		},
		"nothing is sent if the reload fails": {
			func(in *installation) { in.reloadErr = errors.New("line 3") }, nil, "no host was updated, .*: line 3", 0,
		},
		"nothing is sent without a bundle": {
			func(in *installation) {
				in.Bundle = func(context.Context, string, []config.HostPeer, admin.Status) ([]byte, []string, error) {
					return nil, nil, errors.New("empty token")
				}
			},
			nil, "^cannot update b, c: empty token$", 0,
		},
		"a warning is shown once": {
			func(in *installation) {
				in.Bundle = func(context.Context, string, []config.HostPeer, admin.Status) ([]byte, []string, error) {
					return []byte("x"), []string{"w"}, nil
				}
			},
			sent{"b: --with-config - < x", "c: --with-config - < x"}, "^warning: w\n[^:]*: updated\n[^:]*: updated\n[^:]*$", time.Second,
		},
		"a mistyped name refuses all": {
			func(in *installation) { in.Names = []string{"b", "cc"} }, nil, `no host "cc" in host.yaml, which lists b, c`, 0,
		},
		"this host is no target": {
			func(in *installation) { in.Names = []string{"a"} }, nil, `"a" is this host`, 0,
		},
		"a removed host gets nothing, and is no peer of the others": {
			func(in *installation) {
				in.status.Peers[2].State = admin.PeerRemoved
				in.status.RemovedHosts = []admin.RemovedHost{{Name: "c"}}
			},
			sent{"b: --with-config - < b of b"}, "<nil>", time.Second,
		},
		"a removed host gets nothing by its name": {
			func(in *installation) {
				in.Names, in.status.RemovedHosts = []string{"c"}, []admin.RemovedHost{{Name: "c"}}
			},
			nil, `"c" was removed`, 0,
		},
		"a removed host with a nodeName gets nothing": {
			func(in *installation) {
				in.status.Peers = in.status.Peers[:2]
				in.status.RemovedHosts = []admin.RemovedHost{{Name: "node-c", URLs: []string{"https://c:8443"}}}
			},
			sent{"b: --with-config - < b of b"}, "<nil>", time.Second,
		},
		"a host that is removed meanwhile gets nothing": {
			func(in *installation) {
				in.onSend = func(string) (bool, error) {
					in.status.RemovedHosts = []admin.RemovedHost{{Name: "c"}}
					return true, nil
				}
			},
			sent{toB}, "c: failed: it has just been removed", time.Second,
		},
		"a live host that was never added gets nothing": {
			func(in *installation) {
				in.status.Peers = append(in.status.Peers, admin.PeerStatus{Name: "d;\x1b", Address: "10.0.0.4:7946", State: admin.PeerAlive})
			},
			sent{toB, toC}, `^'d;': skipped\n.*is not in host.yaml.*hosts add --replace 'd;' --address=10.0.0.4 `, time.Second,
		},
		"an absent host that was never added is only a warning": {
			func(in *installation) {
				in.status.Peers = append(in.status.Peers, admin.PeerStatus{Name: "d", State: admin.PeerDead})
			},
			sent{toB, toC}, "^d: skipped\nwarning: d is known from gossip.*<nil>", time.Second,
		},
		"a host with a nodeName is known by its URL": {
			func(in *installation) {
				in.status.Peers[2] = admin.PeerStatus{Name: "node-c", State: admin.PeerAlive, Services: map[string]string{"l": "https://c:8443"}}
			},
			sent{toB, toC}, "agrees with b, c.\n<nil>", time.Second,
		},
		"an interruption names the hosts that are left": {
			func(in *installation) {
				in.onSend = func(string) (bool, error) {
					in.cancel()
					return false, context.Canceled
				}
			},
			sent{toB}, "interrupted, so b, c may be out of date", 0,
		},
		"the only host": {
			func(in *installation) { in.Own.Peers, in.status.Peers = nil, nil }, nil, "^There is no other host to update.\n<nil>", 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				in := newInstallation()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				in.cancel = cancel
				c.prepare(in)
				began := time.Now()
				err := in.Run(ctx)
				got := fmt.Sprint(in.output.String(), err)
				if !slices.Equal(in.sent, c.sent) || !regexp.MustCompile("(?s)"+c.output).MatchString(got) || time.Since(began) != c.took {
					t.Errorf("sent %q in %v, and printed:\n%s\nwant %q in %v, and %s", in.sent, time.Since(began), got, c.sent, c.took, c.output)
				}
			})
		})
	}
}

func TestTheListedNameOfARemovedHost(t *testing.T) {
	own := &config.Host{Peers: []config.HostPeer{{Name: "fd00::2"}, {Name: "c"}}}
	for want, removed := range map[string]admin.RemovedHost{
		"fd00::2": {Name: "fd00--2"},
		"c":       {Name: "node-c", URLs: []string{"https://c:8443"}},
		"d":       {Name: "d"},
	} {
		if got := ListedName(own, removed); got != want {
			t.Errorf("%+v is %q, want %q", removed, got, want)
		}
	}
}
