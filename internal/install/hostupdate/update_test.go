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
	"github.com/kuberelay/kuberelay/internal/install/history"
)

// installation is the host a, whose configuration the hosts b and c lack. A host that is updated agrees
// a second later.
type installation struct {
	Update
	status               admin.Status
	statusErr, reloadErr error
	// onSend, unless nil, is the remote command. Without an error, the host agrees if it returns true.
	onSend   func(host string) (bool, error)
	agreesAt map[string]time.Time
	// onAsk, unless nil, replies to the question, and onResult changes the output of a successful remote command.
	onAsk                          func(host string) (Output, error)
	onResult                       func(*Output)
	own                            history.State
	recorded                       bool
	stateErr, recordErr, bundleErr error
	unlistErr                      error
	warnings, leftOut              []string
	sent                           []string
	output                         strings.Builder
	cancel                         context.CancelFunc
}

func newInstallation() *installation {
	in := &installation{agreesAt: map[string]time.Time{}, own: stateOf("a")}
	in.status = admin.Status{Config: &admin.ConfigStatus{Hash: "new"}, Peers: []admin.PeerStatus{
		{Name: "a", Self: true, State: admin.PeerAlive},
		{Name: "b", State: admin.PeerAlive, ConfigHash: "old"},
		{Name: "c", State: admin.PeerAlive, ConfigHash: "old"},
	}}
	in.Update = Update{
		Own:     &config.Host{Name: "a", Path: "host.yaml", Peers: []config.HostPeer{{Name: "b"}, {Name: "c"}}},
		Process: in, Files: in, Remote: in.remote, Out: &in.output, Err: &in.output,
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

func (in *installation) Reload(context.Context, bool) (admin.Reloaded, error) {
	return admin.Reloaded{}, in.reloadErr
}

func (in *installation) State(context.Context, admin.Status) (history.State, []string, error) {
	return in.own, nil, in.stateErr
}

func (in *installation) Record(context.Context, history.State, []history.State) ([]string, error) {
	in.recorded = true
	return nil, in.recordErr
}

func (in *installation) Bundle(_ context.Context, _ admin.Status, to Receiver) (Bundle, error) {
	return Bundle{fmt.Appendf(nil, "%s of %s", to.Name, namesOf(to.Peers)), in.warnings, in.leftOut}, in.bundleErr
}

func (in *installation) Unlist(context.Context, *config.Host, string) error { return in.unlistErr }

// stateOf returns the state of a host that has sent a version of its files for each letter.
func stateOf(versions string) (s history.State) {
	for _, version := range versions {
		s.Digest = string(version)
		s.History = s.Next()
	}
	return s
}

// replying returns an onAsk for hosts with the given versions.
func replying(versions map[string]string) func(string) (Output, error) {
	return func(host string) (Output, error) {
		return Output{Stdout: history.Reply{Host: host, State: stateOf(versions[host])}.Encode()}, nil
	}
}

// onlyC returns an onAsk with which the host c has a result, and the others have no history.
func onlyC(output Output, err error) func(string) (Output, error) {
	return func(host string) (Output, error) {
		if host == "c" {
			return output, err
		}
		return replying(nil)(host)
	}
}

func cKnowsRemovalOf(host string) func(string) (Output, error) {
	return onlyC(Output{Stdout: history.Reply{Host: "c", Removed: []admin.RemovedHost{{Name: host}}}.Encode()}, nil)
}

// keepsAtB makes the host b keep something, and exit with 1.
func (in *installation) keepsAtB(kept history.Kept) {
	in.onResult = func(o *Output) {
		if strings.HasPrefix(in.sent[len(in.sent)-1], "b:") {
			o.Stdout = kept.Encode()
		}
	}
	in.onSend = func(host string) (bool, error) { return true, map[string]error{"b": errors.New("exit status 1")}[host] }
}

func (in *installation) remote(_ context.Context, host string, c Command) (output Output, err error) {
	if string(c.Input) == history.Question {
		if in.onAsk == nil {
			return replying(nil)(host)
		}
		return in.onAsk(host)
	}
	if !in.recorded || !c.Secret {
		return output, errors.New("the bundle is not recorded, or not redacted")
	}
	in.sent = append(in.sent, fmt.Sprintf("%s: %s < %s", host, strings.TrimPrefix(c.Line, "kuberelay renew "), c.Input))
	output.Stderr = []byte(RenewedLine)
	if in.onResult != nil {
		in.onResult(&output)
	}
	agrees := true
	if in.onSend != nil {
		agrees, err = in.onSend(host)
	}
	if agrees && err == nil {
		in.agreesAt[host] = time.Now().Add(time.Second)
	}
	return output, err
}

func TestUpdate(t *testing.T) {
	const toB, toC = "b: --with-config - < b of a, b, c", "c: --with-config - < c of a, b, c"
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
			sent{"b: --new-authority --config=/k - < b of a, b, c", "b: --with-config --config=/k - < b of a, b, c"}, "<nil>", time.Second,
		},
		"a host that refuses the CA gets no configuration": {
			func(in *installation) {
				in.Names, in.NewAuthority = []string{"b"}, true
				in.onSend = func(string) (bool, error) { return false, errors.New("no") }
			},
			sent{"b: --new-authority - < b of a, b, c"}, "the update of b has failed", 0,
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
		"nobody is asked if this host's files are unusable": {
			func(in *installation) { in.stateErr = errors.New("empty token") }, nil, "^cannot update b, c: empty token$", 0,
		},
		"nothing is sent if the files change meanwhile": {
			func(in *installation) { in.recordErr = errors.New("changed") }, nil, "no host was updated: changed$", 0,
		},
		"nothing is sent without a bundle": {
			func(in *installation) { in.bundleErr = errors.New("empty token") }, nil, "\ncannot update b, c: empty token$", 0,
		},
		"a warning is shown once": {
			func(in *installation) { in.warnings = []string{"w"} },
			sent{toB, toC}, "^[^:]*warning: w\n[^:]*: updated\n[^:]*: updated\n[^:]*$", time.Second,
		},
		"one host with a later update stops all": {
			func(in *installation) { in.onAsk = replying(map[string]string{"b": "a", "c": "ab"}) },
			nil, "backup:\n  c: last update 2000-01-01 00:00 UTC\nFirst .*must not get the CA key.*one of them that you trust.*run here: kuberelay hosts update --force c\n", 0,
		},
		"a second CA key is reported": {
			func(in *installation) {
				in.onAsk = onlyC(Output{Stdout: history.Reply{Host: "c", HasKey: true}.Encode()}, nil)
			},
			sent{toB, toC}, "warning: c also has authority.key", time.Second,
		},
		"the key of a new CA is not moved": {
			func(in *installation) { in.NewAuthority, in.onAsk = true, replying(map[string]string{"c": "ab"}) },
			nil, "delete authority.key here, and run there: kuberelay renew --new-authority\n[^\n]*hosts update --new-authority\n", 0,
		},
		"force for one host asks no other": {
			func(in *installation) {
				in.Force, in.Names, in.onAsk = true, []string{"c"}, replying(map[string]string{"b": "ab", "c": "ab"})
			},
			sent{toC}, "^Asking c [^\n]*\nwarning: --force undoes the updates that c has.*<nil>", time.Second,
		},
		"a host that keeps something stops no other": {
			func(in *installation) {
				in.SSHFlags, in.ConfigFlag = " --sudo", " --config=/k"
				in.keepsAtB(history.Kept{Files: []string{"/k\x1b"}, Peers: []config.HostPeer{{Name: "d;", Address: "::4"}}, Clients: []string{"bob"}})
			},
			sent{"b: --with-config --config=/k - < b of a, b, c", "c: --with-config --config=/k - < c of a, b, c"},
			"b: partly updated\n.*c: updated\nThis host agrees with c.\nb has taken .*version of /k\n.*still serves: bob\n" +
				".*hosts add --replace 'd;' --address=::4 .*hosts update --force b --sudo --config=/k\n[^\n]*$", time.Second,
		},
		"a host that keeps something gets the configuration after the CA": {
			func(in *installation) {
				in.Names, in.NewAuthority = []string{"b"}, true
				in.keepsAtB(history.Kept{Files: []string{"f"}})
			},
			sent{"b: --new-authority - < b of a, b, c", toB}, "b: partly updated\nb has taken", 0,
		},
		"a file that is left out fails the command once": {
			func(in *installation) { in.leftOut = []string{"f is damaged"} }, sent{toB, toC}, "agrees with b, c.\nf is damaged$", time.Second,
		},
		"a host that another knows to be removed gets nothing": {
			func(in *installation) { in.Force, in.onAsk = true, cKnowsRemovalOf("b") },
			sent{"c: --with-config - < c of a, c"}, "b: skipped\n.*b gets no secrets, because c says .*hosts remove b\n.*--force b$", time.Second,
		},
		"a host that knows of its own removal gets nothing": {
			func(in *installation) { in.Names, in.onAsk = []string{"c"}, cKnowsRemovalOf("c") }, nil, "c gets no secrets, because c says", 0,
		},
		"a removal that this host knows to be undone does not count": {
			func(in *installation) { in.Restored, in.onAsk = []string{"c"}, cKnowsRemovalOf("c") }, sent{toB, toC}, "<nil>", time.Second,
		},
		"force for a named host overrules its removal": {
			func(in *installation) { in.Force, in.Names, in.onAsk = true, []string{"c"}, cKnowsRemovalOf("c") }, sent{toC}, "<nil>", time.Second,
		},
		"a removed host that stays listed is a warning": {
			func(in *installation) {
				in.unlistErr, in.status.RemovedHosts = errors.New("read-only"), []admin.RemovedHost{{Name: "c"}}
			},
			sent{"b: --with-config - < b of a, b"}, "^warning: c is removed, but .*read-only\n.*<nil>", time.Second,
		},
		"diverged histories need a choice": {
			func(in *installation) {
				in.own, in.onAsk = stateOf("ac"), replying(map[string]string{"b": "acd", "c": "ab"})
			},
			nil, "  b: [^;]*  c: [^\n]*; it also lacks .*diverged.*run there: kuberelay hosts update --force", 0,
		},
		"--force names what it undoes": {
			func(in *installation) { in.Force, in.onAsk = true, replying(map[string]string{"c": "ab"}) },
			sent{toB, toC}, "warning: --force undoes the updates that c has.*<nil>", time.Second,
		},
		"an unreachable host gets nothing": {
			func(in *installation) { in.onAsk = onlyC(Output{}, errors.New("no route")) },
			sent{toB}, "c: failed: no route\n.*b: updated.*the update of c has failed", time.Second,
		},
		"a login that runs nothing gets nothing": {
			func(in *installation) {
				in.onAsk = onlyC(Output{Stdout: []byte(strings.Repeat("Welcome\n", 100) + "Log in as admin.\n")}, nil)
			},
			sent{toB}, "has\n  Welcome\n  Log in as admin.\nc: failed: the login has not run", time.Second,
		},
		"another host than the listed one gets nothing": {
			func(in *installation) { in.onAsk = onlyC(Output{Stdout: history.Reply{Host: "d"}.Encode()}, nil) },
			sent{toB}, `c: failed: ssh leads to the host "d"`, time.Second,
		},
		"a host is not updated without its result": {
			func(in *installation) { in.onResult = func(o *Output) { *o = Output{} } },
			sent{toB, toC}, "the update of b, c has failed", 0,
		},
		"the result may be on standard output": {
			func(in *installation) { in.onResult = func(o *Output) { *o = Output{Stdout: []byte(UpToDateLine)} } },
			sent{toB, toC}, "<nil>", time.Second,
		},
		"an interruption of the questions changes nothing": {
			func(in *installation) {
				in.onAsk = func(string) (Output, error) {
					in.cancel()
					return Output{}, context.Canceled
				}
			},
			nil, "interrupted, so no host was updated", 0,
		},
		"a removed sender is no peer of the others": {
			func(in *installation) {
				in.Names, in.status.RemovedHosts = []string{"b"}, []admin.RemovedHost{{Name: "a"}}
			},
			sent{"b: --with-config - < b of b, c"}, "<nil>", time.Second,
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
			sent{"b: --with-config - < b of a, b"}, "^c .* host.yaml no longer lists it\n.*<nil>", time.Second,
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
			sent{"b: --with-config - < b of a, b"}, "<nil>", time.Second,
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
