package daemon

import (
	"errors"
	"io/fs"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// kubeconfigFiles checks kubeconfigs together with the certificates, keys and tokens that they
// name. It parses a kubeconfig only when one of these files has changed. Only one goroutine uses it.
type kubeconfigFiles map[source.Kubeconfig]usableKubeconfig

// usableKubeconfig is the state of the files when they could last be used.
type usableKubeconfig struct {
	paths []string
	seen  filestate.State
}

// check returns an error if one of the files cannot be used. With onlyUser, the files of the
// context's cluster do not count.
func (k kubeconfigFiles) check(ref source.Kubeconfig, onlyUser bool) error {
	if err := fileperm.ReadableSecret(ref.Path); err != nil {
		return err
	}
	last, known := k[ref]
	if current := filestate.Look(last.paths); known && last.seen.Unchanged(&current) {
		return nil
	}
	delete(k, ref)
	seen := filestate.Look([]string{ref.Path})
	named, err := filesNamedBy(ref, onlyUser)
	if errors.As(err, new(*fs.PathError)) || errors.As(err, new(*fileperm.Error)) {
		return err
	}
	if err == nil { // invalid content is no error here, because the log reports it
		seen.Add(filestate.Look(named))
		k[ref] = usableKubeconfig{append(named, ref.Path), seen}
	}
	return nil
}

func filesNamedBy(ref source.Kubeconfig, onlyUser bool) ([]string, error) {
	if onlyUser {
		user, err := ref.User()
		if err != nil {
			return nil, err
		}
		return user.Files, nil
	}
	connection, err := ref.Load()
	if err != nil {
		return nil, err
	}
	return source.Files(connection), nil
}
