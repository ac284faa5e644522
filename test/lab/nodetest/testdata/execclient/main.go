// Command execclient is a client-go program that prints the output of an exec or attach. It has no fallback to another
// protocol. It is built in the product's module, which has client-go.
package main

import (
	"context"
	"flag"
	"log"
	"net/http"
	"net/url"
	"os"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
)

func main() {
	var config rest.Config
	flag.StringVar(&config.Host, "server", "", "the server's URL")
	flag.StringVar(&config.CAFile, "certificate-authority", "", "the server's CA")
	flag.StringVar(&config.BearerToken, "token", "", "a bearer token")
	spdy := flag.Bool("spdy", false, "use SPDY in place of WebSocket")
	flag.Parse()
	if err := stream(&config, *spdy, flag.Arg(0)); err != nil {
		log.Fatal(err)
	}
}

// stream runs the session at a path, which includes its query.
func stream(config *rest.Config, spdy bool, path string) error {
	target, err := url.Parse(config.Host + path)
	if err != nil {
		return err
	}
	var executor remotecommand.Executor
	if spdy {
		executor, err = remotecommand.NewSPDYExecutor(config, http.MethodPost, target)
	} else {
		executor, err = remotecommand.NewWebSocketExecutor(config, http.MethodGet, target.String())
	}
	if err != nil {
		return err
	}
	return executor.StreamWithContext(context.Background(), remotecommand.StreamOptions{Stdout: os.Stdout, Stderr: os.Stderr})
}
