package health

import (
	"context"
	"fmt"
	"net/http"

	"github.com/kuberelay/kuberelay/internal/text/kubeversion"
)

const versionPath = "/version"

// Version is what an API server says of itself at /version. The zero value is that of a
// server that does not say.
type Version struct {
	// Release is the program's version, such as v1.34.3 or v1.33.4-eks-e386d34.
	Release string
	// Major and Minor are the version whose API it serves: that of the program, or the one
	// that it emulates (KEP-4330).
	Major, Minor uint
}

// Version asks the target for its version. After an error, asking again may help; a server
// that forbids the question, or has no answer to it, has the zero Version.
func (p *HTTPProber) Version(ctx context.Context, t Target) (Version, error) {
	a := p.get(ctx, t, versionPath, "application/json", maxProbeBody, false)
	switch {
	case a.err != nil:
		_, reason := classify(a.err)
		return Version{}, fmt.Errorf("GET %s: %s", versionPath, reason)
	case a.code == http.StatusTooManyRequests, a.code >= http.StatusInternalServerError:
		return Version{}, fmt.Errorf("GET %s: HTTP %d", versionPath, a.code)
	}
	return Version(kubeversion.Parse(a.body)), nil
}
