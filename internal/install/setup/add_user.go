package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/yamledit"
)

// UserOptions say which user gets access to a cluster.
type UserOptions struct {
	// Config is the path of this host's configuration file.
	Config string
	// Name is the user's name. Cluster may be empty if there is only one. An empty Policy selects the default.
	Name, Cluster, Policy string
	// Auth is how a new user authenticates. With "", a new user is a Unix user.
	Auth Auth
	// TokenSHA256 is the hash of the user's token, for [AuthToken].
	TokenSHA256 string
	// CredentialFrom is the path of the user's kubeconfig, and Context its context. Without a kubeconfig,
	// the user is impersonated.
	CredentialFrom, Context string
	// Replace renews a stored credential.
	Replace bool
	// SamePerson lets Replace store the credential of another of the cluster's users.
	SamePerson bool
	// ClusterRole is what PrintRoles binds the user to; "": nothing.
	ClusterRole string
	// PrintRoles is called for an impersonated user. If it fails, nothing is changed.
	PrintRoles func(*AddedUser) error
	// CheckNewClient, unless nil, is called first if the user has no client yet. If it fails, nothing is changed.
	CheckNewClient func(*AddedUser) error
	// Issue gives a user with Auth the certificate or token, before PrintRoles. If it fails, nothing is changed.
	// It returns the cluster in which the kubeconfig starts.
	Issue func(*AddedUser) (start string, _ error)
}

// AddedUser says what was added.
type AddedUser struct {
	User
	// Client is the name of the user's client.
	Client string
	// Unix is true for a Unix user, and false for one who has only certificates or tokens.
	Unix bool
	// Config is the absolute path of the configuration file, and Configuration its parsed content.
	Config        string
	Configuration *config.Configuration
	// Original is the path of the file of which Config is a copy; "" unless it is known to be one.
	Original string
	// ClientKubeconfig is the path of the Unix users' kubeconfig; "" if there is none, or this is no such user.
	ClientKubeconfig string
	// Namespace is that of the user's own kubeconfig, where the credential is likely to have permissions; "": none.
	Namespace string
	Warnings  []string
}

// addition is the state of [AddUser].
type addition struct {
	*configEdit
	AddedUser
	options UserOptions
	cluster *config.Cluster
	client  int // the index of the user's client; -1 if it is new
	files   []filechange.Replacement
	start   string // from Issue
}

// AddUser gives a user a grant, or renews the user's stored credential. After an error, all files
// are as they were.
func AddUser(ctx context.Context, o UserOptions) (*AddedUser, error) {
	e, err := editConfig(ctx, o.Config)
	if err != nil {
		return nil, err
	}
	defer e.finish()
	a := &addition{configEdit: e, options: o, client: findUser(e.Old, o.Name)}
	a.Config = e.ConfigPath
	a.Original = e.Siblings.Original
	if err := a.chooseClient(); err != nil {
		return nil, err
	}
	if path := filepath.Join(e.Path, configdir.ClientKubeconfig); a.Unix && filestate.Exists(path) {
		a.ClientKubeconfig = path
	}
	if err := a.run(ctx); err != nil {
		return nil, errors.Join(err, a.Change.Undo())
	}
	if a.client < 0 { // an earlier user may have had the name
		a.Warnings = append(a.Warnings, e.recordStart(a.Client, a.start)...)
	}
	return &a.AddedUser, nil
}

// chooseClient sets the names of the user and of their client.
func (a *addition) chooseClient() error {
	name := a.options.Name
	a.Name = name
	switch {
	case a.options.Auth != "" && (a.client >= 0 || hasClient(a.Old, name)):
		// A further credential would have all of that client's grants.
		return fmt.Errorf("the name %s is taken, and --auth is only for a new user. To add a cluster, leave out --auth and --write-kubeconfig; "+
			"to replace a lost certificate or token, use kuberelay users reissue", name)
	case a.options.Auth != "":
		a.Client = name
		return CheckCAKey(a.ConfigPath, a.Old)
	case a.client >= 0:
		c := &a.Old.Clients[a.client]
		a.Name = userOf(c)
		a.Client = c.Name
		a.Unix = isUnixUser(c)
	default:
		a.Client = clientName(name)
		a.Unix = true
	}
	return nil
}

