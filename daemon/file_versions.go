package daemon

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
)

// maxFileVersions bounds [admin.ConfigStatus.FileVersions].
const maxFileVersions = 20

// withFileVersions returns versions with those of a loaded configuration's files that have changed. hash is that of
// the configuration file.
func withFileVersions(versions []admin.FileVersion, cfg *config.Configuration, hash string, now time.Time) []admin.FileVersion {
	latest := make(map[string]string)
	for _, v := range versions {
		latest[v.KeyFile] = v.FileHash
	}
	loaded := []admin.FileVersion{{FileHash: hash, LoadedAt: now}}
	for _, path := range cfg.Gossip.SecretKeyFiles {
		loaded = append(loaded, admin.FileVersion{KeyFile: path, FileHash: hashFile(path), LoadedAt: now})
	}
	changed := slices.DeleteFunc(loaded, func(v admin.FileVersion) bool { return v.FileHash == "" || v.FileHash == latest[v.KeyFile] })
	versions = slices.Concat(versions, changed)
	return versions[max(0, len(versions)-maxFileVersions):]
}
