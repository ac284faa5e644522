package kubecred

import (
	"errors"
	"os"
	"strconv"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// Borrowed says why a kubeconfig is not known to be the operator's own. It returns nil if only root, this
// process's user and the one who ran sudo can change it. Call it before anything reads the kubeconfig.
// It checks only a file that was named explicitly. An inherited pipe counts as borrowed only for root.
func Borrowed(kubeconfig clientcmd.ClientConfig) error {
	path := kubeconfig.ConfigAccess().GetExplicitFile()
	if path == "" {
		return nil
	}
	err := borrowed(path)
	if os.Geteuid() != 0 && errors.Is(err, fileperm.ErrInherited) {
		return nil
	}
	return err
}

func borrowed(path string) error {
	operator, _ := strconv.Atoi(os.Getenv("SUDO_UID")) // root, without sudo
	return fileperm.ControlledBy(path, operator)
}
