package health_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"time"

	"github.com/kuberelay/kuberelay/health"
)

// A group probes a server until its first state change.
func Example() {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "ok")
	}))
	defer server.Close()

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	prober := health.NewHTTPProber(health.HTTPProberOptions{})
	group := health.NewGroup(health.DefaultConfig(), prober, health.Options{
		OnTransition: func(t health.Transition) {
			fmt.Printf("%s: %s -> %s (%s)\n", t.ID, t.From, t.To, t.Reason)
			cancel()
		},
	})
	address := &url.URL{Scheme: "http", Host: server.Listener.Addr().String()}
	group.Set([]health.Target{{ID: "a", URL: address, Initial: health.Down}})
	if err := group.Run(ctx); err != nil {
		fmt.Println(err)
	}

	// Output:
	// a: DOWN -> READY (/readyz passes)
}
