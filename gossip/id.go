package gossip

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

// UpstreamID identifies an API server to all nodes, whatever name it has on each of them: the first 16 hexadecimal
// digits of the SHA-256 of its URL and of its CA certificates, in PEM. The order of the certificates does not
// matter, nor do comments between them; nor do a default port, letter case and a trailing slash in the URL.
func UpstreamID(server string, caPEM []byte) string {
	digest := sha256.New()
	fmt.Fprintf(digest, "kuberelay upstream\x00%s\x00", canonicalURL(server))
	var certificates [][]byte
	for rest := caPEM; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		sum := sha256.Sum256(block.Bytes)
		certificates = append(certificates, sum[:])
	}
	slices.SortFunc(certificates, slices.Compare)
	if certificates == nil {
		digest.Write(caPEM)
	}
	for _, sum := range slices.CompactFunc(certificates, slices.Equal) {
		digest.Write(sum)
	}
	return hex.EncodeToString(digest.Sum(nil)[:wire.IDBytes])
}

func canonicalURL(server string) string {
	u, err := url.Parse(server)
	if err != nil || u.Host == "" {
		return server
	}
	scheme := strings.ToLower(u.Scheme)
	port := u.Port()
	if port == "" {
		port = map[string]string{"https": "443", "http": "80"}[scheme]
	}
	host := strings.TrimSuffix(strings.ToLower(u.Hostname()), ".")
	return scheme + "://" + host + "|" + port + strings.TrimRight(u.EscapedPath(), "/")
}

// ClientID identifies a client to all nodes: the first 16 hexadecimal digits of a SHA-256 of its name.
func ClientID(name string) string { return nameID("client", name) }

// GrantID identifies a requestable grant to all nodes. Each combination of client, cluster and policy has its own
// ID. For one person of a client, client is CLIENT/PERSON.
func GrantID(client, cluster, policy string) string { return nameID("grant", client, cluster, policy) }

// nameID returns the first 16 hexadecimal digits of the SHA-256 of names, none of which
// has a NUL.
func nameID(kind string, names ...string) string {
	sum := sha256.Sum256([]byte("kuberelay " + kind + "\x00" + strings.Join(names, "\x00")))
	return hex.EncodeToString(sum[:wire.IDBytes])
}
