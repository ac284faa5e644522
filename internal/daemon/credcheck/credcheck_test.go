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
			time.Sleep(interval)
			synctest.Wait()
			status := m.Describe(admin.CredentialStatus{Name: "broker"})
			if n := checks.Swap(0); n != step.checks || prod.IsRefused() != step.refused || staging.IsRefused() {
				t.Errorf("%s: %d checks, refused: %v", step.name, n, prod.IsRefused())
			}
			if (fmt.Sprint(m.Err()) == "cluster prod refuses the credential broker") != step.refused || status.Refused != step.refused {
				t.Errorf("%s: error %v, status %+v", step.name, m.Err(), status)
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
		time.Sleep(3 * interval)
		synctest.Wait()
		if m.ErrAt("prod") != nil || m.ErrAt("dev") == nil || silent.Load() != 1 {
			t.Errorf("prod: %v; dev: %v, after %d checks; want only dev refused, and one check under way", m.ErrAt("prod"), m.ErrAt("dev"), silent.Load())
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
		time.Sleep(2 * interval)
		synctest.Wait()
		if err := m.Err(); err != nil {
			t.Errorf("after the second check: %v", err)
		}
	})
}

func TestMissingRolesAreARefusalWithItsOwnAdvice(t *testing.T) {
	var m Monitor
	m.check(t.Context(), Options{
		Log: zap.NewNop(), Event: func(admin.Event) {},
		Check:      func(context.Context, Use) (bool, error) { return false, nil },
		LacksRoles: func(context.Context, Use) (bool, error) { return true, nil },
	}, Use{"broker", "prod"})
	if s := m.Describe(admin.CredentialStatus{Name: "broker"}); s.Error != "refused by cluster prod"+missingRoles || m.ErrAt("prod") == nil || m.ErrAt("staging") != nil {
		t.Errorf("%+v, %v", s, m.Err())
	}
}
