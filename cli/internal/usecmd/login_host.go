package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/os/sigpipe"
	"github.com/kuberelay/kuberelay/internal/text/lazyregexp"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/workstation/enroll"
	"github.com/kuberelay/kuberelay/internal/workstation/login"
)

// clusterSuffix matches a URL whose path is /clusters/NAME.
var clusterSuffix = lazyregexp.New(`(://[^/]+)/clusters/[^/?#]+/?$`)

// hostOf parses a host's URL. The scheme is optional, and a trailing /clusters/NAME is ignored.
func hostOf(text string) (*enroll.Host, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := hosts.ParseURL(clusterSuffix.ReplaceAllString(text, "$1"))
	if err != nil {
		return nil, fmt.Errorf("the argument %w", err)
	}
	return &enroll.Host{URL: u}, nil
}

// enroll is kuberelay login URL: it logs in at the issuer that the host names, and adds the user's contexts.
func (o *loginOptions) enroll(ctx context.Context, s streams, h *enroll.Host) error {
	rules := o.kubeconfig.rules()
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
	defer sigpipe.Catch().Release() // see writeOutcome
	saved, err := k.Save(targets, loginPlugin(ownProgram(), args))
	if err != nil {
		return err
	}
	writeOutcome(s, warnings, "")
	if len(saved.Removed) > 0 {
		fmt.Fprintf(s.out, "Removed the contexts of clusters that are no longer yours: %s\n",
			strings.Join(saved.Removed, ", "))
	}
	if len(saved.Contexts) == 0 {
		return errors.New("none of your clusters can be reached: show the warnings to kuberelay's operator")
	}
	fmt.Fprintf(s.out, "Your contexts in %s: %s\n", k.File, strings.Join(saved.Contexts, ", "))
	if slices.Contains(saved.Contexts, saved.Current) {
		fmt.Fprintf(s.out, "The current context is %s.\n", saved.Current)
	} else {
		fmt.Fprintf(s.out, "The current context is still %s. To change it: kubectl config use-context %s\n",
			message.OneLine(saved.Current), saved.Contexts[0])
	}
	return nil
}

// targets logs in if necessary, and asks the host for the user's clusters.
func (o *loginOptions) targets(
	ctx context.Context, s streams, h *enroll.Host, l *login.Login,
) ([]enroll.Target, []string, error) {
	t, fresh, err := o.savedOrNew(ctx, l)
	if err != nil {
		return nil, nil, err
	}
	if !fresh { // refresh the saved token, whose groups may be out of date
		switch renewed, err := getTokenGracefully(ctx, l.Renewed); {
		case errors.As(err, new(interrupted)):
			return nil, nil, err
		case err != nil:
			fmt.Fprintf(s.err, "warning: your saved login keeps the groups that you had then (%v): if they have changed, add --prompt=login\n", err)
		default:
			t = renewed
		}
	}
	fmt.Fprintf(s.out, "Logged in to %s as %s.\n", l.Issuer, t.Person)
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
func (o *loginOptions) agreeOnLogin(s streams, h *enroll.Host, offered []hosts.Login, k *enroll.Kubeconfig) ([]string, error) {
	var earlier []string
	if k.Exec != nil && len(k.Exec.Args) > 0 {
		earlier = k.Exec.Args[1:]
	}
	var before loginFlags
	if _, err := before.parse(earlier); err != nil {
		before = loginFlags{}
		earlier = nil
	}
	var confirmed loginFlags
	if bytes.Equal(h.Authority, k.Authority) { // with another CA, it may be another host
		confirmed = before
	}
	chosen, err := o.choose(h, offered, confirmed)
	if err != nil {
		return nil, err
	}
	next := loginFlags{issuer: chosen.Issuer, clientID: chosen.ClientID, scopes: chosen.Scopes, authority: chosen.Authority}
	ownCA := o.authority
	if ownCA == nil && k.OwnIssuerCA && before.issuer == next.issuer {
		ownCA = before.authority
	}
	k.OwnIssuerCA = len(ownCA) > 0
	if ownCA != nil {
		next.authority = ownCA
	} else if len(before.authority) > 0 && !bytes.Equal(before.authority, next.authority) {
		fmt.Fprintln(s.err, "warning: this login drops the issuer's CA from your kubeconfig, because the host does not name that CA. "+
			"If you still need it, add --certificate-authority-data")
	}
	if confirmed.issuer != next.issuer || confirmed.clientID != next.clientID || !bytes.Equal(confirmed.authority, next.authority) {
		fmt.Fprintf(s.err, "The host wants a token of your login, with which it can authenticate as you wherever that token is accepted.\n  host:       %s\n  issuer:     %s\n  client ID:  %s\n",
			h.URL, next.issuer, next.clientID)
		if chosen.Authority != nil && ownCA == nil {
			fmt.Fprintln(s.err, "The host also names the certificate authority that verifies the issuer.")
		}
		if o.issuer == "" || o.clientID == "" {
			if err := confirm(s, next); err != nil {
				return nil, err
			}
		}
	}
	if before.issuer != next.issuer || before.clientID != next.clientID {
		earlier = nil // its flags were for another login
	}
	kept, err := o.flagsToSave(earlier, next.scopes)
	if err != nil {
		return nil, err
	}
	args := append(next.args(), kept...)
	prompt := o.prompt
	_, err = o.parse(args[1:])
	if o.given.Changed("prompt") {
		o.prompt = prompt
	}
	return args, err
}

// choose returns the offered login that matches the flags. If several match, it accepts only the
// previous login.
func (o *loginOptions) choose(h *enroll.Host, offered []hosts.Login, before loginFlags) (hosts.Login, error) {
	var fitting []hosts.Login
	var all []string
	for _, l := range offered {
		all = append(all, "--issuer="+message.ShellWord(l.Issuer)+" --client-id="+message.ShellWord(l.ClientID))
		if (o.issuer == "" || o.issuer == l.Issuer) && (o.clientID == "" || o.clientID == l.ClientID) {
			if l.Issuer == before.issuer && l.ClientID == before.clientID {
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
	if o.secretFile != "" && !strings.HasPrefix(o.secretFile, "~/") { // kubectl runs in any directory
		if o.secretFile, err = filepath.Abs(o.secretFile); err != nil {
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
		case !o.given.Changed(name), name == "prompt" && o.prompt != "": // a non-empty --prompt is not saved
			values = nil
			for _, arg := range earlier {
				if value, ok := strings.CutPrefix(arg, flag); ok {
					values = append(values, value)
				}
			}
		case name == "scope":
			values = o.scopes
		case name == "auth-param":
			values = o.parameters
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
func confirm(s streams, l loginFlags) error {
	fmt.Fprint(s.err, "Continue only if this is your team's host. Continue? [y/N] ")
	answer, err := bufio.NewReader(os.Stdin).ReadString('\n')
	if !term.IsTerminal(int(os.Stdin.Fd())) || err != nil {
		fmt.Fprintln(s.err)
	}
	answer = strings.ToLower(strings.TrimSpace(answer))
	switch {
	case answer == "y" || answer == "yes":
		return nil
	case answer == "" && err != nil:
		return fmt.Errorf("there was no answer, so the host has got no token. To confirm without a question, add --issuer=%s --client-id=%s",
			message.ShellWord(l.issuer), message.ShellWord(l.clientID))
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
