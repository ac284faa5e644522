package discovery

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Cache stores the discovered servers, the hosts and the cluster's UID in files, so that the next
// process finds the cluster while the kubeconfig's server is down. A cached address is verified like a
// newly discovered one.
type Cache struct {
	Directory string // empty if nothing is saved
	Log       *zap.Logger
}

// The name prefixes of the cache files.
const (
	serversFile  = "servers" // one IP:port on each line
	hostsFile    = "hosts"   // see hosts.Service.Memory
	uidFile      = "cluster"
	levelsFile   = "levels"   // one UID on each line: see [verify.Tracker.Levels]
	excludedFile = "excluded" // one host:port on each line: see [verify.Exclusions]
	foreignFile  = "foreign"  // likewise; it may be missing beside the others
)

// LoadUID returns the saved UID of the cluster with the given [auth.Endpoint.Origin], or "" if none
// was saved.
func (m Cache) LoadUID(origin string) string {
	uid, complete := strings.CutSuffix(string(m.read(uidFile, origin)), "\n")
	if !complete || !hosts.Plain(uid) {
		return ""
	}
	return uid
}

// SaveUID saves what LoadUID returns.
func (m Cache) SaveUID(origin, uid string) { m.write(uidFile, origin, []byte(uid+"\n")) }

// LoadLevels returns the saved [verify.Tracker.Levels].
func (m Cache) LoadLevels(origin string) (uids []string) {
	for line := range strings.Lines(string(m.read(levelsFile, origin))) {
		if uid, complete := strings.CutSuffix(line, "\n"); complete && uid != "" && hosts.Plain(uid) {
			uids = append(uids, uid)
		}
	}
	return uids
}

// SaveLevels saves what LoadLevels returns.
func (m Cache) SaveLevels(origin string, uids []string) {
	m.write(levelsFile, origin, []byte(strings.Join(uids, "\n")+"\n"))
}

// LoadExcluded returns the addresses that belong to another cluster, or may do so.
func (m Cache) LoadExcluded(origin string) verify.Exclusions {
	return verify.Exclusions{
		All:     strings.Fields(string(m.read(excludedFile, origin))),
		Foreign: strings.Fields(string(m.read(foreignFile, origin))),
	}
}

// SaveExcluded saves what LoadExcluded returns.
func (m Cache) SaveExcluded(origin string, e verify.Exclusions) {
	m.write(foreignFile, origin, []byte(strings.Join(e.Foreign, "\n")+"\n"))
	m.write(excludedFile, origin, []byte(strings.Join(e.All, "\n")+"\n"))
}

// LoadHosts returns the saved [hosts.Service.Memory].
func (m Cache) LoadHosts(origin string) []byte { return m.read(hostsFile, origin) }

// SaveHosts saves what LoadHosts returns.
func (m Cache) SaveHosts(origin string, memory []byte) { m.write(hostsFile, origin, memory) }

// primaryListedLine encodes [ServerList.PrimaryListed]. Readers of the format skip other lines that are not addresses.
const primaryListedLine = "kubeconfig-server-listed\n"

// unlistedLine encodes an entry of [ServerList.unlisted] as its address and Unix time.
const unlistedLine = "unlisted %s %d\n"

// Load returns the servers that were last discovered.
func (m Cache) Load(e *auth.Endpoint) (list ServerList) {
	for line := range strings.Lines(string(m.read(serversFile, e.Origin))) {
		if a, err := netip.ParseAddrPort(strings.TrimSpace(line)); err == nil && strings.HasSuffix(line, "\n") {
			list.Addresses = append(list.Addresses, a.String())
		}
		if s, ok := parseUnlisted(line); ok && !s.expired(time.Now()) && !slices.Contains(list.All(), s.address) {
			list.unlisted = lastN(append(list.unlisted, s), maxUnlisted)
		}
		list.PrimaryListed = list.PrimaryListed || line == primaryListedLine || line == upstream.HostPort(e.URL)+"\n"
	}
	return list
}

