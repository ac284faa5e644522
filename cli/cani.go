package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/setup"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

const canILong = `Check whether a client's policy allows a request, and show the deciding rule.

The command reads only the configuration file. For a real request to succeed,
the cluster's RBAC must also allow it for the client's Kubernetes user.

The arguments after the client are the same as for "kubectl auth can-i". Include
the API group for resources outside the core group, as in deployments.apps. You
can also name a person as CLIENT/PERSON; all people in a client share one
policy.

The exit code is 0 if the request is allowed, 1 if it is denied, and 2 if the
arguments are invalid.`

// canIFlags holds the command line's flags.
type canIFlags struct{ file, cluster, namespace, subresource string }

func newCanI(s streams) *cobra.Command {
	f := &canIFlags{}
	cmd := &cobra.Command{
		Use:   "can-i CLIENT VERB RESOURCE[/NAME] [options]",
		Short: "Check whether a client's policy allows a request",
		Long:  canILong,
		Example: `# Check whether alice can exec into pods in the namespace team-a
COMMAND alice create pods --subresource=exec --namespace=team-a

# Check whether she can scale a deployment and read the server's version
COMMAND alice patch deployments.apps --subresource=scale -n team-a
COMMAND alice get /version`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 3 {
				return &usageError{cmd, errors.New("want a client, a verb and a resource, such as alice get pods")}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, s, args[0], args[1], args[2]) },
	}
	addGroup(cmd, "Options", func(fs *pflag.FlagSet) {
		fs.StringVar(&f.file, "config", defaultConfig, "Path to the configuration file.")
		fs.StringVar(&f.cluster, "cluster", "", "Name of the cluster. Can be omitted if the client has a grant for only one.")
		fs.StringVarP(&f.namespace, "namespace", "n", "", "Namespace of the request. Default: all namespaces.")
		fs.StringVar(&f.subresource, "subresource", "", "Subresource, such as exec or log.")
	})
	complete(cmd, "namespace")
	complete(cmd, "subresource", "exec", "attach", "portforward", "log", "status", "scale")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	completeFromConfiguration(cmd, &f.file, "cluster", setup.ClusterNames)
	return cmd
}

// errNo makes a command exit with code 1 and no error message, because it has already printed its
// negative result.
var errNo = errors.New("no")

func (f *canIFlags) run(cmd *cobra.Command, s streams, client, verb, resource string) error {
	question := policy.Question{Verb: verb, Resource: resource, Subresource: f.subresource, Namespace: f.namespace}
	if !strings.HasPrefix(resource, "/") {
		question.Resource, question.Name, _ = strings.Cut(resource, "/")
	}
	request, err := question.Request()
	if err != nil {
		return &usageError{cmd, err}
	}
	cfg, err := readConfiguration(f.file)
	if err != nil {
		return err
	}
	grants, err := f.grants(cfg, client)
	if err != nil {
		return &usageError{cmd, err} // exit code 2, because 1 means "no"
	}
	grant := grants[0]
	if grant.Refused && grant.OnRequest == nil {
		fmt.Fprintf(s.out, "no - the grant for cluster %s is refused: correct what kuberelay check reports\n", grant.Cluster)
		return errNo
	}
	i, d, err := decide(cfg, grant, request)
	if err != nil {
		return err
	}
	if d.Allowed && grant.OnRequest == nil {
		_, err = fmt.Fprintf(s.out, "yes - %s\n%s\n", d.Reason(), rbacReminder(grant, d, client))
		return err
	}
	if grant.OnRequest == nil {
		fmt.Fprintf(s.out, "no - %s\n", d.Reason())
	} else {
		fmt.Fprintln(s.out, "no - the client has nothing on the cluster without a request")
	}
	for _, grant := range grants {
		if _, d, err := decide(cfg, grant, request); err == nil && d.Allowed && !grant.Refused {
			fmt.Fprintf(s.out, "The client can request it for a time: kuberelay request %s\n%s\n",
				grant.Policy, rbacReminder(grant, d, client))
			return errNo
		}
	}
	looksSingular := !strings.HasSuffix(question.Resource, "s") && !strings.Contains(question.Resource, ".")
	if !d.Allowed && !strings.HasPrefix(resource, "/") && looksSingular {
		fmt.Fprintf(s.err, "Resources are written in the plural, as in RBAC: did you mean %ss?\n", question.Resource)
	}
	if groups := cfg.Policies[i].GroupsOf(question.Resource); len(groups) > 0 && !slices.Contains(groups, "") {
		fmt.Fprintf(s.err, "Its rules name %s in the group %s: ask for %s.%s.\n",
			question.Resource, groups[0], question.Resource, groups[0])
	}
	return errNo
}

// decide returns what the policy of a grant says about a request, and the policy's index.
func decide(cfg *config.Configuration, g *config.Grant, request *policy.Request) (i int, d policy.Decision, err error) {
	i = slices.IndexFunc(cfg.Policies, func(p policy.Config) bool { return p.Name == g.Policy })
	compiled, err := policy.Compile(cfg.Policies[i]) // validation guarantees that the policy exists
	if err != nil {
		return i, d, err
	}
	return i, g.ListNamespaces.Apply(compiled).Decide(request), nil
}

// grants returns the client's grants for the cluster, with onRequest grants last. It returns an error
// if there are none.
func (f *canIFlags) grants(cfg *config.Configuration, client string) (all []*config.Grant, err error) {
	name, person, hasPerson := revocable.Name(client).Split()
	i := slices.IndexFunc(cfg.Clients, func(c config.Client) bool { return c.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("%s has no client %q", f.file, name)
	}
	c := &cfg.Clients[i]
	switch {
	case hasPerson && c.People == nil:
		return nil, fmt.Errorf("client %s is one person or program: omit /%s", name, person)
	case hasPerson && person == "":
		return nil, errors.New("the person's name is missing after the slash")
	}
	var clusters []string
	for j := range c.Grants {
		if cluster := c.Grants[j].Cluster; !slices.Contains(clusters, cluster) {
			clusters = append(clusters, cluster)
		}
	}
	clusterImplied := f.cluster == "" && len(clusters) == 1
	for _, onRequest := range []bool{false, true} {
		for j := range c.Grants {
			g := &c.Grants[j]
			forCluster := g.Cluster == f.cluster || clusterImplied
			if (g.OnRequest != nil) == onRequest && forCluster {
				all = append(all, g)
			}
		}
	}
	switch {
	case len(all) > 0:
		return all, nil
	case len(clusters) == 0:
		return nil, fmt.Errorf("client %s has no grant, and may use no cluster", name)
	case f.cluster == "":
		return nil, fmt.Errorf("client %s may use several clusters: add --cluster, one of %s",
			name, strings.Join(clusters, ", "))
	}
	return nil, fmt.Errorf("client %s has no grant for cluster %s, only for %s", name, f.cluster, strings.Join(clusters, ", "))
}

// rbacReminder names the user for whom the cluster's RBAC must also allow the request.
func rbacReminder(g *config.Grant, d policy.Decision, client string) string {
	who := "the user of credential " + g.Credential
	if g.Impersonate.User != "" && d.Rule != policy.OwnNamespaces {
		who = g.Impersonate.User
	}
	if _, person, hasPerson := revocable.Name(client).Split(); hasPerson {
		who = strings.ReplaceAll(who, "{person}", person)
	}
	if strings.Contains(who, "{person}") {
		who = "each person"
	}
	return fmt.Sprintf("The RBAC of cluster %s must allow it as well, for %s.", g.Cluster, who)
}
