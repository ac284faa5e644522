package kubecred

import (
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

const (
	// AutostartExtension marks the contexts, clusters and users that kuberelay autostart has added. Its field
	// context names the original context.
	AutostartExtension = "kuberelay/autostart"
	// AutostartPlaceholder is the token of those users. It is no secret: the proxy recognizes its owner by user ID.
	AutostartPlaceholder = "kuberelay-autostart-placeholder"
)

// CheckNotAutostart returns an error if a context of k leads to a proxy of kuberelay autostart. Its address and
// token work only for one user of one machine, so they must not be stored as a cluster's.
func CheckNotAutostart(k *api.Config, name string) error {
	context := k.Contexts[name]
	advice := "choose the cluster's own context with --context"
	if original := autostartOriginal(k.Clusters[context.Cluster]); original != "" {
		advice += "=" + message.ShellWord(message.OneLine(original))
	} else if user := k.AuthInfos[context.AuthInfo]; user == nil || user.Token != AutostartPlaceholder {
		return nil
	}
	return fmt.Errorf("the context %.100q leads to a local proxy of kuberelay autostart: %s", name, advice)
}

// autostartOriginal returns the context that a cluster's proxy uses; "" if the cluster is not such a proxy.
func autostartOriginal(cluster *api.Cluster) string {
	if cluster == nil {
		return ""
	}
	var mark struct{ Context string }
	if u, ok := cluster.Extensions[AutostartExtension].(*runtime.Unknown); !ok || json.Unmarshal(u.Raw, &mark) != nil {
		return ""
	}
	return mark.Context
}
