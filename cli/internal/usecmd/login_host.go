package usecmd

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/term"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/os/sigpipe"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/workstation/enroll"
	"github.com/kuberelay/kuberelay/internal/workstation/login"
)

// clusterSuffix matches a URL whose path is /clusters/NAME.
var clusterSuffix = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(://[^/]+)/clusters/[^/?#]+/?$`)
})

// hostOf parses a host's URL. The scheme is optional, and a trailing /clusters/NAME is ignored.
func hostOf(text string) (*enroll.Host, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := hosts.ParseURL(clusterSuffix().ReplaceAllString(text, "$1"))
	if err != nil {
		return nil, fmt.Errorf("the argument %w", err)
	}
	return &enroll.Host{URL: u}, nil
}

// enroll is kuberelay login URL: it logs in at the issuer that the host names, and adds the user's contexts.
func (o *loginOptions) enroll(ctx context.Context, s command.Streams, h *enroll.Host) error {
	rules := o.kubeconfig.Rules()
	k, err := enroll.Open(rules.GetLoadingPrecedence(), h)
	if err != nil {
		return err
	}
	h.Authority = k.Authority
	if o.authorityHash != "" {
		if err := h.Pin(ctx, o.authorityHash); err != nil {
			return err
		}
	}
	offered, err := h.Logins(ctx)
	if err != nil {
		return err
	}
	args, err := o.agreeOnLogin(s, h, offered, k)
	if err != nil {
		return err
	}
	l, err := o.login(s)
	if err != nil {
		return err
	}
	targets, warnings, err := o.targets(ctx, s, h, l)
	if err != nil {
		return err
	}
	defer sigpipe.Catch().Release() // see command.WriteOutcome
	saved, err := k.Save(targets, connection.LoginPlugin(ownProgram(), args))
	if err != nil {
		return err
	}
	command.WriteOutcome(s, warnings, "")
	if len(saved.Removed) > 0 {
		fmt.Fprintf(s.Out, "Removed the contexts of clusters that are no longer yours: %s\n",
			strings.Join(saved.Removed, ", "))
	}
	if len(saved.Contexts) == 0 {
		return errors.New("none of your clusters can be reached: show the warnings to kuberelay's operator")
	}
	fmt.Fprintf(s.Out, "Your contexts in %s: %s\n", k.File, strings.Join(saved.Contexts, ", "))
	if slices.Contains(saved.Contexts, saved.Current) {
		fmt.Fprintf(s.Out, "The current context is %s.\n", saved.Current)
	} else {
		fmt.Fprintf(s.Out, "The current context is still %s. To change it: kubectl config use-context %s\n",
			message.OneLine(saved.Current), saved.Contexts[0])
	}
	return nil
}

// targets logs in if necessary, and asks the host for the user's clusters.
func (o *loginOptions) targets(
	ctx context.Context, s command.Streams, h *enroll.Host, l *login.Login,
) ([]enroll.Target, []string, error) {
	t, fresh, err := o.savedOrNew(ctx, l)
	if err != nil {
		return nil, nil, err
	}
	if !fresh { // refresh the saved token, whose groups may be out of date
		switch renewed, err := getTokenGracefully(ctx, l.Renewed); {
		case errors.As(err, new(command.InterruptedError)):
			return nil, nil, err
		case err != nil:
			fmt.Fprintf(s.Err, "warning: your saved login keeps the groups that you had then (%v): if they have changed, add --prompt=login\n", err)
		default:
			t = renewed
		}
	}
	fmt.Fprintf(s.Out, "Logged in to %s as %s.\n", l.Issuer, t.Person)
	targets, warnings, err := h.Targets(ctx, t.Value)
	switch {
	case err != nil && !fresh:
		err = fmt.Errorf("%w\nThis was your saved login. If your groups have changed, or to log in as somebody else, add --prompt=login", err)
	case err != nil:
		err = fmt.Errorf("%w\nShow this to kuberelay's operator", err)
	}
	return targets, warnings, err
}

// agreeOnLogin chooses one of the logins that a host offers. It returns the arguments for the
// kubeconfig's exec section, and applies them to o. k has the previous login to this host, and learns
// whose choice the issuer's CA is.
//
// A malicious host could name the company's issuer to obtain a token that is already saved. So the
// user must consent: by passing matching flags, by confirming a prompt, or by having consented to the
// same login before.
func (o *loginOptions) agreeOnLogin(s command.Streams, h *enroll.Host, offered []hosts.Login, k *enroll.Kubeconfig) ([]string, error) {
	var earlier []string
	if k.Exec != nil && len(k.Exec.Args) > 0 {
		earlier = k.Exec.Args[1:]
	}
	var before connection.LoginFlags
	if _, err := before.Parse(earlier); err != nil {
		before = connection.LoginFlags{}
		earlier = nil
	}
	var confirmed connection.LoginFlags
	if bytes.Equal(h.Authority, k.Authority) { // with another CA, it may be another host
		confirmed = before
	}
	chosen, err := o.choose(h, offered, confirmed)
	if err != nil {
		return nil, err
	}
	next := connection.LoginFlags{Issuer: chosen.Issuer, ClientID: chosen.ClientID, Scopes: chosen.Scopes, Authority: chosen.Authority}
	ownCA := o.Authority
	if ownCA == nil && k.OwnIssuerCA && before.Issuer == next.Issuer {
		ownCA = before.Authority
	}
	k.OwnIssuerCA = len(ownCA) > 0
	if ownCA != nil {
		next.Authority = ownCA
	} else if len(before.Authority) > 0 && !bytes.Equal(before.Authority, next.Authority) {
		fmt.Fprintln(s.Err, "warning: this login drops the issuer's CA from your kubeconfig, because the host does not name that CA. "+
			"If you still need it, add --certificate-authority-data")
	}
	if confirmed.Issuer != next.Issuer || confirmed.ClientID != next.ClientID || !bytes.Equal(confirmed.Authority, next.Authority) {
		fmt.Fprintf(s.Err, "The host wants a token of your login, with which it can authenticate as you wherever that token is accepted.\n  host:       %s\n  issuer:     %s\n  client ID:  %s\n",
			h.URL, next.Issuer, next.ClientID)
		if chosen.Authority != nil && ownCA == nil {
			fmt.Fprintln(s.Err, "The host also names the certificate authority that verifies the issuer.")
		}
		if o.Issuer == "" || o.ClientID == "" {
			if err := confirm(s, next); err != nil {
				return nil, err
			}
		}
	}
	if before.Issuer != next.Issuer || before.ClientID != next.ClientID {
		earlier = nil // its flags were for another login
	}
	kept, err := o.flagsToSave(earlier, next.Scopes)
	if err != nil {
		return nil, err
	}
	args := append(next.Args(), kept...)
	prompt := o.Prompt
	_, err = o.Parse(args[1:])
	if o.given.Changed("prompt") {
		o.Prompt = prompt
	}
	return args, err
}

