package accesscmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

const canILong = `Check whether a client's policy allows a request, and show the deciding rule.

The command reads only the configuration file, so it also works in a repository.
It knows nothing of revocations or approved access requests. For a real request
to succeed, the cluster's RBAC must also allow it for the Kubernetes user.

The arguments after the client are the same as for "kubectl auth can-i". Include
the API group for resources outside the core group, as in deployments.apps. You
can also name a person as CLIENT/PERSON; all people in a client share one
policy.

To find out which client applies to a person, replace CLIENT with --as, and add
--as-group for each of their groups. The command chooses the client as
"kuberelay serve" does. It tries the person as a Unix user, with a certificate
and with an ID token, and prints an answer for each client that results.

The exit code is 0 if the request is allowed, and 1 if it is denied. It is 2 if
the arguments or the file are invalid, or if the answers for a person differ.`

// canIFlags holds the command line's flags.
type canIFlags struct {
	file, cluster, namespace, subresource string
	person                                identify.Person // from --as and its related flags
	uid                                   uint32
}

// NewCanI returns the command kuberelay can-i.
func NewCanI(s command.Streams) *cobra.Command {
	f := &canIFlags{}
	cmd := &cobra.Command{
		Use:   "can-i (CLIENT | --as=NAME) VERB RESOURCE[/NAME] [options]",
		Short: "Check whether a client's policy allows a request",
		Long:  canILong,
		Example: `# Check whether alice can exec into pods in the namespace team-a
COMMAND alice create pods --subresource=exec --namespace=team-a

# Check whether she can scale a deployment and read the server's version
COMMAND alice patch deployments.apps --subresource=scale -n team-a
COMMAND alice get /version

# Check whether a member of two groups can delete pods
COMMAND --as=ann@example.org --as-group=dev --as-group=ops delete pods`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args: func(cmd *cobra.Command, args []string) error {
			if err := f.checkArguments(cmd.Flags(), args); err != nil {
				return command.NewUsageError(cmd, err)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			err := f.run(cmd, s, args)
			if err != nil && !errors.Is(err, command.ErrNo) {
				return command.NewUsageError(cmd, err) // exit code 2, because 1 means "no"
			}
			return err
		},
	}
	command.AddGroup(cmd, "Options", func(fs *pflag.FlagSet) {
		fs.StringVar(&f.file, "config", configfile.Default, "Path to the configuration file.")
		fs.StringVar(&f.cluster, "cluster", "", "Name of the cluster. Can be omitted if there is only one, or if CLIENT has a grant for only one.")
		fs.StringVarP(&f.namespace, "namespace", "n", "", "Namespace of the request. Default: all namespaces.")
		fs.StringVar(&f.subresource, "subresource", "", "Subresource, such as exec or log.")
		fs.StringVar(&f.person.Name, "as", "",
			"A person's Unix user name, certificate common name, or name in ID tokens, without people.prefix.")
		fs.StringArrayVar(&f.person.Groups, "as-group", nil,
			"One of the person's Unix groups, certificate organizations or OIDC groups. Can be repeated.")
		fs.Uint32Var(&f.uid, "as-uid", 0, "The person's Unix user ID, for clients that match by uid. Ignored unless given.")
	})
	for _, name := range []string{"namespace", "as", "as-group", "as-uid"} {
		command.Complete(cmd, name)
	}
	command.Complete(cmd, "subresource", "exec", "attach", "portforward", "log", "status", "scale")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	configfile.Complete(cmd, &f.file, "cluster", setup.ClusterNames)
	return cmd
}

func (f *canIFlags) checkArguments(flags *pflag.FlagSet, args []string) error {
	forPerson := slices.ContainsFunc([]string{"as", "as-group", "as-uid"}, flags.Changed)
	switch {
	case forPerson && f.person.Name == "":
		return errors.New("name the person with --as, in place of a client")
	case forPerson && len(args) != 2:
		return errors.New("with --as, want a verb and a resource but no client, such as --as=ann get pods")
	case !forPerson && len(args) != 3:
		return errors.New("want a client, a verb and a resource, such as alice get pods")
	}
	return nil
}

func (f *canIFlags) run(cmd *cobra.Command, s command.Streams, args []string) error {
	verb := args[len(args)-2]
	resource := args[len(args)-1]
	question := policy.Question{Verb: verb, Resource: resource, Subresource: f.subresource, Namespace: f.namespace}
	if !strings.HasPrefix(resource, "/") {
		question.Resource, question.Name, _ = strings.Cut(resource, "/")
	}
	request, err := question.Request()
	if err != nil {
		return err
	}
	cfg, err := configfile.ReadPermissions(f.file)
	if err != nil {
		return err
	}
	q := &canIQuestion{cfg: cfg, request: request, resource: question.Resource}
	if f.person.Name == "" {
		return f.askForClient(s, q, args[0])
	}
	if cmd.Flags().Changed("as-uid") {
		f.person.UID = &f.uid
	}
	return f.askForPerson(cmd.Context(), s, q)
}

// askForClient answers for CLIENT or CLIENT/PERSON.
func (f *canIFlags) askForClient(s command.Streams, q *canIQuestion, argument string) error {
	name, person, hasPerson := revocable.Name(argument).Split()
	c := clientNamed(q.cfg, name)
	switch {
	case c == nil:
		return fmt.Errorf("%s has no client %q: for a member of a group, use --as and --as-group", f.file, name)
	case hasPerson && c.People == nil:
		return fmt.Errorf("client %s is one person or program: omit /%s", name, person)
	case hasPerson && person == "":
		return errors.New("the person's name is missing after the slash")
	}
	grants, err := f.grants(c)
	if err != nil {
		return err
	}
	a, err := q.answer(grants, person)
	if err != nil {
		return err
	}
	if c.People != nil && len(q.cfg.Clients) > 1 {
		a.hints += "Another client may take precedence for a person: to find out, use --as and --as-group.\n"
	}
	if err := a.print(s); err != nil {
		return err
	}
	return a.result()
}

// grants returns the client's grants for the cluster. It returns an error if there are none.
func (f *canIFlags) grants(c *config.Client) ([]*config.Grant, error) {
	var clusters []string
	for j := range c.Grants {
		if cluster := c.Grants[j].Cluster; !slices.Contains(clusters, cluster) {
			clusters = append(clusters, cluster)
		}
	}
	switch {
	case len(clusters) == 0:
		return nil, fmt.Errorf("client %s has no grant, and may use no cluster", c.Name)
	case f.cluster == "" && len(clusters) == 1:
		return grantsFor(c, clusters[0]), nil
	case f.cluster == "":
		return nil, fmt.Errorf("client %s may use several clusters: add --cluster, one of %s",
			c.Name, strings.Join(clusters, ", "))
	case !slices.Contains(clusters, f.cluster):
		return nil, fmt.Errorf("client %s has no grant for cluster %s, only for %s", c.Name, f.cluster, strings.Join(clusters, ", "))
	}
	return grantsFor(c, f.cluster), nil
}
