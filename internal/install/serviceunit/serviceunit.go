// Package serviceunit finds what a configuration needs, but systemd/kuberelay.service does not allow.
package serviceunit

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
)

var (
	// unitFiles are where a package or an operator installs the unit.
	unitFiles = []string{
		"/usr/lib/systemd/system/kuberelay.service", "/lib/systemd/system/kuberelay.service",
		"/etc/systemd/system/kuberelay.service",
	}

	homes     = []string{"/home", "/root", "/run/user"} // hidden by ProtectHome=
	temporary = []string{"/tmp", "/var/tmp"}            // replaced by PrivateTmp=
	writable  = []string{"/var/lib/kuberelay", "/var/log/kuberelay", "/run/kuberelay", "/etc/kuberelay", "/dev"}
)

// Warnings returns a line for each restriction of the unit that a configuration runs into, if the unit is
// installed. They are not errors, because a drop-in or a socket unit may lift the restriction.
func Warnings(cfg *config.Configuration, file string) (warnings []string) {
	if !slices.ContainsFunc(unitFiles, exists) || isPersonal(cfg, file) {
		return nil
	}
	warn := func(values []string, restricted func(string) bool, format string) {
		values = slices.DeleteFunc(values, func(value string) bool { return !restricted(value) })
		if len(values) > 0 {
			warnings = append(warnings, fmt.Sprintf(format, strings.Join(values, ", ")))
		}
	}
	warn(readPaths(cfg), isHidden,
		"kuberelay.service cannot see %s, unless a drop-in changes ProtectHome= or PrivateTmp=: use a copy in /etc/kuberelay")
	warn(writtenPaths(cfg), isReadOnly,
		"kuberelay.service cannot write %s, unless a drop-in adds ReadWritePaths=: use /var/lib/kuberelay, /var/log/kuberelay or /run/kuberelay")
	warn(addresses(cfg), isPrivileged,
		"kuberelay.service cannot bind %s, unless a socket unit or a drop-in allows it: use a port above 1023")
	return warnings
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// isPersonal reports whether a configuration is evidently not meant for the unit, like one from init --dir=~/relay.
func isPersonal(cfg *config.Configuration, file string) bool {
	file, _ = filepath.Abs(file) // empty after an error
	return isHidden(file) && isHidden(cfg.Clusters[0].Kubeconfig.Path)
}

func readPaths(cfg *config.Configuration) []string {
	paths := slices.Sorted(maps.Keys(configdiff.ReadFiles(cfg)))
	for i := range cfg.Credentials {
		if plugin := cfg.Credentials[i].Exec; plugin != nil {
			paths = append(paths, plugin.Command)
		}
	}
	for i := range cfg.Listeners {
		paths = append(paths, cfg.Listeners[i].StaticDir)
	}
	return append(paths, cfg.HostFile)
}

func writtenPaths(cfg *config.Configuration) []string {
	paths := []string{cfg.Audit.File, cfg.StateFile, cfg.Recording.Directory, cfg.Admin.ControlSocket}
	for i := range cfg.Listeners {
		if socket, ok := strings.CutPrefix(cfg.Listeners[i].Address, "unix://"); ok {
			paths = append(paths, socket)
		}
	}
	return paths
}

func addresses(cfg *config.Configuration) []string {
	all := []string{cfg.Admin.Address, cfg.Admin.MetricsAddress, cfg.Gossip.BindAddress, cfg.Gossip.Relay.BindAddress}
	for i := range cfg.Listeners {
		all = append(all, cfg.Listeners[i].Address)
	}
	return all
}

func isHidden(path string) bool { return isBelow(path, homes) || isBelow(path, temporary) }

func isReadOnly(path string) bool { return filepath.IsAbs(path) && !isBelow(path, writable) }

// isBelow reports whether an absolute path, or the target of its symlinks, is in one of the directories.
func isBelow(path string, directories []string) bool {
	if !filepath.IsAbs(path) {
		return false
	}
	target, _ := filepath.EvalSymlinks(path) // empty if it does not exist yet
	return slices.ContainsFunc(directories, func(dir string) bool {
		return strings.HasPrefix(filepath.Clean(path)+"/", dir+"/") || strings.HasPrefix(target+"/", dir+"/")
	})
}

func isPrivileged(address string) bool {
	_, text, _ := net.SplitHostPort(address) // empty unless it is a TCP address
	port, err := strconv.Atoi(text)
	return err == nil && port > 0 && port < 1024
}
