// Package daemonuser lets a command that root runs act as the user that the daemon runs as. Root
// can open files that the daemon cannot, and must not run the programs that the daemon's files name.
package daemonuser

import (
	"context"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/os/accounts"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// Tests replace the package's directory and the accounts.
var (
	packagedDirectory = "/etc/kuberelay"
	lookUpName        = briefly(accounts.UserNamed)
	lookUpID          = briefly(accounts.UserWithID)
)

// briefly keeps a directory service that hangs from delaying a command for long.
func briefly[T any](lookUp func(context.Context, string) (T, error)) func(string) (T, error) {
	return func(key string) (T, error) {
		ctx, cancel := context.WithTimeout(context.Background(), accounts.Wait)
		defer cancel()
		return lookUp(ctx, key)
	}
}

// User is the account that a daemon runs as, or that a file is read as.
type User struct {
	Name, Home string
	UID, GID   int
	Groups     []int
}

// Of returns the user that the daemon of a configuration file runs as. It returns nil if that is root, or
// if this process does not run as root and so cannot switch users.
func Of(file string) *User {
	if os.Geteuid() != 0 {
		return nil
	}
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
		return nil // a pipe can be read only once
	}
	file, _ = filepath.Abs(file) // without a working directory, nothing is found
	written, secrets := filesOf(file)
	if ranAsRoot(slices.DeleteFunc(slices.Clone(written), isEmptyState)) {
		return nil
	}
	for _, path := range slices.Clone(written) {
		written = append(written, filepath.Dir(path))
	}
	// Require that the user also owns a secret. If the mere owner of a directory counted as the daemon's user,
	// error messages would advise giving that user the secrets.
	for _, path := range written {
		if u := OwnerOf(path); u != nil && slices.ContainsFunc(secrets, u.owns) {
			return u
		}
	}
	account, err := lookUpName(fileperm.ServiceUser)
	if err != nil {
		return nil
	}
	u := userOf(account)
	dir := filepath.Dir(file)
	if dir == packagedDirectory || u.owns(dir) || slices.ContainsFunc(slices.Concat(written, secrets), u.owns) {
		return u
	}
	return nil
}

// filesOf returns the files that the daemon of a configuration creates, and its main secrets. It parses
// only these fields, so that it also works for an invalid configuration.
func filesOf(file string) (written, secrets []string) {
	var c struct {
		HostFile  string `yaml:"hostFile"`
		StateFile string `yaml:"stateFile"`
		Audit     struct{ File string }
		Admin     struct {
			ControlSocket string `yaml:"controlSocket"`
		}
		Clusters    []struct{ Kubeconfig struct{ Path string } }
		Credentials []struct {
			TokenFile string `yaml:"tokenFile"`
		}
		Listeners []struct {
			TLS struct {
				KeyFile string `yaml:"keyFile"`
			}
		}
		Gossip struct {
			SecretKeyFiles []string `yaml:"secretKeyFiles"`
		}
	}
	data, _ := strictyaml.ReadFile(file) // the command reports what is wrong
	_ = strictyaml.Unmarshal(data, &c)
	if host, err := config.ReadHost(c.HostFile, file); c.HostFile != "" && err == nil {
		_ = strictyaml.Unmarshal(host.Expand(textfile.Clean(data)), &c)
	}
	secrets = c.Gossip.SecretKeyFiles
	for _, cluster := range c.Clusters {
		secrets = append(secrets, cluster.Kubeconfig.Path)
	}
	for _, credential := range c.Credentials {
		secrets = append(secrets, credential.TokenFile)
	}
	for _, listener := range c.Listeners {
		secrets = append(secrets, listener.TLS.KeyFile)
	}
	written = []string{c.Admin.ControlSocket, c.StateFile, c.Audit.File}
	return slices.DeleteFunc(written, func(path string) bool { return !filepath.IsAbs(path) }), secrets
}

// ranAsRoot reports whether root owns the first existing file in written, and that file's directory.
func ranAsRoot(written []string) bool {
	root := &User{}
	for _, path := range written {
		if _, err := os.Stat(path); err == nil {
			return root.owns(path) && root.owns(filepath.Dir(path))
		}
	}
	return false
}

func (u *User) owns(path string) bool {
	uid, _, ok := fileperm.Owner(path)
	return ok && uid == u.UID
}

// OwnerOf returns the owner of a file; nil if that is root, or if there is no such file.
func OwnerOf(path string) *User {
	uid, gid, ok := fileperm.Owner(path)
	if !ok || uid == 0 {
		return nil
	}
	if account, err := lookUpID(strconv.Itoa(uid)); err == nil {
		return userOf(account)
	}
	if gid == 0 { // only the owner was changed, and root's group has permissions that the daemon lacks
		gid = uid
	}
	return &User{Name: strconv.Itoa(uid), Home: "/", UID: uid, GID: gid}
}

func userOf(account *user.User) *User {
	u := &User{Name: account.Username, Home: account.HomeDir}
	u.UID, _ = strconv.Atoi(account.Uid)
	u.GID, _ = strconv.Atoi(account.Gid)
	gids, err := briefly(accounts.GroupIDs)(account.Username)
	if err != nil {
		gids, _ = accounts.LocalGroupIDs(account) // on an error, the user only has fewer permissions
	}
	for _, gid := range gids {
		u.Groups = append(u.Groups, int(gid))
	}
	return u
}

// isEmptyState reports whether a file looks like the empty state file that kuberelay init writes. That
// file's owner does not show who runs the daemon.
func isEmptyState(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() == int64(len(decision.EmptyState))
}
