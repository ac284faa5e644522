package listen

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/activation"
)

// inheritedScheme begins the addresses of inherited sockets.
const inheritedScheme = "systemd:"

// Inherited are the listening sockets that the process was started with, by
// name. Several may have the same name. They stay open, so that a later reload
// can add a removed listener again; [Inherited.Listen] returns duplicates. A
// program that embeds the daemon may add listeners that are not sockets: these need a
// method Duplicate() (net.Listener, error).
type Inherited map[string][]net.Listener

// Systemd takes the sockets that systemd has passed to this process, if any,
// as sd_listen_fds(3) describes it. A socket's name is its unit's
// FileDescriptorName=, by default the name of the unit: kuberelay.socket.
//
// Call it once, at startup, from main: it takes over the file descriptors, sets
// them to close on exec, and unsets the variables that announce them. If a
// socket is not a listening one, the error names the unit's setting, and all
// sockets are closed.
func Systemd() (Inherited, error) {
	files := activation.Files(true)
	// Package activation does not know this variable, which systemd 259 added.
	if err := os.Unsetenv("LISTEN_PIDFDID"); err != nil {
		return nil, err
	}
	in := Inherited{}
	var errs []error
	for i, f := range files {
		l, err := inherit(f)
		if err != nil {
			errs = append(errs, fmt.Errorf("socket %s, inherited as file descriptor %d, %w", f.Name(), i+3, err))
			continue
		}
		in[f.Name()] = append(in[f.Name()], l)
	}
	if len(errs) > 0 {
		return nil, errors.Join(append(errs, in.Close())...)
	}
	return in, nil
}

// inherit returns a listener for an inherited file, and closes the file.
func inherit(f *os.File) (net.Listener, error) {
	defer f.Close()
	if err := checkInherited(f); err != nil {
		return nil, err
	}
	l, err := net.FileListener(f)
	if err != nil {
		return nil, fmt.Errorf("cannot be listened on: %w", err)
	}
	return l, nil
}

// Listen opens the listening sockets at address. systemd:NAME selects all inherited sockets of that name. Any
// other address selects the inherited socket that is bound to it, or else is passed to [Listen].
//
// Only the options for connections apply to an inherited socket. Its file mode
// and keep-alive probes are set in its unit: SocketMode=, KeepAlive=.
func (in Inherited) Listen(ctx context.Context, address string, o Options) ([]net.Listener, error) {
	return in.Replace(ctx, address, o, nil)
}

// Replace is [Inherited.Listen] for an address that may overlap with the replaced sockets.
func (in Inherited) Replace(ctx context.Context, address string, o Options, replaced []net.Listener) ([]net.Listener, error) {
	name, ok := strings.CutPrefix(address, inheritedScheme)
	if !ok {
		return in.adoptOrListen(ctx, address, o, replaced)
	}
	originals, passed := in[name]
	if passed && len(originals) == 0 { // see SocketsFor
		return nil, fmt.Errorf("listen %s: other listeners have the addresses of all of that unit's sockets: "+
			"give each listener a socket of its own (docs/install.md#socket-activation)", address)
	}
	if !passed {
		have := "it inherited none"
		if len(in) > 0 {
			have = "it inherited " + strings.Join(slices.Sorted(maps.Keys(in)), ", ")
		}
		return nil, fmt.Errorf("listen %s: this process has not inherited a socket of that name; %s "+
			"(the name is the socket unit's FileDescriptorName=, by default that of the unit)", address, have)
	}
	return duplicateAll(address, originals, o)
}

func duplicateAll(address string, originals []net.Listener, o Options) ([]net.Listener, error) {
	opened := make([]net.Listener, 0, len(originals))
	for _, original := range originals {
		l, err := Duplicate(original)
		if err != nil {
			errs := []error{fmt.Errorf("listen %s: duplicate the inherited socket: %w", address, err)}
			for _, l := range opened {
				errs = append(errs, l.Close())
			}
			return nil, errors.Join(errs...)
		}
		opened = append(opened, Bound(trackSocketFile(l), o))
	}
	return opened, nil
}

// Close closes the sockets. Those that Listen has opened stay open.
func (in Inherited) Close() error {
	var errs []error
	for _, listeners := range in {
		for _, l := range listeners {
			errs = append(errs, l.Close())
		}
	}
	return errors.Join(errs...)
}
