package cluster

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// If the address is verified again later, a connection that stayed open would carry writes to the other cluster.
func TestAWritesCheckClosesTheConnectionsToAnotherCluster(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		ca := fakeapi.NewCA(t)
		all := []*fakeapi.Server{
			fakeapi.New(t, fakeapi.Options{CA: ca, HTTP1Only: true}), fakeapi.New(t, fakeapi.Options{CA: ca}),
		}
		all[0].Handle("GET /open", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}))
		c := run(t, all, rareProbes)
		for _, s := range all {
			c.awaitState(s.Addr, "READY")
		}
		c.group.Rest(true) // a probe would close the connections too

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		m := c.member(all[0].Addr)
		resp, err := m.upstream.Own().Do(ctx, &httpclient.Request{Method: http.MethodGet, Target: "/open", Host: m.url.Host})
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()

		all[0].Handle(kubeSystem, namespaceWith("other"))
		if _, err := c.checkForWrite(m); !errors.Is(err, verify.ErrOtherUID) {
			t.Fatalf("the check ends with %v, want %v", err, verify.ErrOtherUID)
		}
		if _, err := io.ReadAll(resp.Body); err == nil || ctx.Err() != nil {
			t.Errorf("the open response ends with %v, want its connection closed", err)
		}
	})
}
