package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// Check is [Load], and also finds what would keep kuberelay serve from starting on this host as
// this user: a state file that cannot be read, an audit log or a socket that cannot be created,
// an address that the host does not have; and a kubeconfig that leads back to kuberelay. It creates
// nothing, and accepts addresses that are in use, as they are while kuberelay runs.
func Check(path string) (*Configuration, error) {
	return loadWith(path, (*Configuration).checkStart)
}

// startTimeout bounds the lookup of all addresses.
const startTimeout = 5 * time.Second

func (c *Configuration) checkStart(p *problems) {
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	check := func(field, value string, check func() error) {
		if value != "" && !p.has(field) {
			p.add(field, check())
		}
	}
	check("stateFile", c.StateFile, func() error {
		_, err := decision.ReadState(c.StateFile)
		return err
	})
	if c.Audit.Level != audit.LevelNone && c.Audit.File != audit.StandardOutput {
		check("audit.file", c.Audit.File, func() error { return appendable(c.Audit.File) })
	}
	check("recording.directory", c.Recording.Directory, func() error { return writableDirectory(c.Recording.Directory) })
	check("admin.controlSocket", c.Admin.ControlSocket, func() error { return bindable(c.Admin.ControlSocket) })
	check("admin.address", c.Admin.Address, func() error {
		_, err := listen.Probe(ctx, c.Admin.Address)
		return err
	})
	check("admin.metricsAddress", c.Admin.MetricsAddress, func() error {
		_, err := listen.Probe(ctx, c.Admin.MetricsAddress)
		return err
	})
	// A reload does not resolve gossip's addresses: it must not depend on a name server.
	if !slices.ContainsFunc(*p, func(known *strictyaml.Problem) bool { return strings.HasPrefix(known.Path, "gossip") }) {
		p.addFields("gossip", c.Gossip.Check(ctx))
	}
	c.checkRelayStart(ctx, p)
	c.checkCollisions(p)
	for i := range c.Clusters {
		p.add(fmt.Sprintf("clusters[%d].kubeconfig", i), c.Clusters[i].checkLoop(ctx, c.Listeners))
	}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		field := fmt.Sprintf("listeners[%d]", i)
		// Validation may have refused the address already, under the name of another field.
		refused := slices.ContainsFunc(*p, func(known *strictyaml.Problem) bool {
			return known.Path == field+".tls" || strings.HasPrefix(known.Path, field+".identify")
		})
		if !refused {
			check(field+".address", l.Address, func() error { return l.checkStart(ctx) })
		}
	}
}

// has reports whether a field has a problem already.
func (p *problems) has(field string) bool {
	for _, problem := range *p {
		if problem.Path == field {
			return true
		}
	}
	return false
}

func (l *Listener) checkStart(ctx context.Context) error {
	path, isSocket := unixSocket(l.Address)
	switch {
	case strings.HasPrefix(l.Address, inheritedPrefix), isSocket && strings.HasPrefix(path, "@"):
		return nil
	case isSocket:
		return bindable(path)
	}
	bound, err := listen.Probe(ctx, l.Address)
	if err != nil {
		return err
	}
	return l.CheckBound(bound)
}

func appendable(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return creatable(path)
	case err != nil:
		return fileperm.Denied(path, err)
	}
	return f.Close()
}

// writableDirectory checks a directory that kuberelay creates if it is missing.
func writableDirectory(dir string) error {
	switch info, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return creatable(dir)
	case err == nil && !info.IsDir():
		return fmt.Errorf("%s is not a directory: remove it, or choose another path", dir)
	}
	return creatable(filepath.Join(dir, "index"))
}

func bindable(path string) error {
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() != fs.ModeSocket {
		return fmt.Errorf("%s is not a socket: remove it, or choose another path", path)
	}
	return creatable(path)
}

// The packaged units have systemd create their directories just before the first start.
var (
	packagedUnit    = "/usr/lib/systemd/system/kuberelay.service"
	unitDirectories = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^/(run|var/log)/kuberelay(/[^/]+)?$`)
	})
)

func creatable(path string) error {
	err := fileperm.Creatable(path)
	if errors.Is(err, fs.ErrNotExist) && unitDirectories().MatchString(filepath.Dir(path)) {
		if _, err := os.Stat(packagedUnit); err == nil {
			return nil
		}
	}
	return err
}
