package main

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// runCommand runs kuberelay, and returns its CPU time. Its output must contain want.
func (e environment) runCommand(ctx context.Context, want string, args ...string) (time.Duration, error) {
	cmd := exec.CommandContext(ctx, e.kuberelay, args...)
	cmd.Env = append([]string{"HOME=" + e.dir, "GOMAXPROCS=2"}, e.variables...)
	said, err := cmd.CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("kuberelay %s: %w: %.2000s", args[0], err, said)
	}
	if !strings.Contains(string(said), want) {
		return 0, fmt.Errorf("kuberelay %s did not print %q: %.2000s", args[0], want, said)
	}
	return usedBy(cmd), nil
}

// usedBy returns the CPU time of a command that has ended, with that of the programs that it has waited for.
func usedBy(cmd *exec.Cmd) time.Duration {
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

func checkOf(sized func(environment, int) installation) func(context.Context, environment, int) (time.Duration, error) {
	return func(ctx context.Context, e environment, size int) (time.Duration, error) {
		path, err := sized(e, size).save(e)
		if err != nil {
			return 0, err
		}
		return e.runCommand(ctx, "", "check", "--config="+path)
	}
}

func measureUsersRemove(ctx context.Context, e environment, clients int) (time.Duration, error) {
	path, err := commentedClients(clients).save(e)
	if err != nil {
		return 0, err
	}
	return e.runCommand(ctx, "leaver", "users", "remove", "leaver", "--config="+path)
}

// measureUsersRemoveWithGrants removes one of several clients, each of which has a grant for each of 30 clusters.
func measureUsersRemoveWithGrants(ctx context.Context, e environment, clients int) (time.Duration, error) {
	path, err := clientsWithSharedGrants(clients, 30).save(e)
	if err != nil {
		return 0, err
	}
	return e.runCommand(ctx, "Removed u1", "users", "remove", "u1", "--config="+path)
}

// measureRoles prints the roles for a cluster, as users add and clusters add do.
func measureRoles(ctx context.Context, e environment, users int) (time.Duration, error) {
	path, err := impersonatedUsers(users).save(e)
	if err != nil {
		return 0, err
	}
	return e.runCommand(ctx, "resourceNames", "rbac", "--impersonation=legacy", "--subject=User:kuberelay", "--config="+path)
}

// withCredentials measures a command that deletes the stored credential of the user u0, beside those of other users.
func withCredentials(args ...string) func(context.Context, environment, int) (time.Duration, error) {
	return func(ctx context.Context, e environment, users int) (time.Duration, error) {
		team, err := e.usersWithCredentials(users, func(i int) string { return fmt.Sprintf("match: [{unixUser: u%d}]", i) })
		if err != nil {
			return 0, err
		}
		path, err := team.save(e)
		if err != nil {
			return 0, err
		}
		return e.runCommand(ctx, "u0.kubeconfig", append(args, "--config="+path)...)
	}
}

// policyEdit changes a policy for n namespaces.
type policyEdit struct {
	name  string
	rules func(n int) (before, after []string)
	want  string // a part of the reload's output
}

const (
	otherRule  = `{verbs: [delete], apiGroups: [""], resources: [pods], namespaces: [other]}`
	exceptRule = `{verbs: [get], apiGroups: ["*"], resources: ["*"], except: [{resources: [secrets]}], namespaces: ["team-$-*"]}`
)

// withOtherRule returns a copy of rules with otherRule in the middle.
func withOtherRule(rules []string) []string {
	return slices.Insert(slices.Clone(rules), len(rules)/2, otherRule)
}

var policyEdits = []policyEdit{
	{"a rule inserted", func(n int) (before, after []string) {
		return numbered(n, teamRule), withOtherRule(numbered(n, teamRule))
	}, "may now delete pods in namespace other"},
	{"a rule removed, beside patterns and exceptions", func(n int) (before, after []string) {
		return withOtherRule(numbered(n, exceptRule)), numbered(n, exceptRule)
	}, "may no longer delete pods in namespace other"},
	{"a verb added to every rule", func(n int) (before, after []string) {
		return numbered(n, teamRule), numbered(n, strings.Replace(teamRule, "get,", "get, watch,", 1))
	}, "may now watch pods"},
	{"a namespace added to the only rule", func(n int) (before, after []string) {
		namespaces := strings.Join(numbered(n, "team-$"), ", ")
		rule := func(list string) []string { return []string{strings.Replace(teamRule, "team-$", list, 1)} }
		return rule(namespaces), rule(namespaces + ", other")
	}, "in namespace other"},
}

// measure returns the CPU time of serve for a reload with the edit.
func (edit policyEdit) measure(ctx context.Context, e environment, n int) (time.Duration, error) {
	before, after := edit.rules(n)
	p, err := e.serveInstallation(ctx, withRules(before, plainGrant))
	if err != nil {
		return 0, err
	}
	defer p.stop()
	return cpuTimeDuring(p.pid, func() error {
		if _, err := withRules(after, plainGrant).save(e); err != nil {
			return err
		}
		_, err := e.runCommand(ctx, edit.want, "reload", "--control-socket="+e.scaleSocket())
		return err
	})
}

// serveInstallation starts serve. The installation's first listener must have the name local.
func (e environment) serveInstallation(ctx context.Context, n installation) (*proxy, error) {
	path, err := n.save(e)
	if err != nil {
		return nil, err
	}
	return startProxy(ctx, announceServe, "", e.serveCommand(ctx, path))
}
