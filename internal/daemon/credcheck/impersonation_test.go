package credcheck

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
)

func hang(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func returns(err error) Try { return func(context.Context, string) error { return err } }

func TestWhatEndsTheWaitForTheFirstResult(t *testing.T) {
	for name, c := range map[string]struct {
		try   Try
		ready []bool // what each look at the servers shows; the last one stays
		want  error  // nil if the wait ends
		took  time.Duration
	}{
		"a result":                        {returns(nil), []bool{false}, nil, 0},
		"a cluster that does not say":     {returns(whoami.ErrUnknown), []bool{false}, nil, 0},
		"an error at a ready server":      {returns(io.EOF), []bool{true}, nil, 0},
		"two seconds at a ready server":   {hang, []bool{true}, nil, firstWait},
		"not a 5xx in an outage":          {returns(whoami.ErrServerError), []bool{false}, whoami.ErrServerError, 0},
		"not an error in an outage":       {returns(io.EOF), []bool{false}, io.EOF, 0},
		"not two seconds in an outage":    {hang, []bool{false}, context.DeadlineExceeded, firstWait},
		"not a server that fails by then": {hang, []bool{true, false}, context.DeadlineExceeded, firstWait},
		"two seconds after an outage":     {hang, []bool{false, true}, nil, 2 * firstWait},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				i := new(Monitor).impersonationOf(Use{})
				looks := 0
				ready := func() bool {
					looks++
					return c.ready[min(looks, len(c.ready))-1]
				}
				began := time.Now()
				err := i.await(t.Context(), c.try, ready)
				if took := time.Since(began); !errors.Is(err, c.want) || i.waitOver.Load() != (c.want == nil) || took != c.took {
					t.Errorf("%v after %v, and the wait is over: %v", err, took, i.waitOver.Load())
				}
			})
		})
	}
}

func TestOnlyRequestsThatImpersonateAreRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("token"), 0o600); err != nil {
		t.Fatal(err)
	}
	credential, err := auth.OpenCredential(auth.CredentialOptions{Config: auth.CredentialConfig{Name: "broker", TokenFile: file}})
	if err != nil {
		t.Fatal(err)
	}
	defer credential.Close()
	alice, err := header.NewAs(header.User{User: "alice"})
	if err != nil {
		t.Fatal(err)
	}
	w := new(Monitor).Watch(Use{"broker", "prod"}, credential)
	for _, c := range []struct {
		result error
		as     *header.As
		want   error
	}{{nil, alice, nil}, {whoami.ErrIgnored, alice, whoami.ErrIgnored}, {whoami.ErrIgnored, nil, nil}} {
		w.impersonation.record("a", c.result)
		err := w.CheckImpersonation(t.Context(), nil, "b", c.as)
		if !errors.Is(err, c.want) || w.ImpersonationIgnored(c.as) != (c.want != nil) {
			t.Errorf("after %v, a request as %v gets %v", c.result, c.as, err)
		}
	}
}

func TestAClientThatLeavesDoesNotEndTheWait(t *testing.T) {
	i := new(Monitor).impersonationOf(Use{})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := i.await(ctx, hang, func() bool { return true }); !errors.Is(err, context.Canceled) || i.waitOver.Load() {
		t.Errorf("%v, and the wait is over: %v", err, i.waitOver.Load())
	}
}

func TestWaitingRequestsShareOneAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := new(Monitor).impersonationOf(Use{})
		var attempts atomic.Int32
		try := func(context.Context, string) error {
			attempts.Add(1)
			time.Sleep(time.Second)
			return whoami.ErrIgnored
		}
		var requests sync.WaitGroup
		for range 100 {
			requests.Go(func() {
				if err := i.await(t.Context(), try, func() bool { return true }); err != nil || i.ignored.Load() == nil {
					t.Errorf("a request went on without the result: %v", err)
				}
			})
		}
		requests.Wait()
		if n := attempts.Load(); n != 1 {
			t.Errorf("%d attempts", n)
		}
	})
}

func TestARequestsAttemptDoesNotLiftARefusal(t *testing.T) {
	i := new(Monitor).impersonationOf(Use{})
	asItsOwnUser := func(context.Context, string) error {
		i.record("", whoami.ErrIgnored) // the attempt in the background ends first
		return nil
	}
	if err := i.await(t.Context(), asItsOwnUser, func() bool { return true }); err != nil || i.ignored.Load() == nil {
		t.Errorf("%v, and the refusal is %v", err, i.ignored.Load())
	}
}
