package setup

import (
	"bytes"
	"context"
	_ "embed" // the configuration's template
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"text/template"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/rbac"
)

// Options say what to set up.
type Options struct {
	// Admin is the administrator's kubeconfig, and Context its context; "": the current one.
	Admin   clientcmd.ClientConfig
	Context string
	// Name is that of the cluster and its credential in the configuration.
	Name string
	// Users are Unix users, who have the same names at the cluster.
	Users []string
	// Policy is read-only or everything.
	Policy string
	// ClusterRole is bound to the users; "": none.
	ClusterRole string
	// Namespace and ServiceAccount name the credential's user.
	Namespace, ServiceAccount string
	// Layout says where the files go.
	Layout Layout
	// ForClients returns the kubeconfig for the users of the configuration's listener kubectl.
	ForClients func(*config.Configuration) ([]byte, error)
	// Print gets the manifests to apply. If it fails, nothing is left.
	Print func([]byte) error
}

// Layout names absolute directories: for the configuration, sockets, the audit log and the state.
type Layout struct {
	Config, Run, Log, State string
	// Owner gets the secrets and the new directories that kuberelay writes to; nil: this user.
	Owner *Owner
}

// Owner is the user that kuberelay will run as.
type Owner struct{ UID, GID int }

// Result says what was set up.
type Result struct {
	Paths
	// Expires is when the token does; Shortened: sooner than was requested.
	Expires   time.Time
	Shortened bool
	// Warnings are about what works, but may not be meant.
	Warnings []string
}

// Paths are those of the files.
type Paths struct {
	Config, Kubeconfig, Token, Certificate, Key, ClientKubeconfig string // are written
	Socket, ControlSocket, Audit, State                           string // are named
}

// Lifetime is that of the token and of the listener's certificate.
const Lifetime = 365 * 24 * time.Hour

func (o *Options) paths() Paths {
	l, in := o.Layout, filepath.Join
	return Paths{
		Config: in(l.Config, "config.yaml"), Kubeconfig: in(l.Config, o.Name+".kubeconfig"), Token: in(l.Config, o.Name+".token"),
		Certificate: in(l.Config, "tls.crt"), Key: in(l.Config, "tls.key"), ClientKubeconfig: in(l.Config, "kubeconfig"),
		Socket: in(l.Run, "api.sock"), ControlSocket: in(l.Run, "admin.sock"), Audit: in(l.Log, "audit.jsonl"), State: in(l.State, "state.json"),
	}
}

//go:embed config.yaml.tmpl
var configText string

// configuration returns the configuration file, and what it says.
func (o *Options) configuration(p Paths) ([]byte, *config.Configuration, error) {
	t, err := template.New("").Funcs(template.FuncMap{"quote": strconv.Quote}).Parse(configText)
	if err != nil {
		return nil, nil, err
	}
	var b bytes.Buffer
	if err := t.Execute(&b, struct {
		*Options
		Paths
	}{o, p}); err != nil {
		return nil, nil, err
	}
	cfg, err := config.Parse(b.Bytes(), p.Config)
	if problems, ok := errors.AsType[config.Problems](err); ok {
		err = fmt.Errorf("--name, --users or --dir makes an invalid configuration: %w", problems[0])
	}
	return b.Bytes(), cfg, err
}

// Run sets up a host. After an error, the host and the cluster are as they were, or the error says
// what is left.
func Run(ctx context.Context, o Options) (r Result, err error) {
	r.Paths = o.paths()
	text, cfg, err := o.configuration(r.Paths)
	if err != nil {
		return r, err
	}
	if err := absent(r.Config, r.Kubeconfig, r.Token, r.Certificate, r.Key, r.ClientKubeconfig); err != nil {
		return r, err
	}
	c, err := connect(&o)
	if err != nil {
		return r, err
	}
	defer c.client.CloseIdleConnections()
	d := &disk{owner: o.Layout.Owner}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.undo(), c.undo(context.WithoutCancel(ctx)))
		}
	}()
	manifests, err := o.manifests(ctx, c, cfg)
	if err != nil {
		return r, err
	}
	if err := o.writeHost(d, c, r.Paths, cfg); err != nil { // before the cluster is changed
		return r, err
	}
	token, expires, err := c.token(ctx)
	if err != nil {
		return r, err
	}
	r.Expires, r.Shortened = expires, time.Until(expires) < Lifetime-time.Hour
	d.secret(r.Token, []byte(token))
	d.public(r.Config, text)
	if d.err != nil {
		return r, d.err
	}
	if o.Layout.Owner == nil { // else only the owner can tell
		if _, err := config.Load(r.Config); err != nil {
			return r, fmt.Errorf("kuberelay serve would not start: %w", err)
		}
	}
	r.Warnings = cfg.AbsentUsers()
	if !c.created {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the service account exists already: if another host has the name %s, too, the printed roles replace its roles, so give both the same users", o.Name))
	}
	return r, o.Print(manifests)
}

// writeHost writes the directories, and the files that need nothing of the cluster.
func (o *Options) writeHost(d *disk, c *cluster, p Paths, cfg *config.Configuration) error {
	kubeconfig, err := c.kubeconfig(p.Token)
	if err != nil {
		return err
	}
	certificate, key, err := selfSigned()
	if err != nil {
		return err
	}
	d.directory(o.Layout.Config, 0o755, false)
	d.directory(o.Layout.Run, 0o755, true)
	d.directory(o.Layout.Log, 0o750, true)
	d.directory(o.Layout.State, 0o700, true)
	d.secret(p.Kubeconfig, kubeconfig)
	d.secret(p.Key, key)
	if d.public(p.Certificate, certificate); d.err != nil {
		return d.err
	}
	forClients, err := o.ForClients(cfg) // reads the certificate
	if err != nil {
		return err
	}
	d.public(p.ClientKubeconfig, forClients)
	return d.err
}

// manifests returns the service account's roles, and the users' binding.
func (o *Options) manifests(ctx context.Context, c *cluster, cfg *config.Configuration) ([]byte, error) {
	constrained, err := c.constrained(ctx)
	if err != nil {
		return nil, err
	}
	var documents [][]byte
	for _, role := range rbac.Roles(cfg, o.Name, constrained) {
		document, err := role.Manifest(rbac.Subject{Kind: "ServiceAccount", Namespace: o.Namespace, Name: o.ServiceAccount})
		if err != nil {
			return nil, err
		}
		documents = append(documents, document)
	}
	if o.ClusterRole != "" {
		if err := c.hasRole(ctx); err != nil {
			return nil, err
		}
		binding, err := rbac.Binding("kuberelay-users:"+o.Name+":"+o.ClusterRole, o.ClusterRole, o.Users)
		if err != nil {
			return nil, err
		}
		documents = append(documents, append([]byte("# What the users may do, here and wherever else they have these names.\n"), binding...))
	}
	return bytes.Join(documents, []byte("---\n")), nil
}
