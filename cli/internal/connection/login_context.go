package connection

import (
	"slices"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/workstation/autostart"
)

// LoginArgs returns the arguments with which a context's user runs kuberelay login; nil if it does not.
func LoginArgs(k *api.Config, context string) []string {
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

// SavedLoginOf returns the file of the login that a user's exec plugin provides; "" unless that is kuberelay login.
func SavedLoginOf(c *rest.Config) string {
	if c.ExecProvider == nil || len(c.ExecProvider.Args) == 0 || c.ExecProvider.Args[0] != "login" {
		return ""
	}
	var flags LoginFlags
	fs, err := flags.Parse(c.ExecProvider.Args[1:])
	if err != nil || fs.NArg() > 0 || flags.Issuer == "" { // another program has a command of that name
		return ""
	}
	l, err := flags.Saved()
	if err != nil {
		return "" // the plugin reports it
	}
	return l.Path()
}

// IsLoginOf reports whether the arguments of an exec section are for the same saved login.
func (o *LoginFlags) IsLoginOf(args []string) bool {
	if args == nil {
		return false
	}
	var other LoginFlags
	_, err := other.Parse(args[1:])
	return err == nil && other.Issuer == o.Issuer && other.ClientID == o.ClientID &&
		slices.Equal(other.Scopes, o.Scopes) && slices.Equal(other.Parameters, o.Parameters)
}
