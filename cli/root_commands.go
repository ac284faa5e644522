package cli

import (
	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/accesscmd"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/operatecmd"
	"github.com/kuberelay/kuberelay/cli/internal/setupcmd"
	"github.com/kuberelay/kuberelay/cli/internal/usecmd"
)

// subcommand is a command below the root that has not been built yet.
type subcommand struct {
	name  string
	build func(command.Streams) *cobra.Command
}

// commandGroup is the commands below one heading of the root's help.
type commandGroup struct {
	heading  string
	commands []subcommand
}

// commandGroups returns all commands below the root, in the order of its help.
func commandGroups() []commandGroup {
	return []commandGroup{
		{"Use a cluster", []subcommand{
			{"proxy", usecmd.NewProxy}, {"run", usecmd.NewRun}, {"forward", usecmd.NewForward}, {"autostart", usecmd.NewAutostart},
			{"login", usecmd.NewLogin}, {"logout", usecmd.NewLogout}, {"request", usecmd.NewRequest},
		}},
		{"Set up a team's endpoint", []subcommand{
			{"init", setupcmd.NewInit}, {"users", setupcmd.NewUsers}, {"clusters", setupcmd.NewClusters}, {"hosts", setupcmd.NewHosts}, {"join", setupcmd.NewJoin},
			{"serve", setupcmd.NewServe}, {"check", setupcmd.NewCheck}, {"kubeconfig", setupcmd.NewKubeconfig}, {"rbac", setupcmd.NewRBAC}, {"token", setupcmd.NewToken},
		}},
		{"Operate", []subcommand{
			{"status", operatecmd.NewStatus}, {"doctor", operatecmd.NewDoctor}, {"reload", operatecmd.NewReload}, {"renew", setupcmd.NewRenew},
			{"drain", operatecmd.NewDrain}, {"undrain", operatecmd.NewUndrain},
		}},
		{"Control access", []subcommand{
			{"can-i", accesscmd.NewCanI}, {"requests", accesscmd.NewRequests}, {"approve", accesscmd.NewApprove}, {"deny", accesscmd.NewDeny},
			{"revoke", accesscmd.NewRevoke}, {"certificates", accesscmd.NewCertificates}, {"sessions", accesscmd.NewSessions},
		}},
		{"Other commands", []subcommand{
			{"credential", usecmd.NewCredential}, {"gossip-key", setupcmd.NewGossipKey}, {"schema", newSchema},
			{"completion", newCompletion}, {"version", newVersion},
		}},
	}
}

// commandGroupsFor returns only the command that the first argument names, because building the flags of
// the others delays its start. Any other command line needs them all: for the help, for completion, or
// to suggest a command.
func commandGroupsFor(args []string) []commandGroup {
	all := commandGroups()
	if len(args) == 0 {
		return all
	}
	for _, group := range all {
		for _, sub := range group.commands {
			if sub.name == args[0] {
				return []commandGroup{{group.heading, []subcommand{sub}}}
			}
		}
	}
	return all
}
