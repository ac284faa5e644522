package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
	"github.com/kuberelay/kuberelay/internal/testing/pki"

	"github.com/kuberelay/kuberelay/test/lab"
)

// service is two hosts that run kuberelay serve, and a laptop's kuberelay proxy that was told
// of the first one only.
type service struct {
	hosts  [2]*host
	laptop *relay
	egress *egress // the first host's way to the cluster
}

// host is a kuberelay serve. Its relay.url is for local users.
type host struct {
	relay
	name       string
	advertised string // https://127.0.0.1:PORT
	gossip     string // IP:port
	relaying   string // IP:port
}

const hostFormat = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: lab, kubeconfig: {path: "%[12]s/%[1]s.kubeconfig"}, servers: [%[2]s]}
credentials:
- {name: admin, kubeconfig: {path: "%[12]s/%[1]s.kubeconfig"}}
policies:
- name: everything
  rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}, {verbs: ["*"], nonResourceURLs: ["*"]}]
clients:
- name: alice
  match: [{tokenSHA256: "%[3]x"}]
  grants: [{cluster: lab, credential: admin, policy: everything}]
  limits: {requestsPerSecond: 500, burst: 1000, maxInFlight: 500}
listeners:
- {name: people, address: %[4]q, advertiseURL: "https://%[4]s", mode: shared, cluster: lab, identify: [bearer], tls: {certFile: %[5]q, keyFile: %[6]q}}
- {name: local, address: %[7]q, mode: single, cluster: lab}
admin: {address: %[8]q}
gossip:
  nodeName: %[1]s
  bindAddress: %[9]q
  peers: [%[10]q]
  secretKeyFiles: ["%[12]s/gossip.key"]
  relay: {bindAddress: %[11]q, certFile: "%[12]s/%[1]s.crt", keyFile: "%[12]s/%[1]s.key", caFile: "%[12]s/relay-ca.crt"}
`

const kubeconfigFormat = `apiVersion: v1
kind: Config
clusters: [{name: lab, cluster: {server: %q, certificate-authority: %q, proxy-url: %q}}]
users: [{name: user, user: {token: %q}}]
contexts: [{name: lab, context: {cluster: lab, user: user}}]
current-context: lab
`

// startService returns when the laptop knows both hosts. Files and logs are in the lab's
// directory.
func startService(ctx context.Context, l *lab.Lab, program string) (_ *service, err error) {
	s := &service{}
	dir := filepath.Join(l.Dir, "hosts")
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("start two hosts (their logs are in %s): %w", dir, err), s.stop())
		}
	}()
	if err := s.prepare(l, dir); err != nil {
		return nil, err
	}
	start := func(r *relay, name string, args ...string) error {
		log, err := os.Create(filepath.Join(dir, name+".log"))
		if err != nil {
			return err
		}
		defer log.Close()
		cmd := exec.Command(program, args...)
		cmd.Env, cmd.Stdout, cmd.Stderr = []string{"HOME=" + dir}, log, log // with a cache of its own
		r.Process, err = launch.StartWith(l.StartChild, cmd)
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for _, h := range s.hosts {
		config := "--config=" + filepath.Join(dir, h.name+".yaml")
		if _, err := output(exec.CommandContext(ctx, program, "check", config)); err != nil {
			return nil, err
		}
		if err := start(&h.relay, h.name, "serve", config); err != nil {
			return nil, err
		}
	}
	for _, h := range s.hosts {
		if err := h.waitState(ctx, l.Servers[0].URL(), "READY"); err != nil {
			return nil, err
		}
	}
	// With round-robin, both hosts have requests to lose.
	if err := start(s.laptop, "laptop", "proxy", "--kubeconfig="+filepath.Join(dir, "laptop.kubeconfig"), "--policy=round-robin",
		"--port="+strings.TrimPrefix(s.laptop.url, "http://127.0.0.1:"), "--admin-address="+strings.TrimPrefix(s.laptop.admin, "http://")); err != nil {
		return nil, err
	}
	return s, s.laptop.waitState(ctx, s.hosts[1].advertised, "READY")
}

// prepare chooses the addresses, and writes the files into a new dir.
func (s *service) prepare(l *lab.Lab, dir string) (err error) {
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		return err
	}
	var addresses, urls []string
	for _, server := range l.Servers {
		addresses, urls = append(addresses, strings.TrimPrefix(server.URL(), "https://")), append(urls, server.URL())
	}
	if s.egress, err = startEgress(addresses); err != nil {
		return err
	}
	var taken []string
	free := func() string {
		for {
			address, failed := launch.FreeAddress("127.0.0.1:0")
			if err = errors.Join(err, failed); err != nil || !slices.Contains(taken, address) {
				taken = append(taken, address)
				return address
			}
		}
	}
	for i := range s.hosts {
		s.hosts[i] = &host{
			url: "http://" + free(), admin: "http://" + free(),
			name: fmt.Sprint("bastion-", i+1), advertised: "https://" + free(), gossip: free(), relaying: free(),
		}
	}
	s.laptop = &relay{url: "http://" + free(), admin: "http://" + free()}
	if err != nil {
		return err
	}
	cert, key, err := l.IssueServing("bastion", "127.0.0.1")
	if err != nil {
		return err
	}
	relays := pki.NewAuthority("relay-ca")
	files := map[string][]byte{"relay-ca.crt": relays.PEM}
	token := rand.Text()
	secret := sha256.Sum256([]byte(rand.Text()))
	files["gossip.key"] = base64.StdEncoding.AppendEncode(nil, secret[:])
	files["laptop.kubeconfig"] = fmt.Appendf(nil, kubeconfigFormat, s.hosts[0].advertised, l.CAFile(), "", token)
	for i, way := range []string{s.egress.url, ""} {
		h := s.hosts[i]
		pair := relays.Issue(h.name, pki.Relay(h.name))
		files[h.name+".crt"], files[h.name+".key"] = pair.PEM, pair.KeyPEM
		files[h.name+".kubeconfig"] = fmt.Appendf(nil, kubeconfigFormat, urls[0], l.CAFile(), way, l.Token("admin"))
		files[h.name+".yaml"] = fmt.Appendf(nil, hostFormat, h.name, strings.Join(urls[1:], ", "), sha256.Sum256([]byte(token)),
			strings.TrimPrefix(h.advertised, "https://"), cert, key, strings.TrimPrefix(h.url, "http://"), strings.TrimPrefix(h.admin, "http://"),
			h.gossip, s.hosts[1-i].gossip, h.relaying, dir)
	}
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	return err
}

// stop ends what has been started.
func (s *service) stop() error {
	var errs []error
	if s.laptop != nil {
		for _, r := range []*relay{s.laptop, &s.hosts[0].relay, &s.hosts[1].relay} {
			if r.Process != nil {
				errs = append(errs, r.stop())
			}
		}
	}
	if s.egress != nil {
		s.egress.stop()
	}
	return errors.Join(errs...)
}
