package credcheck

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestOnlyACheckDecidesThatACredentialIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, []byte("token"), 0o600); err != nil {
			t.Fatal(err)
		}
		credential, err := auth.OpenCredential(auth.CredentialOptions{Config: auth.CredentialConfig{Name: "broker", TokenFile: file}})
		if err != nil {
			t.Fatal(err)
		}
		defer credential.Close()
		var m Monitor
		var answer atomic.Value
		var checks, events atomic.Int32
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go m.Run(ctx, Options{Log: zap.NewNop(), Event: func(admin.Event) { events.Add(1) }, Check: func(context.Context, Use) (bool, error) {
			if checks.Add(1); answer.Load() == "none" {
				return false, errors.New("no API server answers")
			}
			return answer.Load() == "refused", nil
		}})
		prod, staging := m.Watch(Use{"broker", "prod"}, credential), m.Watch(Use{"broker", "staging"}, credential)
		for _, step := range []struct {
			name, answer    string
			requestsRefused int
			checks          int32
			refused         bool
		}{
			{"no request is refused", "refused", 0, 0, false},
			{"only a client's requests are refused", "accepted", 5, 1, false},
			{"the check is refused too", "refused", 5, 1, true},
			{"the cluster does not answer", "none", 0, 1, true},
			{"the cluster accepts the credential again", "accepted", 0, 1, false},
		} {
			answer.Store(step.answer)
			for range step.requestsRefused {
				lease, _ := prod.Lease(ctx)
				_, _ = prod.Refused(ctx, lease)
			}
			synctest.Sleep(interval)
			status := m.Describe(admin.CredentialStatus{Name: "broker"})
			if n := checks.Swap(0); n != step.checks || prod.IsRefused(false) != step.refused || staging.IsRefused(false) {
				t.Errorf("%s: %d checks, refused: %v", step.name, n, prod.IsRefused(false))
			}
			if (fmt.Sprint(m.Err(prod.use, true)) == "cluster prod refuses the credential broker") != step.refused || status.Refused != step.refused {
				t.Errorf("%s: error %v, status %+v", step.name, m.Err(prod.use, true), status)
			}
		}
		if events.Load() != 2 {
			t.Errorf("%d events, want 2", events.Load())
		}
	})
}

func TestASilentClusterDelaysNoCheckOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		dev, prod := Use{"broker", "dev"}, Use{"broker", "prod"}
		m.set(dev, true)
		m.set(prod, true)
		var silent atomic.Int32
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go m.Run(ctx, Options{Log: zap.NewNop(), Event: func(admin.Event) {}, Check: func(ctx context.Context, use Use) (bool, error) {
			if use == dev {
				silent.Add(1)
				<-ctx.Done()
			}
			return false, ctx.Err()
		}})
		synctest.Sleep(3 * interval)
		if m.Err(prod, true) != nil || m.Err(dev, true) == nil || silent.Load() != 1 {
			t.Errorf("prod: %v; dev: %v, after %d checks; want only dev refused, and one check under way", m.Err(prod, true), m.Err(dev, true), silent.Load())
		}
	})
}

func TestACheckThatPanicsIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plant.At(t, "check of a refused credential")
		var m Monitor
		m.set(Use{"broker", "prod"}, true)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go m.Run(ctx, Options{Log: zap.NewNop(), Event: func(admin.Event) {}, Check: func(context.Context, Use) (bool, error) { return false, nil }})
		synctest.Sleep(2 * interval)
		if err := m.Err(Use{"broker", "prod"}, true); err != nil {
			t.Errorf("after the second check: %v", err)
		}
	})
}

func TestMissingRolesAreARefusalWithItsOwnAdvice(t *testing.T) {
	var m Monitor
	prod := Use{"broker", "prod"}
	m.check(t.Context(), Options{
		Log: zap.NewNop(), Event: func(admin.Event) {},
		Check:      func(context.Context, Use) (bool, error) { return false, nil },
		LacksRoles: func(context.Context, Use) (bool, error) { return true, nil },
	}, prod)
	if s := m.Describe(admin.CredentialStatus{Name: "broker"}); s.Cause != string(cause.MissingRoles) || m.Err(prod, true) == nil || m.Err(prod, false) != nil || m.Err(Use{"broker", "staging"}, true) != nil {
		t.Errorf("%+v, %v", s, m.Err(prod, true))
	}
}

func TestARefusalHasOtherCredentialsCheckedUntilOneIsAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		var accepted atomic.Int32
		m.Watch(Use{"0", "prod"}, nil).MarkSuspect()
		go m.Run(t.Context(), Options{
			Log: zap.NewNop(), Event: func(admin.Event) {},
			Next: func(string) string { return fmt.Sprint(len(m.all())) },
			Check: func(_ context.Context, use Use) (bool, error) {
				if use.Credential < "2" {
					return true, nil
				}
				accepted.Add(1)
				return false, nil
			},
		})
		time.Sleep(time.Minute)
		if len(m.all()) != 2 || accepted.Load() != 1 {
			t.Errorf("%v are refused, after %d checks of accepted credentials; want two, and one check", m.all(), accepted.Load())
		}
	})
}
