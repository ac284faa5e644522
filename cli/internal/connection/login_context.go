package cli

import (
	"maps"
	"slices"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/workstation/autostart"
)

// loginArgs returns the arguments with which a context's user runs kuberelay login; nil if it does not.
func loginArgs(k *api.Config, context string) []string {
	c := k.Contexts[autostart.Original(k, context)]
	if c == nil {
		return nil
	}
	user := k.AuthInfos[c.AuthInfo]
	if user == nil || user.Exec == nil || len(user.Exec.Args) == 0 || user.Exec.Args[0] != "login" {
		return nil
	}
	return user.Exec.Args
}

// savedLoginOf returns the file of the login that a user's exec plugin provides; "" unless that is kuberelay login.
func savedLoginOf(c *rest.Config) string {
	if c.ExecProvider == nil || len(c.ExecProvider.Args) == 0 || c.ExecProvider.Args[0] != "login" {
		return ""
	}
	var flags loginFlags
	fs, err := flags.parse(c.ExecProvider.Args[1:])
	if err != nil || fs.NArg() > 0 || flags.issuer == "" { // another program has a command of that name
		return ""
	}
	l, err := flags.saved()
	if err != nil {
		return "" // the plugin reports it
	}
	return l.Path()
}

// loginContext returns the context for a manual login, normally the current one. If the current
// context does not use kuberelay login, and all contexts that do have the same arguments, it returns
// the first of those.
func loginContext(k *api.Config) string {
	if loginArgs(k, k.CurrentContext) != nil {
		return k.CurrentContext
	}
	only := k.CurrentContext
	for _, name := range slices.Sorted(maps.Keys(k.Contexts)) {
		switch args := loginArgs(k, name); {
		case args == nil:
			continue
		case only == k.CurrentContext:
			only = name
		case !slices.Equal(args, loginArgs(k, only)):
			return k.CurrentContext
		}
	}
	return only
}

// howToLogIn returns the advice to print when the calling program cannot prompt its user. It adds
// --context where needed, because a plain kuberelay login might renew a different login.
func (o *loginOptions) howToLogIn() string {
	if k, err := o.kubeconfig.rules().Load(); err == nil {
		for i, name := range append([]string{loginContext(k)}, slices.Sorted(maps.Keys(k.Contexts))...) {
			if !o.isLoginOf(loginArgs(k, name)) {
				continue
			}
			if i == 0 {
				return "run kuberelay login in a terminal"
			}
			return "run kuberelay login --context=" + message.ShellWord(name) + " in a terminal"
		}
	}
	return "run kuberelay login in a terminal, with this program's --kubeconfig and --context"
}

// isLoginOf reports whether the arguments of an exec section are for the same saved login.
func (o *loginFlags) isLoginOf(args []string) bool {
	if args == nil {
		return false
	}
	var other loginFlags
	_, err := other.parse(args[1:])
	return err == nil && other.issuer == o.issuer && other.clientID == o.clientID &&
		slices.Equal(other.scopes, o.scopes) && slices.Equal(other.parameters, o.parameters)
}
