package autostart

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// systemctlTimeout is longer than systemd's 90 s timeout for starting a unit.
const systemctlTimeout = 2 * time.Minute

// User is a user's service manager.
type User struct {
	// Units is the directory of the user's unit files.
	Units string
	// Program is the absolute path of kuberelay.
	Program string
	// Systemctl runs systemctl --user, and returns its output.
	Systemctl func(ctx context.Context, args ...string) (string, error)
}

// Current returns the service manager of the process's user.
func Current() (User, error) {
	config, err := os.UserConfigDir()
	if err != nil {
		return User{}, err
	}
	program, err := os.Executable()
	if err != nil {
		return User{}, err
	}
	// A link in PATH outlasts an upgrade; its target, as with Nix or Homebrew, does not.
	if link, err := exec.LookPath("kuberelay"); err == nil && filestate.SameFile(link, program) {
		program = link
	}
	return User{Units: filepath.Join(config, "systemd", "user"), Program: program, Systemctl: systemctl}, nil
}

func systemctl(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, systemctlTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "systemctl", append([]string{"--user"}, args...)...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		err = errors.New(strings.Join(strings.Fields(string(exit.Stderr)), " "))
	}
	if err != nil {
		return "", fmt.Errorf("systemctl --user %s: %w", args[0], err)
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}

// run runs commands of systemctl until one fails.
func (u User) run(ctx context.Context, commands ...[]string) error {
	for _, args := range commands {
		if _, err := u.Systemctl(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

// Reachable returns an error with advice if the user has no service manager.
func (u User) Reachable(ctx context.Context) error {
	if _, err := u.Systemctl(ctx, "show", "--property=Version"); err != nil {
		return fmt.Errorf("no systemd user manager responds (%w). If this machine has systemd, log in as the user, not through su or sudo; otherwise use kuberelay run, which starts a shell in which kubectl is just as fast", err)
	}
	return nil
}

// checkLoaded returns an error unless systemd has read p's socket unit from our file. It would
// otherwise fall back to the packages' template, with another port and context.
func (u User) checkLoaded(ctx context.Context, p Proxy) error {
	path, err := u.Systemctl(ctx, "show", "--value", "--property=FragmentPath", p.socket())
	if err == nil && !filestate.SameFile(path, filepath.Join(u.Units, p.socket())) {
		err = fmt.Errorf("systemd does not read units from %s: run this command with the XDG_CONFIG_HOME of your login, usually none", u.Units)
	}
	return err
}

// State says in a few words what a proxy is doing, and whether its context is unprotected.
func (u User) State(ctx context.Context, p Proxy) (string, error) {
	state, err := u.unitState(ctx, p)
	if problem := u.tlsProblem(p); problem != "" {
		state += "; " + problem + ": run " + p.again()
	}
	return state, err
}

func (u User) unitState(ctx context.Context, p Proxy) (string, error) {
	if err := u.Reachable(ctx); err != nil {
		return "", err
	}
	var err error
	show := func(unit, property string) (value string) {
		if err == nil {
			value, err = u.Systemctl(ctx, "show", "--value", "--property="+property, unit)
		}
		return value
	}
	socket := show(p.socket(), "ActiveState")
	service := show(p.service(), "ActiveState")
	switch {
	case socket != "active":
		return "not listening: run kuberelay autostart again", err
	case service == "inactive":
		return "starts at the first request", err
	case service == "active":
		status := show(p.service(), "StatusText")
		return strings.TrimSuffix("running, "+status, ", "), err
	default:
		return service + ": see " + p.Journal(), err
	}
}
