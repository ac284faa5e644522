package health

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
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
	return parseVersion(a.body), nil
}

var (
	// release also keeps what could harm a log, a terminal or a label out of them.
	release = regexp.MustCompile(`^v?(\d{1,3}\.\d{1,3})[-+.\w]{0,56}$`)
	// minorRelease allows for the "33+" of builds with patches.
	minorRelease = regexp.MustCompile(`^(\d{1,3})\.(\d{1,3})\+?$`)
)

// parseVersion reads version.Info of k8s.io/apimachinery. Since 1.33 it has fields for the
// emulated version; in 1.31 and 1.32, major and minor are that version.
func parseVersion(body []byte) Version {
	var info struct{ GitVersion, Major, Minor, EmulationMajor, EmulationMinor string }
	if json.Unmarshal(body, &info) != nil {
		return Version{}
	}
	program := release.FindStringSubmatch(info.GitVersion)
	if program == nil {
		return Version{}
	}
	v := Version{Release: info.GitVersion}
	for _, served := range []string{info.EmulationMajor + "." + info.EmulationMinor, info.Major + "." + info.Minor, program[1]} {
		if m := minorRelease.FindStringSubmatch(served); m != nil {
			major, _ := strconv.ParseUint(m[1], 10, 16) // three digits fit
			minor, _ := strconv.ParseUint(m[2], 10, 16)
			v.Major, v.Minor = uint(major), uint(minor)
			break
		}
	}
	return v
}
