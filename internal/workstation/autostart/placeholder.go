package autostart

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/workstation/userfile"
)

// placeholderName returns the name of the user with the placeholder token. Without a token, kubectl would ask for a
// password. A user entry that the person has written, or has given a credential, is left alone.
func (k kubeconfig) placeholderName(p Proxy) string {
	name := p.Context()
	for n := 2; k.AuthInfos[name] != nil && !p.isPlaceholder(k.AuthInfos[name]); n++ {
		name = fmt.Sprintf("%s-%d", p.Context(), n)
	}
	return name
}

// isPlaceholder reports whether a user was added for p, and has no credential of its own. Its token is optional.
func (p Proxy) isPlaceholder(u *api.AuthInfo) bool {
	return u != nil && originalOf(u.Extensions) == p.Original && lacksCredential(u)
}

func lacksCredential(u *api.AuthInfo) bool {
	hasToken := u.Token != "" && u.Token != kubecred.AutostartPlaceholder
	hasPlugin := u.Exec != nil || u.AuthProvider != nil
	hasOther := cmp.Or(u.TokenFile, u.Username, u.Password, u.ClientCertificate, string(u.ClientCertificateData)) != ""
	return !hasToken && !hasPlugin && !hasOther
}

// needsPlaceholder reports whether a context leads to p, and means the proxy's own credential: it has no user, or the
// original context's. Over plain HTTP, that made no difference.
func (k kubeconfig) needsPlaceholder(c *api.Context, p Proxy) bool {
	return c.Cluster == p.Context() && (c.AuthInfo == "" || c.AuthInfo == k.Contexts[p.Original].AuthInfo)
}

// addPlaceholder adds the user with the placeholder token to p's file, and gives it to the contexts that need it.
func (k kubeconfig) addPlaceholder(file *api.Config, p Proxy) {
	name := k.placeholderName(p)
	user := cmp.Or(file.AuthInfos[name], &api.AuthInfo{Extensions: mark{Original: p.Original}.extensions()})
	user.Token = kubecred.AutostartPlaceholder
	file.AuthInfos[name] = user
	k.usePlaceholder(file, p)
}

func (k kubeconfig) usePlaceholder(file *api.Config, p Proxy) {
	for _, c := range file.Contexts {
		if k.needsPlaceholder(c, p) {
			c.AuthInfo = k.placeholderName(p)
		}
	}
}

// adoptContexts gives the placeholder to the person's own contexts that lead to p, in the files that add does not
// change. It returns a note for each context, in any file, whose user has changed or will be refused.
func (k kubeconfig) adoptContexts(p Proxy) (notes []string) {
	placeholder := k.placeholderName(p)
	for _, name := range slices.Sorted(maps.Keys(k.Contexts)) {
		c := k.Contexts[name]
		if c.Cluster != p.Context() || c.AuthInfo == placeholder {
			continue
		}
		fix := fmt.Sprintf("kubectl config set-context %s --user=%s", message.ShellWord(name), message.ShellWord(placeholder))
		if !k.needsPlaceholder(c, p) {
			if advice := k.adviceOnOwnUser(c.AuthInfo, p, fix); advice != "" {
				notes = append(notes, fmt.Sprintf("the proxy refuses context %q, because %s", name, advice))
			}
			continue
		}
		if err := k.usePlaceholderIn(c.LocationOfOrigin, p); err != nil {
			notes = append(notes, fmt.Sprintf("the proxy refuses context %q, whose file cannot be changed (%v): run %s", name, err, fix))
		} else if originalOf(c.Extensions) == "" {
			notes = append(notes, fmt.Sprintf("context %q leads to the proxy, so it now has the user %q", name, placeholder))
		}
	}
	return notes
}

// adviceOnOwnUser says why the proxy refuses a user of the person's own, and what to do. It returns "" if the proxy accepts
// that user. It never advises to replace a user who impersonates, since that would give the context more permissions.
func (k kubeconfig) adviceOnOwnUser(name string, p Proxy, replace string) string {
	user := cmp.Or(k.AuthInfos[name], api.NewAuthInfo())
	impersonates := user.Impersonate != ""
	switch {
	case lacksCredential(user) && user.Token == kubecred.AutostartPlaceholder:
		return ""
	case lacksCredential(user) && impersonates:
		return fmt.Sprintf("its user lacks the placeholder token: run kubectl config set-credentials %s --token=%s",
			message.ShellWord(name), kubecred.AutostartPlaceholder)
	}
	advice := fmt.Sprintf("it cannot act as the user %q: give that context the cluster %q", name, k.Contexts[p.Original].Cluster)
	if impersonates {
		return advice
	}
	return advice + ", or, for the proxy's own credential, run " + replace
}

func (k kubeconfig) usePlaceholderIn(path string, p Proxy) error {
	if _, err := os.Stat(path); err != nil { // EditKubeconfig would create it
		return err
	}
	_, err := userfile.EditKubeconfig(path, func(file *api.Config) { k.usePlaceholder(file, p) })
	return err
}
