package daemon_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
)

// A program embeds kuberelay: it builds a configuration, starts a daemon, and stops it. To use a
// configuration file instead, call [config.Load].
//
// As with kubectl proxy, the port is unauthenticated: every local user can use the cluster's credential.
func Example() {
	// This server simulates a cluster's API server.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "response to ", r.URL.Path)
	}))
	defer server.Close()

	connection := config.Connection{Load: func() (*rest.Config, error) { return &rest.Config{Host: server.URL}, nil }}
	d, err := daemon.New(&config.Configuration{
		Clusters:  []config.Cluster{config.DefaultCluster("prod", connection)},
		Listeners: []config.Listener{config.DefaultListener("local", "127.0.0.1:0", "prod")}, // port 0: any free one
	}, daemon.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { // also after Start has failed
		grace, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		fmt.Println("stopped with error:", d.Stop(grace))
	}()
	if err := d.Start(context.Background()); err != nil {
		fmt.Println(err)
		return
	}

	response, err := http.Get("http://" + d.Addr("local").String() + "/api/v1/pods")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	fmt.Println(response.Status, string(body))

	// Output:
	// 200 OK response to /api/v1/pods
	// stopped with error: <nil>
}
