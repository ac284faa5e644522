package accesscmd

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// approverHelp ends the help of the commands that have an [approver].
const approverHelp = `

On a kuberelay host, the command uses the control socket. If you pass --context
or another connection option, it connects to a listener and authenticates as
that user instead. If you have no access to the control socket, it uses your
current context.`

// decider lists access requests, and approves or denies them.
type decider interface {
	requests(ctx context.Context) ([]admin.GrantStatus, error)
	decide(ctx context.Context, a accesscontrol.Approval) (admin.GrantStatus, error)
}

// approver chooses how to reach kuberelay: through the control socket or through a listener.
type approver struct {
	control.Flags
	conn connection.Flags
}

func (a *approver) addFlags(cmd *cobra.Command, own func(*pflag.FlagSet)) {
	command.AddGroup(cmd, "Options", func(fs *pflag.FlagSet) {
		own(fs)
		a.Flags.AddFlags(fs)
	})
	command.AddGroup(cmd, "Connection Options, same as kubectl", func(fs *pflag.FlagSet) { a.conn.AddFlags(fs, cmd.Flags()) })
	command.HideFlags(cmd, connection.ImpersonationFlags...)
	connection.CompleteKubeconfigNames(cmd, &a.conn)
}

// do calls ask with the decider that the flags select.
func (a *approver) do(cmd *cobra.Command, ask func(context.Context, decider) error) error {
	flags := cmd.Flags()
	socket := flags.Changed("config") || flags.Changed("control-socket")
	listener := connection.Given(flags)
	switch {
	case socket && listener:
		return command.NewUsageError(cmd, errors.New("--config and --control-socket cannot be combined with connection options"))
	case listener:
		f, err := a.listener()
		if err != nil {
			return err
		}
		return ask(cmd.Context(), f)
	case !socket && !canConnect(cmd.Context(), a.Socket) && slices.ContainsFunc(a.conn.Files(), command.Exists):
		if f, err := a.listener(); err == nil {
			if err := ask(cmd.Context(), f); err == nil || errors.As(err, new(connection.RefusedError)) {
				return err
			}
		} // otherwise the context does not lead to kuberelay, and the socket's error is more useful
	}
	return a.Flags.Do(cmd, func(ctx context.Context, client *admin.Client) error { return ask(ctx, bySocket{client}) })
}

// canConnect reports whether this user can connect to a socket.
func canConnect(ctx context.Context, socket string) bool {
	conn, err := (&net.Dialer{Timeout: control.CompletionTimeout}).DialContext(ctx, "unix", socket)
	return err == nil && conn.Close() == nil
}

func (a *approver) listener() (byListener, error) {
	f, err := a.conn.EndpointClient(accesscontrol.ApprovalsPath)
	return byListener{f}, err
}

type bySocket struct{ client *admin.Client }

func (s bySocket) requests(ctx context.Context) ([]admin.GrantStatus, error) {
	status, err := s.client.Status(ctx)
	return control.AllGrants(status), err
}

func (s bySocket) decide(ctx context.Context, a accesscontrol.Approval) (admin.GrantStatus, error) {
	if a.Deny {
		return s.client.Deny(ctx, a.Request, a.Reason)
	}
	return s.client.Approve(ctx, a.Request, s.client.Login)
}

type byListener struct{ client *connection.EndpointClient }

func (l byListener) requests(ctx context.Context) (all []admin.GrantStatus, err error) {
	var list accesscontrol.RequestList
	err = l.client.Do(ctx, http.MethodGet, nil, &list)
	for _, r := range slices.Concat(list.Requests, list.Suspended) {
		all = append(all, admin.GrantStatus(r))
	}
	return all, err
}

func (l byListener) decide(ctx context.Context, a accesscontrol.Approval) (admin.GrantStatus, error) {
	var state accesscontrol.RequestState
	err := l.client.Do(ctx, http.MethodPost, a, &state)
	return admin.GrantStatus(state), err
}
