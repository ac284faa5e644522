// Package kubeversion reads an API server's response to GET /version.
package kubeversion

import (
	"encoding/json"
	"regexp"
	"strconv"
	"sync"
)

// Version is an API server's version. It is zero if the server does not report one.
type Version struct {
	// Release is the program's version, such as v1.33.4-eks-e386d34.
	Release string
	// Major and Minor are the version whose API it serves, which may be emulated (KEP-4330).
	Major, Minor uint
}

// AtLeast reports whether the server has the API of the given version, or a later one.
func (v Version) AtLeast(major, minor uint) bool {
	if v.Major != major {
		return v.Major > major
	}
	return v.Minor >= minor
}

var (
	// release matches gitVersion. It allows only characters that are safe in logs, terminals and metric
	// labels.
	release = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^v?(\d{1,3}\.\d{1,3})[-+.\w]{0,56}$`) })
	// minorRelease allows for the "33+" of builds with patches.
	minorRelease = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(\d{1,3})\.(\d{1,3})\+?$`) })
)

// Parse reads version.Info of k8s.io/apimachinery. Since 1.33 it has fields for the
// emulated version; in 1.31 and 1.32, major and minor are that version.
func Parse(body []byte) Version {
	var info struct{ GitVersion, Major, Minor, EmulationMajor, EmulationMinor string }
	if json.Unmarshal(body, &info) != nil {
		return Version{}
	}
	var program string
	if m := release().FindStringSubmatch(info.GitVersion); m != nil {
		program = m[1]
	} else if info.GitVersion != "" {
		return Version{}
	}
	v := Version{Release: info.GitVersion}
	for _, served := range []string{info.EmulationMajor + "." + info.EmulationMinor, info.Major + "." + info.Minor, program} {
		if m := minorRelease().FindStringSubmatch(served); m != nil {
			major, _ := strconv.ParseUint(m[1], 10, 16) // three digits fit
			minor, _ := strconv.ParseUint(m[2], 10, 16)
			v.Major = uint(major)
			v.Minor = uint(minor)
			break
		}
	}
	return v
}
