package usecmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientauthentication "k8s.io/client-go/pkg/apis/clientauthentication/v1"
	clientauthenticationbeta "k8s.io/client-go/pkg/apis/clientauthentication/v1beta1"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

const (
	// credentialURL is served by listeners that authenticate by Unix user.
	credentialURL = "http://kuberelay" + accesscontrol.CredentialPath

	// credentialTimeout is for a local process, while kubectl waits.
	credentialTimeout = 10 * time.Second

	// maxCredential bounds the size of the response.
	maxCredential = 64 << 10

	// execInfo is the variable in which client-go passes its request.
	execInfo = "KUBERNETES_EXEC_INFO"
)

// NewCredential returns the command kuberelay credential.
func NewCredential(s command.Streams) *cobra.Command {
	var socket string
	cmd := &cobra.Command{
		Use:   "credential --socket=PATH",
		Short: "Get a token for kubectl (exec plugin)",
		Long: `Get a token that is valid for a few minutes, and print it as a client-go
ExecCredential. kuberelay authenticates you by your user ID over a Unix socket.
No password is needed, and nothing is stored.

You rarely run this command yourself. kubectl runs it when you use a kubeconfig
from "kuberelay kubeconfig".`,
		Example:               "# Show the credential that kubectl receives\nCOMMAND --socket=/run/kuberelay/api.sock",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if socket == "" {
				return command.NewUsageError(cmd, errors.New("--socket is missing"))
			}
			version, err := wantedVersion(os.Getenv(execInfo))
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), credentialTimeout)
			defer cancel()
			c, err := fetchCredential(ctx, socket)
			if err != nil {
				return err
			}
			return json.NewEncoder(s.Out).Encode(c.execCredential(version))
		},
	}
	cmd.Flags().StringVar(&socket, "socket", "", "Path to the Unix socket of a listener that authenticates clients by uid.")
	return cmd
}

// wantedVersion returns the protocol version that client-go asks for: the apiVersion
// of the ExecCredential in the environment.
func wantedVersion(info string) (string, error) {
	if info == "" {
		return clientauthentication.SchemeGroupVersion.String(), nil
	}
	var asked metav1.TypeMeta
	if err := json.Unmarshal([]byte(info), &asked); err != nil {
		return "", fmt.Errorf("%s is not an ExecCredential: %w", execInfo, err)
	}
	v1 := clientauthentication.SchemeGroupVersion.String()
	beta := clientauthenticationbeta.SchemeGroupVersion.String()
	if asked.APIVersion != v1 && asked.APIVersion != beta {
		return "", fmt.Errorf("%s asks for apiVersion %q: want %s or %s in the kubeconfig's exec section",
			execInfo, asked.APIVersion, v1, beta)
	}
	return asked.APIVersion, nil
}

// credential is a token with its expiry. It has no String method: only execCredential may expose the token.
type credential struct {
	token   string
	expires time.Time
}

// expiryLeeway is how long before its expiry a token is reported as expired: client-go
// uses it until the last moment, and it must still be valid on arrival.
const expiryLeeway = 30 * time.Second

// execCredential returns the ExecCredential for client-go, in a version of the protocol.
func (c credential) execCredential(version string) any {
	at := metav1.NewTime(c.expires.Add(-expiryLeeway))
	if version == clientauthenticationbeta.SchemeGroupVersion.String() {
		return &clientauthenticationbeta.ExecCredential{
			APIVersion: version, Kind: "ExecCredential",
			Status: &clientauthenticationbeta.ExecCredentialStatus{Token: c.token, ExpirationTimestamp: &at},
		}
	}
	return &clientauthentication.ExecCredential{
		APIVersion: version, Kind: "ExecCredential",
		Status: &clientauthentication.ExecCredentialStatus{Token: c.token, ExpirationTimestamp: &at},
	}
}

// fetchCredential requests a token from the process behind the socket.
func fetchCredential(ctx context.Context, socket string) (credential, error) {
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, credentialURL, nil)
	if err != nil {
		return credential{}, err
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return credential{}, unreachable(socket, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxCredential+1))
	switch {
	case err != nil:
		return credential{}, unreachable(socket, err)
	case len(body) > maxCredential:
		return credential{}, fmt.Errorf("%s does not respond like kuberelay: more than %d bytes", socket, maxCredential)
	case response.StatusCode != http.StatusOK:
		return credential{}, tokenRefusal(socket, response.StatusCode, body)
	}
	return parseCredential(socket, body)
}

// parseCredential parses a response. Its errors never quote it.
func parseCredential(socket string, body []byte) (credential, error) {
	var minted accesscontrol.MintedToken
	err := json.Unmarshal(body, &minted)
	if err != nil || minted.Token == "" || minted.ExpirationTimestamp.IsZero() ||
		strings.ContainsFunc(minted.Token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return credential{}, fmt.Errorf("%s does not respond like kuberelay: no token with an expiry; is another program listening there?", socket)
	}
	return credential{minted.Token, minted.ExpirationTimestamp}, nil
}

// unreachable explains why the socket did not respond, and what to do.
func unreachable(socket string, err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	switch {
	case errors.Is(err, fs.ErrNotExist), neterr.Of(err) == neterr.Refused:
		return fmt.Errorf("nothing listens on %s: is kuberelay running? (%w)", socket, err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("no permission to connect to %s: ask the operator, who can change the listener's socketMode (%w)",
			socket, err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s: no response within %v", socket, credentialTimeout)
	}
	return fmt.Errorf("%s: %w", socket, err)
}

// tokenRefusal explains a response without a token.
func tokenRefusal(socket string, code int, body []byte) error {
	var s metav1.Status
	reason := ""
	if err := json.Unmarshal(body, &s); err == nil && s.Kind == "Status" && s.Message != "" {
		reason = ": " + message.OneLine(s.Message)
	}
	switch code {
	case http.StatusUnauthorized, http.StatusForbidden:
		if reason != "" { // the server has given the cause and any advice
			return fmt.Errorf("kuberelay on %s refuses user ID %d (HTTP status %d%s)", socket, os.Getuid(), code, reason)
		}
		return fmt.Errorf("user ID %d is not a client of kuberelay on %s, or is refused: ask the operator (HTTP status %d)",
			os.Getuid(), socket, code)
	case http.StatusNotFound, http.StatusMethodNotAllowed:
		return fmt.Errorf("%s does not issue tokens: use the socket of a shared listener that authenticates by uid (HTTP status %d%s)",
			socket, code, reason)
	}
	return fmt.Errorf("%s: HTTP status %d%s", socket, code, reason)
}
