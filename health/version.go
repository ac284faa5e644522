package health

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"sync"

	"k8s.io/apimachinery/pkg/util/version"
)

const versionPath = "/version"

// Version is the version that an API server reports at /version. The zero value means unknown.
type Version struct {
	// Release is the binary's version, such as v1.34.3 or v1.33.4-eks-e386d34.
	Release string
	// Major and Minor are the version of the API: the binary's, or the emulated one (KEP-4330).
	Major, Minor uint
}

// AtLeast reports whether the server has the API of the given version, or a later one.
func (v Version) AtLeast(major, minor uint) bool {
	return version.MajorMinor(v.Major, v.Minor).AtLeast(version.MajorMinor(major, minor))
}

// safeRelease matches a gitVersion that is safe in logs, terminals and metric labels. Package version accepts any
// text after the numbers.
var safeRelease = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^v?\d{1,3}\.\d{1,3}[-+.\w]{0,56}$`)
})

// ParseVersion reads a response to GET /version. From Kubernetes 1.33 on it has fields for the emulated version.
// In 1.31 and 1.32, major and minor are that version.
func ParseVersion(body []byte) Version {
	var info struct{ GitVersion, Major, Minor, EmulationMajor, EmulationMinor string }
	if json.Unmarshal(body, &info) != nil {
		return Version{}
	}
	if info.GitVersion != "" && !safeRelease().MatchString(info.GitVersion) {
		return Version{}
	}
	for _, served := range []string{info.EmulationMajor + "." + info.EmulationMinor, info.Major + "." + info.Minor, info.GitVersion} {
		if v, err := version.ParseGeneric(served); err == nil {
			return Version{Release: info.GitVersion, Major: v.Major(), Minor: v.Minor()}
		}
	}
	return Version{Release: info.GitVersion}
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
	return ParseVersion(res.body), nil
}