func parseUnlisted(line string) (s listChange, ok bool) {
	var seconds int64
	if _, err := fmt.Sscanf(line, unlistedLine, &s.address, &seconds); err != nil {
		return s, false
	}
	s.at = time.Unix(min(seconds, time.Now().Unix()), 0)
	_, err := netip.ParseAddrPort(s.address)
	return s, err == nil
}

// CachedServers is what the discovery of a running or earlier process has found, for commands that
// run no discovery.
type CachedServers struct {
	Listed, Unlisted []string // IP:port
	PerNode          bool     // the servers may have per-node certificates: see [endpoints.AcceptNodeCertificate]
	UID              string   // the cluster's; empty if it is not known
	Levels           []string // see [verify.Tracker.Levels]
}

// ReadCache returns the servers that are cached in directory for a kubeconfig.
func ReadCache(directory string, e *auth.Endpoint) CachedServers {
	if !VerifiesCerts(e) {
		return CachedServers{}
	}
	cache := Cache{directory, zap.NewNop()}
	list := cache.Load(e)
	return CachedServers{list.Addresses, addressesOf(list.unlisted), list.PrimaryListed, cache.LoadUID(e.Origin), cache.LoadLevels(e.Origin)}
}

// ExportCache returns the files, by name, with which another host starts from what is cached in directory. They have
// the listed servers that are not excluded, and the cluster's UID. If that is unknown, there are none, because another
// cluster with the same CA could have taken over an address.
func ExportCache(directory string, e *auth.Endpoint) map[string][]byte {
	cache := Cache{directory, zap.NewNop()}
	uid := cache.LoadUID(e.Origin)
	if uid == "" {
		return nil
	}
	own := cache.Load(e)
	exclusions := cache.LoadExcluded(e.Origin)
	excluded := slices.Concat(exclusions.All, exclusions.Foreign)
	list := ServerList{
		Addresses:     slices.DeleteFunc(own.Addresses, func(a string) bool { return slices.Contains(excluded, a) }),
		PrimaryListed: own.PrimaryListed,
	}
	return map[string][]byte{fileName(uidFile, e.Origin): []byte(uid + "\n"), fileName(serversFile, e.Origin): list.encode(e)}
}

// Save saves the discovered servers.
func (m Cache) Save(e *auth.Endpoint, list ServerList) {
	m.write(serversFile, e.Origin, list.encode(e))
}

func (list ServerList) encode(e *auth.Endpoint) []byte {
	text := []byte(strings.Join(list.Addresses, "\n") + "\n")
	if list.PrimaryListed && !slices.Contains(list.Addresses, upstream.HostPort(e.URL)) {
		text = append(text, primaryListedLine...)
	}
	for _, s := range list.unlisted {
		text = fmt.Appendf(text, unlistedLine, s.address, s.at.Unix())
	}
	return text
}

// fileName returns the name of a cache file for an [auth.Endpoint.Origin].
func fileName(prefix, origin string) string {
	digest := sha256.Sum256([]byte(origin))
	return fmt.Sprintf("%s-%x", prefix, digest[:8])
}

func (m Cache) file(prefix, origin string) string {
	return filepath.Join(m.Directory, fileName(prefix, origin))
}

func (m Cache) read(name, origin string) []byte {
	if m.Directory == "" {
		return nil
	}
	text, err := bounded.ReadFile(m.file(name, origin))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.Log.Warn("cannot read which API servers were discovered earlier; discovering them again", zap.Error(err))
	}
	return text
}

func (m Cache) write(name, origin string, text []byte) {
	if m.Directory == "" {
		return
	}
	err := os.MkdirAll(m.Directory, 0o700)
	if err == nil {
		err = fileperm.WriteSecret(m.file(name, origin), text)
	}
	if err != nil {
		m.Log.Warn("cannot save the discovered API servers: a start while the kubeconfig's server is down will not find them",
			zap.Error(err))
	}
}