func (a *addition) run(ctx context.Context) error {
	if err := a.chooseCluster(); err != nil {
		return err
	}
	if err := a.editGrant(); err != nil {
		return err
	}
	file, cfg, err := a.result()
	if err != nil {
		return err
	}
	a.Configuration = cfg
	if err := a.checkAccount(); err != nil {
		return err
	}
	if a.client < 0 && a.options.CheckNewClient != nil {
		if err := a.options.CheckNewClient(&a.AddedUser); err != nil {
			return err
		}
	}
	if a.options.CredentialFrom != "" {
		if err := a.store(ctx); err != nil {
			return err
		}
	}
	for _, f := range a.files {
		if err := a.Siblings.CheckOverwrite(f.Path); err != nil {
			return err
		}
	}
	if !a.options.Replace || a.options.Policy != "" {
		a.files = append(a.files, file)
	}
	return a.Change.ReplaceAfter(a.files, a.handOut)
}

// handOut comes after all checks, because the roles may be piped to kubectl apply.
func (a *addition) handOut() (err error) {
	if a.options.Auth != "" {
		if a.start, err = a.options.Issue(&a.AddedUser); err != nil {
			return err
		}
	}
	if a.options.CredentialFrom != "" {
		return nil
	}
	return a.options.PrintRoles(&a.AddedUser)
}

func (a *addition) warn(format string, args ...any) {
	a.Warnings = append(a.Warnings, fmt.Sprintf(format, args...))
}

func (a *addition) chooseCluster() error {
	names := ClusterNames(a.Old)
	a.Cluster = cmp.Or(a.options.Cluster, names[0])
	i := slices.Index(names, a.Cluster)
	switch h := a.Old.Host; {
	case h != nil && len(h.Directories) > 0:
		return fmt.Errorf("this host joined with another directory than %s, which the configuration names: "+
			"add users on one that has its files there", h.Directories[0].From)
	case a.options.Cluster == "" && len(names) > 1:
		return fmt.Errorf("choose one cluster with --cluster: %s", message.List(names))
	case i < 0:
		return fmt.Errorf("--cluster: there is no cluster %q: the configuration has %s", a.Cluster, message.List(names))
	}
	a.cluster = &a.Old.Clusters[i]
	return nil
}

// isOrdinary reports whether a grant is for the cluster, and needs no access request.
func (a *addition) isOrdinary(g config.Grant) bool {
	return g.Cluster == a.Cluster && g.OnRequest == nil
}

// editGrant adds the user's grant, or updates the one whose credential is replaced.
func (a *addition) editGrant() error {
	var grants []config.Grant
	if a.client >= 0 {
		grants = a.Old.Clients[a.client].Grants
	}
	i := slices.IndexFunc(grants, a.isOrdinary)
	switch {
	case i < 0 && a.options.Replace:
		return fmt.Errorf("%q is not a user of the cluster %s: leave out --replace to add one", a.Name, a.Cluster)
	case i < 0:
		return a.addGrant()
	}
	a.Grant = grants[i]
	a.File = storedFile(a.Old, grants[i].Credential)
	switch {
	case a.File == "":
		return fmt.Errorf("%s is already a user of the cluster %s, without a stored credential: "+
			"to set the user up differently, run kuberelay users remove first, and then add --same-person",
			a.Name, a.Cluster)
	case !a.options.Replace:
		return fmt.Errorf("%s is already a user of the cluster %s: "+
			"to renew the credential, use --replace with --credential-from", a.Name, a.Cluster)
	}
	a.Policy = cmp.Or(a.options.Policy, a.Policy)
	a.Root.Field("clients").Item(a.client).Field("grants").Item(i).Field("policy").SetText(a.Policy)
	return a.ensurePolicy(a.Policy)
}

func (a *addition) addGrant() error {
	impersonate := ""
	if a.options.CredentialFrom != "" {
		a.Credential = usercred.Name(a.Cluster, a.Client)
		a.Policy = cmp.Or(a.options.Policy, everything)
		a.File = filepath.Join(a.Path, usercred.File(a.Cluster, a.Client))
		a.Root.List("credentials").Add(fmt.Sprintf("{name: %q, kubeconfig: {path: %q}}", a.Credential, a.File))
	} else {
		if err := a.chooseImpersonation(); err != nil {
			return err
		}
		impersonate = fmt.Sprintf("impersonate: {user: %q}, ", a.Name)
	}
	grant := yamledit.Literal(fmt.Sprintf("{cluster: %q, credential: %q, %spolicy: %q}", a.Cluster, a.Credential, impersonate, a.Policy))
	a.inheritRecording(grant)
	if clients := a.Root.List("clients"); a.client >= 0 {
		clients.Item(a.client).List("grants").AddNode(grant)
	} else {
		client := yamledit.Literal(fmt.Sprintf("name: %q\n%s\ngrants: []", a.Client, a.newMatch()))
		client.Field("grants").AddNode(grant)
		clients.AddNode(client)
	}
	if a.client < 0 && a.Unix {
		a.Warnings = append(a.Warnings, approverWarnings(a.Old, a.Name)...)
	}
	return a.ensurePolicy(a.Policy)
}

