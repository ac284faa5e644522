package auth_test

import (
	"context"
	"fmt"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
)

// A program obtains the server's URL and the Authorization header for a request.
func Example() {
	kubeconfig, err := auth.OpenKubeconfig(auth.KubeconfigOptions{
		Name: "prod",
		Load: func() (*rest.Config, error) { // usually from client-go's clientcmd
			return &rest.Config{Host: "https://prod.example:6443", BearerToken: "example"}, nil
		},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer kubeconfig.Close()

	lease, err := kubeconfig.Lease(context.Background())
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(kubeconfig.Endpoint().URL)
	fmt.Println(lease.Authorization().Reveal()) // without Reveal, the value is redacted

	// Output:
	// https://prod.example:6443
	// Bearer example
}