// choose returns the offered login that matches the flags. If several match, it accepts only the
// previous login.
func (o *loginOptions) choose(h *enroll.Host, offered []hosts.Login, before connection.LoginFlags) (hosts.Login, error) {
	var fitting []hosts.Login
	var all []string
	for _, l := range offered {
		all = append(all, "--issuer="+message.ShellWord(l.Issuer)+" --client-id="+message.ShellWord(l.ClientID))
		if (o.Issuer == "" || o.Issuer == l.Issuer) && (o.ClientID == "" || o.ClientID == l.ClientID) {
			if l.Issuer == before.Issuer && l.ClientID == before.ClientID {
				return l, nil
			}
			fitting = append(fitting, l)
		}
	}
	switch len(fitting) {
	case 0:
		return hosts.Login{}, fmt.Errorf("%s wants another login than the flags say, so it gets no token. Ask kuberelay's operator whether this is right: %s",
			h.URL, strings.Join(all, ", or "))
	case 1:
		return fitting[0], nil
	}
	return hosts.Login{}, fmt.Errorf("%s offers several logins. Choose yours with %s", h.URL, strings.Join(all, ", or "))
}

// flagsToSave returns the flags to store in the kubeconfig besides those that the host provides. These
// are the command line's flags that describe the issuer or this machine, and earlier flags that it
// does not override.
func (o *loginOptions) flagsToSave(earlier, offeredScopes []string) (args []string, err error) {
	if o.SecretFile != "" && !strings.HasPrefix(o.SecretFile, "~/") { // kubectl runs in any directory
		if o.SecretFile, err = filepath.Abs(o.SecretFile); err != nil {
			return nil, err
		}
	}
	savable := []string{
		"scope", "auth-param", "client-secret-file", "callback-host", "callback-port", "offline-access", "browser", "prompt",
	}
	for _, name := range savable {
		flag := "--" + name + "="
		values := []string{o.given.Lookup(name).Value.String()}
		switch {
		case !o.given.Changed(name), name == "prompt" && o.Prompt != "": // a non-empty --prompt is not saved
			values = nil
			for _, arg := range earlier {
				if value, ok := strings.CutPrefix(arg, flag); ok {
					values = append(values, value)
				}
			}
		case name == "scope":
			values = o.Scopes
		case name == "auth-param":
			values = o.Parameters
		}
		if name == "scope" && len(values) > 0 {
			values = slices.DeleteFunc(strings.Split(strings.Join(values, ","), ","), func(s string) bool {
				return slices.Contains(offeredScopes, s)
			})
		}
		for _, value := range values {
			args = append(args, flag+value)
		}
	}
	return args, nil
}

// confirm asks the person whether the host may have the token. Without a terminal, the answer may
// still come from standard input, as in an editor or in ssh without -t.
func confirm(s command.Streams, l connection.LoginFlags) error {
	fmt.Fprint(s.Err, "Continue only if this is your team's host. Continue? [y/N] ")
	answer, err := bufio.NewReader(os.Stdin).ReadString('\n')
	if !term.IsTerminal(int(os.Stdin.Fd())) || err != nil {
		fmt.Fprintln(s.Err)
	}
	answer = strings.ToLower(strings.TrimSpace(answer))
	switch {
	case answer == "y" || answer == "yes":
		return nil
	case answer == "" && err != nil:
		return fmt.Errorf("there was no answer, so the host has got no token. To confirm without a question, add --issuer=%s --client-id=%s",
			message.ShellWord(l.Issuer), message.ShellWord(l.ClientID))
	}
	return errors.New("not confirmed: the host has got no token, and the kubeconfig is unchanged")
}

// ownProgram returns this program's absolute path, so that kubectl finds it even under an editor with
// another PATH. It prefers the entry in PATH, which may be a symlink that survives upgrades.
func ownProgram() string {
	own, err := os.Executable()
	if err != nil {
		return "kuberelay"
	}
	if path, err := exec.LookPath("kuberelay"); err == nil && filepath.IsAbs(path) {
		found, _ := os.Stat(path)
		if running, _ := os.Stat(own); os.SameFile(found, running) {
			return path
		}
	}
	return own
}
