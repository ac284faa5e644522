package cli

import "github.com/spf13/cobra"

// subcommand is a command below the root that has not been built yet.
type subcommand struct {
	name  string
	build func(streams) *cobra.Command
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
			{"proxy", newProxy}, {"run", newRun}, {"forward", newForward}, {"autostart", newAutostart},
			{"login", newLogin}, {"logout", newLogout}, {"request", newRequest},
		}},
		{"Set up a team's endpoint", []subcommand{
			{"init", newInit}, {"users", newUsers}, {"clusters", newClusters}, {"hosts", newHosts}, {"join", newJoin},
			{"serve", newServe}, {"check", newCheck}, {"kubeconfig", newKubeconfig}, {"rbac", newRBAC}, {"token", newToken},
		}},
		{"Operate", []subcommand{
			{"status", newStatus}, {"doctor", newDoctor}, {"reload", newReload}, {"renew", newRenew},
			{"drain", newDrain}, {"undrain", newUndrain},
		}},
		{"Control access", []subcommand{
			{"can-i", newCanI}, {"requests", newRequests}, {"approve", newApprove}, {"deny", newDeny},
			{"revoke", newRevoke}, {"certificates", newCertificates}, {"sessions", newSessions},
		}},
		{"Other commands", []subcommand{
			{"credential", newCredential}, {"gossip-key", newGossipKey}, {"schema", newSchema},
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
