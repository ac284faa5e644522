package daemon

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cluster"
)

// It is still sent, so requests get the API server's 401.
func TestAnExpiredCredentialIsNotBlamedOnAPlugin(t *testing.T) {
	why := kubeconfigCredentialCause(cluster.CredentialState{}, true, true)
	if text := why.Text() + why.Remedy(cause.Reader{}); why != cause.KubeconfigExpired || strings.Contains(text, "503") {
		t.Errorf("%s: %s", why, text)
	}
}
