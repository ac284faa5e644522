package autostart

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/workstation/userfile"
)

// Ports are chosen below Linux's ephemeral port range, and below Kubernetes' NodePort range.
const firstPort, ports = 20000, 10000

const loopback = "127.0.0.1"

// notInUnit matches the characters of a context name that are replaced in a unit name.
var notInUnit = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[^A-Za-z0-9_]+`) })

// Proxy is the proxy for one context. Its JSON is stored, and later releases read it.
type Proxy struct {
	Original   string `json:"context"`    // the context that the proxy uses
	Kubeconfig string `json:"kubeconfig"` // the file with the context that points at the proxy
	Port       int    `json:"port"`
	TLS        bool   `json:"tls,omitempty"` // the proxy has a certificate; without the field, it serves plain HTTP
	Unit       string `json:"-"`             // without .socket or .service
	Warning    string `json:"-"`             // what [User.Remove] could not do
}

// Context is the name of the context, and of the cluster, that points at the proxy.
func (p Proxy) Context() string { return p.Original + "-kuberelay" }

// Address is the proxy's HOST:PORT.
func (p Proxy) Address() string { return loopback + ":" + strconv.Itoa(p.Port) }

// Journal is the command that shows the proxy's log.
func (p Proxy) Journal() string { return "journalctl --user -u " + p.service() }

func (p Proxy) socket() string  { return p.Unit + ".socket" }
func (p Proxy) service() string { return p.Unit + ".service" }
func (p Proxy) pem() string     { return p.Unit + ".pem" }

// Request selects a context.
type Request struct {
	Files   []string // the kubeconfig files, in the order of precedence
	Context string   // the original or the added one; "": the current one
	Port    int      // for Install; 0: the proxy's current port, or a free one
	// Usable, unless it is nil, returns an error if a proxy could not start with a context.
	Usable func(context string) error
	// Lazy leaves the start of the proxy, and so of an exec plugin, to the first request.
	Lazy bool
	// Note, unless it is nil, is told what Install means for the person's own contexts that lead to the proxy.
	Note func(string)
}

// Contexts returns the names of the contexts that do not point at a proxy. If setUp is true, it instead
// returns the original contexts for which a proxy is set up, even if they have been deleted since.
func (u User) Contexts(r Request, setUp bool) ([]string, error) {
	k, err := load(r.Files)
	if err != nil {
		return nil, err
	}
	var names []string
	for name, c := range k.Contexts {
		behind := originalOf(c.Extensions)
		if cluster := k.Clusters[c.Cluster]; behind == "" && cluster != nil {
			behind = originalOf(cluster.Extensions) // a person's own context may point at a proxy
		}
		if (behind != "") == setUp {
			names = append(names, cmp.Or(behind, name))
		}
	}
	if setUp {
		all, err := u.List()
		if err != nil {
			return nil, err
		}
		for _, p := range all {
			if k.has(p.Kubeconfig) {
				names = append(names, p.Original)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// find returns the proxy that r selects, and all other proxies. p.Unit is empty if p is not set up yet.
func (u User) find(r Request) (k kubeconfig, p Proxy, others []Proxy, err error) {
	if k, err = load(r.Files); err != nil {
		return k, p, nil, err
	}
	if p.Original, err = k.choose(r.Context); err != nil {
		return k, p, nil, err
	}
	all, err := u.List()
	for _, other := range all {
		namedByProxyContext := other.Context() == p.Original && k.Contexts[p.Original] == nil
		named := other.Original == p.Original || namedByProxyContext
		if named && k.has(other.Kubeconfig) {
			p = other
		} else {
			others = append(others, other)
		}
	}
	return k, p, others, err
}

// Install sets a proxy up and starts it, or brings an existing one up to date. After an
// error, everything is as it was. current says whether the proxy's context is the current one.
func (u User) Install(ctx context.Context, r Request) (p Proxy, current bool, err error) {
	if err := u.Reachable(ctx); err != nil {
		return p, false, err
	}
	k, p, others, err := u.find(r)
	if err != nil {
		return p, false, err
	}
	if err := k.check(p); err != nil {
		return p, false, err
	}
	if r.Usable != nil {
		if err := r.Usable(p.Original); err != nil {
			return p, false, fmt.Errorf("the proxy does not start with context %q: %w", p.Original, err)
		}
	}
	before := p
	if p.Unit == "" {
		p.Kubeconfig = k.first
	}
	// Include the path, because different kubeconfigs often use the same context name.
	sum := sha256.Sum256([]byte(p.Kubeconfig + "\x00" + p.Original))
	if p.Unit == "" {
		name := strings.Trim(notInUnit().ReplaceAllString(p.Original, "-"), "-")
		p.Unit = fmt.Sprintf("%s%s-%x", unitPrefix, name[max(0, len(name)-40):], sum[:4])
	}
	if p.Port, err = u.port(ctx, before, r.Port, int(binary.BigEndian.Uint16(sum[:])), others); err != nil {
		return p, false, err
	}
	service := serviceUnit(p, u.Program, k.files)
	if !utf8.Valid(service) || strings.Contains(p.Original, "\x00") {
		return p, false, errors.New("systemd takes only UTF-8 without NUL: check the context's name, the paths of the kubeconfig and of kuberelay, and PATH")
	}
	p.TLS = true
	cert, err := u.certificateFor(p)
	if err != nil {
		return p, false, fmt.Errorf("cannot create the proxy's certificate: %w", err)
	}
	files := map[string][]byte{p.socket(): socketUnit(p), p.service(): service, p.pem(): cert.text}
	var undo []func() error
	if err = u.start(ctx, p, files, r.Lazy, &undo); err == nil {
		_, err = userfile.EditKubeconfig(p.Kubeconfig, func(file *api.Config) { k.add(file, p, cert.ca) })
	}
	if err != nil {
		return p, false, errors.Join(err, u.rollBack(context.WithoutCancel(ctx), p, before.Unit != "", undo))
	}
	for _, note := range k.adoptContexts(p) {
		if r.Note != nil {
			r.Note(note)
		}
	}
	return p, Original(k.Config, k.CurrentContext) == p.Original, nil
}

// port returns wanted, if it is free. If wanted is zero, it keeps p's port unless another program has
// taken it, and otherwise searches for a free port, starting at firstPort+offset.
func (u User) port(ctx context.Context, p Proxy, wanted, offset int, others []Proxy) (int, error) {
	usable := func(port int) bool {
		if port == p.Port {
			if state, _ := u.Systemctl(ctx, "show", "--value", "--property=ActiveState", p.socket()); state == "active" {
				return true
			}
		}
		if slices.ContainsFunc(others, func(other Proxy) bool { return other.Port == port }) {
			return false
		}
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", Proxy{Port: port}.Address())
		return err == nil && l.Close() == nil
	}
	switch {
	case wanted != 0 && !usable(wanted):
		return 0, fmt.Errorf("port %d is in use or reserved: choose another, or leave out --port", wanted)
	case wanted != 0:
		return wanted, nil
	case p.Port != 0 && usable(p.Port):
		return p.Port, nil
	}
	for i := range ports {
		if port := firstPort + (offset+i)%ports; usable(port) {
			return port, nil
		}
	}
	return 0, fmt.Errorf("cannot listen on any port of 127.0.0.1 from %d to %d: name one with --port",
		firstPort, firstPort+ports-1)
}

// start writes the files, by their names, and starts the units. It appends functions that restore the files to undo.
// Unless lazy is set, it also starts the service, so that a failure shows now and not at the first request.
func (u User) start(ctx context.Context, p Proxy, files map[string][]byte, lazy bool, undo *[]func() error) error {
	if err := os.MkdirAll(u.Units, 0o750); err != nil {
		return err
	}
	reopen, err := makePrivate(u.certificateFile(p))
	if err != nil {
		return err
	}
	if reopen != nil {
		defer func() { *undo = append(*undo, reopen) }() // last, since restoring the content sets the mode too
	}
	for name, text := range files {
		restore, err := userfile.Replace(filepath.Join(u.Units, name), text)
		if err != nil {
			return err
		}
		if restore != nil {
			*undo = append(*undo, restore)
		}
	}
	if err := u.run(ctx, []string{"daemon-reload"}); err != nil {
		return err
	}
	if err := u.checkLoaded(ctx, p); err != nil {
		return err
	}
	if len(*undo) > 0 { // restart only if a file has changed, to keep watches and sessions running
		if err := u.run(ctx, []string{"stop", p.socket(), p.service()}); err != nil {
			return err
		}
	}
	commands := [][]string{{"enable", "--now", p.socket()}, {"start", p.service()}}
	if lazy {
		commands = commands[:1]
	}
	if err := u.run(ctx, commands...); err != nil {
		return fmt.Errorf("the proxy does not start (%w): see %s", err, p.Journal())
	}
	return nil
}

// rollBack restores the unit files, and the socket if there was one.
func (u User) rollBack(ctx context.Context, p Proxy, existed bool, undo []func() error) error {
	if len(undo) == 0 {
		return nil
	}
	// These commands fail for units that systemd has never loaded, which need no cleanup.
	_ = u.run(ctx, []string{"stop", p.socket(), p.service()})
	if !existed {
		_ = u.run(ctx, []string{"disable", p.socket()})
		_ = u.run(ctx, []string{"reset-failed", p.socket(), p.service()})
	}
	var errs []error
	for _, restore := range undo {
		errs = append(errs, restore())
	}
	errs = append(errs, u.run(ctx, []string{"daemon-reload"}))
	if existed {
		errs = append(errs, u.run(ctx, []string{"start", p.socket()}))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("undoing the changes to %s failed as well: %w", p.Unit, err)
	}
	return nil
}

// Remove stops a proxy, and deletes its units, its certificate and its context. If there were neither, the
// result has no Kubeconfig.
func (u User) Remove(ctx context.Context, r Request) (Proxy, error) {
	k, p, _, err := u.find(r)
	if err == nil && p.Unit != "" { // without units, systemd is not needed
		err = u.Reachable(ctx)
	}
	if err != nil {
		return p, err
	}
	if c := k.Clusters[p.Context()]; p.Unit == "" && c != nil && originalOf(c.Extensions) == p.Original {
		p.Kubeconfig = c.LocationOfOrigin // the units were deleted by hand, or are on another machine
	}
	// Remove the context first, so that it never points at a free port that another user could bind.
	undo, err := k.remove(&p)
	if err != nil {
		return p, err
	}
	if p.Unit == "" {
		return p, nil
	}
	if err := u.run(ctx, []string{"stop", p.socket(), p.service()}, []string{"disable", p.socket()}); err != nil {
		_ = u.run(context.WithoutCancel(ctx), []string{"start", p.socket()}) // err says what is wrong with systemd
		return p, errors.Join(err, undo())
	}
	for _, name := range []string{p.pem(), p.service(), p.socket()} { // the socket unit last: a repeated Remove needs its record
		if err := os.Remove(filepath.Join(u.Units, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return p, err
		}
	}
	return p, u.run(ctx, []string{"daemon-reload"})
}
