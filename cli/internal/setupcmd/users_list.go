package setupcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const usersListLong = `List all clients in the order of the file, with a line for each grant. A user is
a client that is one Unix user, or that has certificates or tokens of its own. A
client that many people match is marked "(group)". The rest are marked
"(other)": they match only a uid, or ID tokens such as those of one job.

The command needs only the configuration file, so it also works in a repository.
Run it as root on a host to see the user name and expiry of stored credentials.
"kuberelay certificates" shows when the issued certificates expire.

It does not contact the cluster. To check that the cluster still accepts each
credential, run "kuberelay doctor".`

func newUsersList(s command.Streams) *cobra.Command {
	var file, output string
	cmd := &cobra.Command{
		Use:   "list [--config=FILE] [-o json]",
		Short: "List the users and groups, and when their credentials expire",
		Long:  usersListLong,
		Example: `COMMAND

# Print the names of the users, without the other clients
COMMAND -o json | jq -r '.users[] | select(.kind == "user").name'`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output != "table" && output != "json" {
				return command.NewUsageError(cmd, fmt.Errorf("--output %q: want table or json", output))
			}
			cfg, err := configfile.ReadPermissions(file)
			if err != nil {
				return err
			}
			return listUsers(s, setup.AllGrants(cfg), output)
		},
	}
	cmd.Flags().StringVar(&file, "config", configfile.Default, "Path to the configuration file.")
	cmd.Flags().StringVarP(&output, "output", "o", "table", "Output format. One of (table|json).")
	command.Complete(cmd, "output", "table", "json")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

// listedGrant is an item of the JSON output. docs/users.md describes its fields.
type listedGrant struct {
	Name           string     `json:"name"`
	Kind           setup.Kind `json:"kind"`
	Client         string     `json:"client"`
	Groups         []string   `json:"groups,omitempty"`
	Cluster        string     `json:"cluster,omitempty"`
	Policy         string     `json:"policy,omitempty"`
	OnRequest      bool       `json:"onRequest"`
	Refused        bool       `json:"refused"`
	Credential     string     `json:"credential,omitempty"`
	Impersonation  bool       `json:"impersonation"`
	Stored         string     `json:"stored,omitempty"`
	KubernetesUser string     `json:"kubernetesUser,omitempty"`
	Expires        time.Time  `json:"expires,omitzero"`
}

const storedUnreadable = "unreadable"

func listedGrantOf(u *setup.User) listedGrant {
	g := listedGrant{
		Name: u.Name, Kind: u.Kind, Client: u.Client, Groups: u.Groups, Cluster: u.Cluster, Policy: u.Policy,
		OnRequest: u.OnRequest != nil, Refused: u.Refused, Credential: u.Credential,
	}
	switch {
	case u.Refused:
	case u.Impersonate.User != "":
		g.Impersonation = true
		g.KubernetesUser = u.Impersonate.User
	case u.Stored != nil:
		g.Stored = u.Stored.Kind()
		g.KubernetesUser = u.Stored.User
		g.Expires = u.Stored.Expires().UTC()
	case u.File != "":
		g.Stored = storedUnreadable
	}
	return g
}

func listUsers(s command.Streams, users []setup.User, output string) error {
	if slices.ContainsFunc(users, func(u setup.User) bool { return u.File != "" && u.Stored == nil }) {
		fmt.Fprintln(s.Err, "warning: some credentials cannot be read: use sudo on a kuberelay host, or see what kuberelay check reports")
	}
	grants := make([]listedGrant, len(users))
	for i := range users {
		grants[i] = listedGrantOf(&users[i])
	}
	switch {
	case output == "json":
		e := json.NewEncoder(s.Out)
		e.SetIndent("", "  ")
		e.SetEscapeHTML(false)
		return e.Encode(map[string]any{"users": grants})
	case len(grants) == 0:
		command.WriteOutcome(s, nil, "There are no users. Add one with kuberelay users add.\n")
		return nil
	}
	return writeUsersTable(s.Out, grants)
}

func writeUsersTable(out io.Writer, grants []listedGrant) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tCLUSTER\tPOLICY\tCREDENTIAL\tKUBERNETES USER\tEXPIRES")
	for i := range grants {
		for _, cell := range grants[i].cells() {
			fmt.Fprint(w, cmp.Or(message.OneLine(cell), "-"), "\t")
		}
		fmt.Fprintln(w, grants[i].expiry())
	}
	return w.Flush()
}

// cells returns the columns before the expiry.
func (g *listedGrant) cells() []string {
	name := g.Name
	if g.Kind != setup.KindUser {
		name += " (" + string(g.Kind) + ")"
	}
	policy := g.Policy
	if g.OnRequest {
		policy += " (on request)"
	}
	source := g.Credential
	user := g.KubernetesUser
	switch {
	case g.Refused:
		user = "none (refused)"
	case g.Impersonation:
		source = "impersonation"
	case g.Stored == storedUnreadable:
		source = "own (unreadable)"
	case g.Stored != "":
		source = "own " + g.Stored
	}
	return []string{name, g.Cluster, policy, source, user}
}

func (g *listedGrant) expiry() string {
	if g.Stored == "" || g.Stored == storedUnreadable {
		return "-"
	}
	return expiryCell(g.Expires)
}

func expiryCell(at time.Time) string {
	switch {
	case at.IsZero():
		return "unknown"
	case at.Before(time.Now()):
		return at.UTC().Format(time.RFC3339) + " (expired)"
	}
	return at.UTC().Format(time.RFC3339)
}
