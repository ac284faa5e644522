//go:build slow

package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
)

// credentialSource is where a host gets a token.
type credentialSource int

const (
	fromFile credentialSource = iota
	fromPlugin
	// fromTokenRequest also stands for a plugin that is slow or hangs, because the simulated clock stops
	// while a process runs. Both have a timeout of 20 s.
	fromTokenRequest
)

const (
	fileTokenLifetime    = 365 * 24 * time.Hour
	fetchedTokenLifetime = 10 * time.Second
)

// hostCredential is one credential of one host.
type hostCredential struct {
	fleet  *fleet
	host   string
	name   string
	source credentialSource

	tokenRequests atomic.Int64

	mu    sync.Mutex
	fails bool          // guarded by mu; fetches fail
	delay time.Duration // guarded by mu; of a TokenRequest
}

func (h *fleetHost) addCredential(name string, source credentialSource) *hostCredential {
	f := h.fleet
	c := &hostCredential{fleet: f, host: h.name, name: name, source: source}
	h.credentials = append(h.credentials, c)
	f.mkdir(c.id())
	c.repair()
	switch source {
	case fromPlugin:
		f.opened.Go(func() {
			for f.pause(2 * time.Second) {
				c.renewPluginOutput()
			}
		})
	case fromTokenRequest:
		h.addCredential("requester", fromFile)
		f.api.serviceAccount = c
	}
	return c
}

func (c *hostCredential) id() string { return c.host + "-" + c.name }

// file returns the name of one of the credential's files in the world's directory.
func (c *hostCredential) file(name string) string { return filepath.Join(c.id(), name) }

func (c *hostCredential) tokenPath() string { return c.fleet.path(c.file("token")) }

func (c *hostCredential) plugin() *plugin { return &plugin{dir: c.fleet.path(c.id())} }

func (c *hostCredential) config() auth.CredentialConfig {
	entry := auth.CredentialConfig{Name: c.name}
	switch c.source {
	case fromFile:
		entry.TokenFile = c.tokenPath()
	case fromPlugin:
		command := c.plugin().config()
		entry.Exec = &auth.ExecConfig{Command: command.Command, Args: command.Args}
	case fromTokenRequest:
		entry.ServiceAccountToken = &auth.ServiceAccountToken{
			Credential: "requester", Cluster: cluster, Namespace: "default", ServiceAccount: "kuberelay",
		}
	}
	return entry
}

// useInKubeconfig gives a kubeconfig the same file or plugin. A kubeconfig cannot use a TokenRequest.
func (c *hostCredential) useInKubeconfig(k *rest.Config) {
	switch c.source {
	case fromFile:
		k.BearerToken = ""
		k.BearerTokenFile = c.tokenPath()
	case fromPlugin:
		k.BearerToken = ""
		k.ExecProvider = c.plugin().config()
	}
}

func (c *hostCredential) writeToken(lifetime time.Duration) {
	c.fleet.put(c.file("token"), c.fleet.api.issue(c, lifetime))
}

// fetchResponse returns an ExecCredential or a TokenRequest with a new token.
func (c *hostCredential) fetchResponse(apiVersion, kind string) string {
	token := c.fleet.api.issue(c, fetchedTokenLifetime)
	expires := time.Now().Add(fetchedTokenLifetime).UTC().Format(time.RFC3339)
	return fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"status":{"token":%q,"expirationTimestamp":%q}}`, apiVersion, kind, token, expires)
}

// renewPluginOutput prepares what the plugin prints, since a process cannot read the simulated clock.
func (c *hostCredential) renewPluginOutput() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.fails {
		c.fleet.put(c.file("answer"), c.fetchResponse(pluginAPI, "ExecCredential"))
	}
}

// fetches counts the runs of the plugin, or the TokenRequests.
func (c *hostCredential) fetches() int {
	if c.source == fromTokenRequest {
		return int(c.tokenRequests.Load())
	}
	runs, _ := os.ReadFile(c.fleet.path(c.file("runs"))) // it is missing before the first run
	return len(runs)
}

func (c *hostCredential) fetchFault() (fails bool, delay time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.fails, c.delay
}

func (c *hostCredential) setFetchFault(fails bool, delay time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fails = fails
	c.delay = delay
}

// Each of the following faults returns when the host's last token is of no more use.

func (c *hostCredential) reject() { c.fleet.api.reject(c) }

func (c *hostCredential) removeFile() {
	c.fleet.must(os.Remove(c.tokenPath()))
	time.Sleep(61 * time.Second)
}

func (c *hostCredential) expire() {
	const lifetime = 4 * time.Second
	c.writeToken(lifetime)
	time.Sleep(lifetime)
}

func (c *hostCredential) failFetches() {
	c.setFetchFault(true, 0)
	c.fleet.must(os.RemoveAll(c.fleet.path(c.file("answer"))))
	time.Sleep(fetchedTokenLifetime)
}

func (c *hostCredential) delayFetches(delay time.Duration) {
	c.setFetchFault(false, delay)
	time.Sleep(fetchedTokenLifetime)
}

// repair ends any of these faults.
func (c *hostCredential) repair() {
	c.setFetchFault(false, 0)
	switch c.source {
	case fromFile:
		c.writeToken(fileTokenLifetime)
	case fromPlugin:
		c.renewPluginOutput()
	}
}
