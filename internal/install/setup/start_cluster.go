package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// startsPath returns the path of the record of each [StartCluster], which an operator may edit.
func startsPath(dir string) string { return filepath.Join(dir, configdir.StartsFile) }

func readStarts(dir string) (map[string]string, error) {
	path := startsPath(dir)
	var starts map[string]string
	text, err := textfile.Read(path)
	if err == nil {
		err = json.Unmarshal(text, &starts)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read from %s in which cluster each kubeconfig starts: %w: restore the file from another host, or delete it",
			path, err)
	}
	if starts == nil {
		starts = make(map[string]string)
	}
	return starts, nil
}

// StartCluster returns the cluster in which a client's last kubeconfig started; "" if that is not on record. dir is the
// directory of the configuration file.
func StartCluster(dir, client string) (string, error) {
	starts, err := readStarts(dir)
	return starts[client], err
}

// DescribeStartEdit says which edit of the record sets a client's [StartCluster], and leaves the file valid.
func DescribeStartEdit(dir, client, cluster string) string {
	starts, _ := readStarts(dir) // an unreadable file has its own advice
	entry := fmt.Sprintf("%q: %q", client, cluster)
	if last, ok := starts[client]; ok {
		return fmt.Sprintf("change %q: %q to %s in %s", client, last, entry, startsPath(dir))
	}
	if len(starts) > 0 {
		return fmt.Sprintf("add the line %s, (with the comma) after the opening brace of %s", entry, startsPath(dir))
	}
	return fmt.Sprintf("write {%s} to %s", entry, startsPath(dir))
}

// RecordStart records a client's [StartCluster] beside the configuration in file. It returns a warning if it cannot.
func RecordStart(ctx context.Context, file, client, cluster string) (warnings []string) {
	dir, err := configdir.Open(ctx, file)
	if err != nil {
		return startNotUpdated(client, err)
	}
	defer dir.Unlock()
	return (&configEdit{Dir: dir}).recordStart(client, cluster)
}

func startNotUpdated(client string, err error) (warnings []string) {
	return []string{fmt.Sprintf("the starting cluster of %s is not updated: %v", client, err)}
}

// recordStart records a client's [StartCluster], or forgets it if cluster is "". A record stays while the original of
// the edited file, or another instance, has a client of that name.
func (e *configEdit) recordStart(client, cluster string) (warnings []string) {
	starts, err := readStarts(e.Path)
	if err == nil && starts[client] != cluster {
		if user := e.Siblings.Find(func(s configdir.Sibling) bool { return s.MayHaveClient(client) }); user != nil && starts[client] != "" {
			if cluster == "" {
				return nil
			}
			return []string{fmt.Sprintf("%s still says that the kubeconfig of %s starts in %q, because %s has that client too: "+
				"correct it before you issue another kubeconfig", startsPath(e.Path), client, starts[client], user.Path)}
		}
		starts[client] = cluster
		if cluster == "" {
			delete(starts, client)
		}
		text, _ := json.MarshalIndent(starts, "", "  ") // strings always marshal
		err = filechange.Save(nil, startsPath(e.Path), false, append(text, '\n'))
	}
	if err != nil {
		return startNotUpdated(client, err)
	}
	return nil
}

// dropUnsentStarts deletes this host's record if the sender has none, and would have sent one.
func (r *renewal) dropUnsentStarts(b *hostbundle.Bundle) {
	path := filepath.Join(r.dir, configdir.StartsFile)
	if b.Sender == nil || r.bundled[path] || !filestate.Exists(path) {
		return
	}
	if starts, _ := readStarts(r.dir); len(starts) > 0 && !r.mayDelete(path) {
		return
	}
	if err := os.Remove(path); err != nil {
		r.warn("the sender has no %s, and this host cannot delete its own: %v", configdir.StartsFile, err)
		return
	}
	r.Changes = append(r.Changes, path+" is deleted")
}