// newMatch returns the fields of a new client that say who it is.
func (a *addition) newMatch() string {
	certificate := fmt.Sprintf("{certificate: {commonName: %q}}", a.Name)
	switch a.options.Auth {
	case AuthCertificate:
		return "match: [" + certificate + "]"
	case AuthToken:
		return fmt.Sprintf("match: [{tokenSHA256: %q}]", a.options.TokenSHA256)
	}
	match := fmt.Sprintf("{unixUser: %q}", a.Name)
	if a.Old.Host != nil {
		match += ", " + certificate
	}
	// Without fallThrough, the client would hide the other clusters of the user's groups.
	return "match: [" + match + "]\nfallThrough: true"
}

// chooseImpersonation chooses the credential and the policy of an impersonated user, from those of the
// cluster's other impersonated clients.
func (a *addition) chooseImpersonation() error {
	var credentials, policies []string
	onlyPrograms := true
	for i := range a.Old.Clients {
		for _, g := range a.Old.Clients[i].Grants {
			if a.isOrdinary(g) && g.Impersonate.User != "" {
				credentials = append(credentials, g.Credential)
				policies = append(policies, g.Policy)
				onlyPrograms = onlyPrograms && isProgram(&a.Old.Clients[i])
			}
		}
	}
	_, token := configdir.ClusterFiles(a.Path, a.Cluster)
	switch own := credentialOf(a.Old, a.Cluster); {
	case own != nil && own.TokenFile == token:
		a.Credential = own.Name
	case len(credentials) == 0:
		return fmt.Errorf("kuberelay has no credential that impersonates users at the cluster %s, "+
			"so each user needs their own: add --credential-from=KUBECONFIG", a.Cluster)
	case len(slices.Compact(credentials)) > 1:
		return fmt.Errorf("several credentials impersonate users at the cluster %s: "+
			"add the client to %s yourself, or use --credential-from", a.Cluster, a.ConfigPath)
	default:
		a.Credential = credentials[0]
	}
	if err := a.choosePolicy(slices.Compact(policies), onlyPrograms); err != nil {
		return err
	}
	a.Warnings = append(a.Warnings, narrowerThanRole(a.Policy, a.options.ClusterRole)...)
	return nil
}

// choosePolicy gives the user the policy that all others have, or else read-only. A policy that only programs have was
// not chosen for people.
func (a *addition) choosePolicy(others []string, onlyPrograms bool) error {
	program := a.options.Auth == AuthToken || a.client >= 0 && isProgram(&a.Old.Clients[a.client])
	switch {
	case a.options.Policy != "":
		a.Policy = a.options.Policy
	case len(others) != 1:
		a.Policy = readOnly
	case program || !onlyPrograms:
		a.Policy = others[0]
	case others[0] == everything || others[0] == readOnly:
		a.Policy = readOnly
	default: // read-only may allow more than that policy
		return fmt.Errorf("only programs use the cluster %s so far, with the policy %s: choose the policy of %s with --policy, such as %s",
			a.Cluster, others[0], a.Name, readOnly)
	}
	return nil
}

// isProgram reports whether a client authenticates only with tokens.
func isProgram(c *config.Client) bool {
	return !slices.ContainsFunc(c.Match, func(m identify.Match) bool { return !isToken(m) })
}

// checkAccount looks the users up, as a reload does. It rejects the user nobody, and a UID shared by two clients.
func (a *addition) checkAccount() error {
	issuers := identify.NewIssuers(nil)
	defer issuers.Close()
	d, err := identify.NewDirectory(a.Configuration.Identities(), identify.Options{Issuers: a.Old.Issuers, OIDC: issuers})
	if err != nil {
		return a.invalid(err)
	}
	for _, absent := range d.Absent() {
		if a.Unix && (absent.Client == a.Name || absent.Name == a.Name) {
			a.warn("%s. If %s works on another machine, remove the user, and add them again with --auth", absent.Warning, a.Name)
		}
	}
	return nil
}
