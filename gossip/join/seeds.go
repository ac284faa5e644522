package join

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/subprocess"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Resolver looks up names, as [net.Resolver] does.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
}

// Bounds on resolving seeds.
const (
	maxAddresses  = 256 // of one seed
	maxCommand    = 4096
	maxOutput     = 64 << 10 // bytes that a command may print
	lookupTimeout = 10 * time.Second
)

// Seed is a configured peer. It holds the text from the configuration, and one of an address, a
// host name with a port, an SRV name and a command.
type Seed struct {
	text    string
	address netip.AddrPort
	host    string // with port
	port    uint16
	srv     string
	command []string
}

// ParseSeed reads host:port or host; the name of an SRV record, which begins with
// an underscore; or exec: and a command that prints such addresses.
func ParseSeed(text string) (Seed, error) {
	if command, ok := strings.CutPrefix(text, "exec:"); ok {
		words := strings.Fields(command)
		if len(words) == 0 || len(command) > maxCommand {
			return Seed{}, fmt.Errorf("%q: want exec:COMMAND ARG…, which prints addresses", text)
		}
		return Seed{text: text, command: words}, nil
	}
	if strings.HasPrefix(text, "_") {
		if len(text) > 253 || strings.Count(text, ".") < 2 {
			return Seed{}, fmt.Errorf("%q: want the name of an SRV record, such as _gossip._tcp.example.org", text)
		}
		return Seed{text: text, srv: text}, nil
	}
	host, port, err := transport.SplitHostPort(text)
	if err != nil {
		return Seed{}, err
	}
	if transport.Unspecified(host) || port == 0 {
		return Seed{}, fmt.Errorf("%q: want the address of a peer", text)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return Seed{text: text, address: netip.AddrPortFrom(ip.Unmap(), port)}, nil
	}
	return Seed{text: text, host: host, port: port}, nil
}

// String returns s as it is written, without the arguments of a command: they may
// be secret.
func (s Seed) String() string {
	if s.command != nil {
		return "exec:" + s.command[0]
	}
	return s.text
}

// Resolve returns the addresses that s stands for now. If a name has several addresses, each counts as a peer.
func (s Seed) Resolve(ctx context.Context, r Resolver) ([]netip.AddrPort, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	switch {
	case s.address.IsValid():
		return []netip.AddrPort{s.address}, nil
	case s.host != "":
		return lookupHost(ctx, r, s.host, s.port)
	case s.srv != "":
		_, records, err := r.LookupSRV(ctx, "", "", s.srv)
		if err != nil {
			return nil, err
		}
		return lookupTargets(ctx, r, records[:min(len(records), maxAddresses)])
	default:
		return s.run(ctx, r)
	}
}

var targetLookupGuard = guard.At("gossip target lookup")

// lookupTargets looks up all targets concurrently, so that a slow one does not use
// up the time of the others. The result is in the order of the records.
func lookupTargets(ctx context.Context, r Resolver, records []*net.SRV) ([]netip.AddrPort, error) {
	found := make([][]netip.AddrPort, len(records))
	problems := make([]error, len(records))
	var lookups sync.WaitGroup
	slots := make(chan struct{}, 16)
	for i, record := range records {
		problems[i] = guard.ErrPanicked
		targetLookupGuard.GoIn(&lookups, func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			found[i], problems[i] = lookupHost(ctx, r, strings.TrimSuffix(record.Target, "."), record.Port)
		})
	}
	lookups.Wait()
	return slices.Concat(found...), errors.Join(problems...)
}

func lookupHost(ctx context.Context, r Resolver, host string, port uint16) ([]netip.AddrPort, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(ip.Unmap(), port)}, nil
	}
	ips, err := r.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	all := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		all[i] = netip.AddrPortFrom(ip.Unmap(), port)
	}
	return all, nil
}

// run runs the command, which prints addresses separated by white space. An exec:
// in its output is not run.
func (s Seed) run(ctx context.Context, r Resolver) ([]netip.AddrPort, error) {
	cmd := exec.CommandContext(ctx, s.command[0], s.command[1:]...)
	if err := fileperm.Command(cmd); errors.As(err, new(*fileperm.Error)) {
		return nil, err
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", s.command[0], err)
	}
	subprocess.OwnGroup(cmd)
	cmd.WaitDelay = time.Second
	out := subprocess.Output{Limit: maxOutput}
	complaint := subprocess.Output{Limit: maxOutput, Discard: true}
	cmd.Stdout = &out
	cmd.Stderr = &complaint
	err := cmd.Run()
	if out.Exceeded() {
		return nil, fmt.Errorf("%s printed more than %d bytes", s.command[0], maxOutput)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %.200q", s.command[0], err, bytes.TrimSpace(complaint.Bytes()))
	}
	var all []netip.AddrPort
	var problems []error
	for word := range strings.FieldsSeq(string(out.Bytes())) {
		printed, err := ParseSeed(word)
		if err == nil && printed.command != nil {
			err = fmt.Errorf("%q: the output of a command is not run", word)
		}
		if err == nil {
			var found []netip.AddrPort
			found, err = printed.Resolve(ctx, r)
			all = append(all, found...)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s printed %w", s.command[0], err))
		}
	}
	return all, errors.Join(problems[:min(len(problems), 8)]...)
}
