package accesscontrol

import (
	"errors"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// CredentialPath is the endpoint that responds to a POST with a [MintedToken]. The command "kuberelay
// credential" calls it. No path of the Kubernetes API begins with /kuberelay.
const CredentialPath = "/kuberelay/v1/credential"

// MintedToken is the JSON response of [CredentialPath] to a client that is authenticated by the uid of
// its process.
type MintedToken struct {
	// Token is the bearer token.
	Token string `json:"token"`
	// ExpirationTimestamp is when the token expires, in UTC.
	ExpirationTimestamp time.Time `json:"expirationTimestamp"`
	// Client is the name of the client that the token identifies.
	Client string `json:"client"`
}

// byUID accepts only the uid of the client's process as a credential when a token is issued. In
// particular, a token must not be exchanged for another token.
var byUID = identify.NewAccepted([]identify.Method{identify.UID})

// mint issues a token to a client that is authenticated by the uid of its process. The token is valid
// for ten minutes, and a TLS listener accepts it from processes with the same uid.
func (in *incoming) mint() {
	shared := in.listener.Shared
	switch {
	case shared.Mint == nil || in.peer == nil || !in.peer.Unix:
		in.deny(admin.DeniedBadPath, localreply.Status{
			Code: http.StatusNotFound, Reason: metav1.StatusReasonNotFound, Cause: "Path",
			Message: "tokens are issued on Unix sockets that authenticate clients by uid",
		})
		return
	case in.r.Method != http.MethodPost:
		in.w.Header().Set("Allow", http.MethodPost)
		in.deny(admin.DeniedMethod, localreply.Status{
			Code: http.StatusMethodNotAllowed, Reason: metav1.StatusReasonMethodNotAllowed, Cause: "Method",
			Message: "use POST to get a token",
		})
		return
	}
	if !in.accepted().Has(identify.UID) {
		in.deny(admin.DeniedUnauthenticated, localreply.Unauthenticated(errNoUID))
		return
	}
	client, ok := in.identifyForAllClusters(byUID)
	if !ok {
		return
	}
	if err := client.Limiter.Admit(limit.Short); err != nil {
		in.deny(admin.DeniedLimit, localreply.Limit(err))
		return
	}
	defer client.Limiter.Done(limit.Short)
	uid, known := in.identity.UID()
	if !known { // a token is bound to one uid
		in.deny(admin.DeniedUnauthenticated, localreply.Unauthenticated(errNoUID))
		return
	}
	token, expires := shared.Mint(client.Name, uid)
	if in.audit(localreply.Status{Code: http.StatusOK}) {
		in.reply(MintedToken{Token: token, ExpirationTimestamp: expires.UTC(), Client: client.Name})
	}
}

var errNoUID = errors.New("the user ID of the connecting process is unknown")
