// Command oldclient runs an informer of client-go 1.30, which knows neither
// watch-lists nor much else that is new, on the config maps of a namespace:
//
//	oldclient default
//
// It reads relay.kubeconfig in the working directory. For each line of its standard
// input, it prints how many lists and watches the informer has made, and how many
// objects it knows. test/lab/clients also compiles it with other versions of client-go.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: oldclient NAMESPACE")
		os.Exit(2)
	}
	config, err := clientcmd.BuildConfigFromFlags("", "relay.kubeconfig")
	if err != nil {
		fmt.Fprintln(os.Stderr, "oldclient:", err)
		os.Exit(1)
	}
	api := coreclient.NewForConfigOrDie(config).ConfigMaps(os.Args[1])
	var lists, watches atomic.Int64
	informer := cache.NewSharedInformer(&cache.ListWatch{
		ListFunc: func(o metav1.ListOptions) (runtime.Object, error) {
			lists.Add(1)
			return api.List(context.Background(), o)
		},
		WatchFunc: func(o metav1.ListOptions) (watch.Interface, error) {
			watches.Add(1)
			return api.Watch(context.Background(), o)
		},
	}, &corev1.ConfigMap{}, 0)
	stop := make(chan struct{})
	go informer.Run(stop)
	cache.WaitForCacheSync(stop, informer.HasSynced)
	fmt.Println("synced")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(lists.Load(), watches.Load(), len(informer.GetStore().List()))
	}
}
