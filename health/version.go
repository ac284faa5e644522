package health

import (
	"context"
	"fmt"
	"net/http"

	"github.com/kuberelay/kuberelay/internal/text/kubeversion"
)

const versionPath = "/version"

// Version is the version that an API server reports at /version. The zero value means unknown.
type Version struct {
	// Release is the binary's version, such as v1.34.3 or v1.33.4-eks-e386d34.
	Release string
	// Major and Minor are the version of the API: the binary's, or the emulated one (KEP-4330).
	Major, Minor uint
}

// Version fetches the target's version. Errors are worth a retry. If the server forbids or does not
// serve /version, it returns the zero Version and no error.
func (p *HTTPProber) Version(ctx context.Context, t Target) (Version, error) {
	res := p.get(ctx, t, versionPath, "application/json", maxProbeBody, false)
	switch {
	case res.err != nil:
		_, reason := classify(res.err)
		return Version{}, fmt.Errorf("GET %s: %s", versionPath, reason)
	case res.code == http.StatusTooManyRequests, res.code >= http.StatusInternalServerError:
		return Version{}, fmt.Errorf("GET %s: HTTP %d", versionPath, res.code)
	}
	return Version(kubeversion.Parse(res.body)), nil
}
