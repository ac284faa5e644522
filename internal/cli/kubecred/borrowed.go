package kubecred

import (
	"os"
	"strconv"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// Borrowed says why a kubeconfig is not known to be the operator's own. It returns nil if only root, this
// process's user and the one who ran sudo can change it. Call it before anything reads the kubeconfig.
func Borrowed(kubeconfig clientcmd.ClientConfig) error {
	if access := kubeconfig.ConfigAccess(); access != nil && access.IsExplicitFile() {
		return borrowed(access.GetExplicitFile())
	}
	k, err := kubeconfig.RawConfig()
	for _, user := range k.AuthInfos {
		if err == nil && user.LocationOfOrigin != "" {
			err = borrowed(user.LocationOfOrigin)
		}
	}
	return err
}

func borrowed(path string) error {
	operator, _ := strconv.Atoi(os.Getenv("SUDO_UID")) // root, without sudo
	return fileperm.ControlledBy(path, operator)
}
