package docs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"

	"github.com/kuberelay/kuberelay/test/lab"
)

// recoveryPage takes place on two hosts with two clusters. It comes last, because it deletes the
// service accounts of all installations.
const recoveryPage = "docs/recovery.md"

// changeChecks are the steps of testdata/recovery.sh, each after the block that has a text.
var changeChecks = []struct{ after, step string }{
	{"kuberelay revoke", "left"}, {"--group=support", "group"}, {"staging --replace", "rebuilt"}, {"clusters remove", "retired"},
	{"tar -xzf", "restored"}, {"kuberelay join", "replaced"}, {"host.yaml", "renamed"}, {"next.yaml", "alone"}, {"delete -A", "uninstalled"},
}

// changes sets up the service that the page assumes, and checks what its recipes do.
type changes struct {
	*reader
	checked     int            // how many of changeChecks are done
	audit       *lab.AuditTail // of the cluster that is added after staging is retired
	restore     string         // the page's command
	stopTraffic func()
}

func startChanges(ctx context.Context, t *testing.T, r *reader) *changes {
	c := &changes{reader: r}
	var err error
	c.audit, err = c.startCluster(ctx, t, "staging-admin.kubeconfig", "10.2.0.254:6444").TailAudit()
	check(t, err)
	c.startCluster(ctx, t, "rebuilt.kubeconfig", "10.2.0.254:6445")
	check(t, os.Rename(c.file("admin.kubeconfig"), c.file("prod-admin.kubeconfig")))
	check(t, c.step(ctx, t, "setup "+c.startIssuer(t)+" "+r.box.cluster.CAFile()))
	c.stopTraffic = useProd(t)
	return c
}

// file returns the path of a file in root's directory on the first host.
func (c *changes) file(name string) string { return c.machines.path(machineNames[0], "home", name) }

// startCluster starts a cluster at an address, and writes its administrator's kubeconfig.
func (c *changes) startCluster(ctx context.Context, t *testing.T, kubeconfig, address string) *lab.Lab {
	l, err := lab.Start(ctx, lab.Options{Servers: 1, Nodes: 1, AuditLog: true})
	check(t, err)
	f := &front{address: address, server: l.Servers[0]}
	t.Cleanup(func() {
		f.cut()
		check(t, l.Close())
	})
	text, err := f.kubeconfig(l)
	check(t, errors.Join(err, f.open(), l.PublishEndpoints(ctx, address), os.WriteFile(c.file(kubeconfig), []byte(text), 0o600)))
	return l
}

// startIssuer starts an issuer, writes the ID tokens of Ann and Sam, and returns its URL.
func (c *changes) startIssuer(t *testing.T) string {
	certificate, key, err := c.box.cluster.IssueServing("issuer", "10.2.0.254")
	check(t, err)
	l, err := net.Listen("tcp", "10.2.0.254:0")
	check(t, err)
	issuer := fakeissuer.New(t)
	issuer.URL = "https://" + l.Addr().String()
	server := &http.Server{Handler: issuer}
	go server.ServeTLS(l, certificate, key)
	t.Cleanup(func() { server.Close() })
	for name, groups := range map[string][]string{"ann": {"data"}, "sam": {"data", "support"}} {
		token := issuer.IDToken(map[string]any{"sub": name, "email": name + "@example.org", "email_verified": true, "groups": groups})
		check(t, os.WriteFile(c.file(name+".jwt"), []byte(token), 0o600))
	}
	return issuer.URL
}

func (c *changes) step(ctx context.Context, t *testing.T, arguments string) error {
	script := filepath.Join(c.machines.bin, "..", "recovery.sh")
	return c.do(ctx, t, block{file: "recovery.sh", kind: "sh", lines: []string{script + " " + arguments}})
}

// after checks the effect of a block that was just run.
func (c *changes) after(ctx context.Context, t *testing.T, b block) error {
	if c.checked == len(changeChecks) || !strings.Contains(strings.Join(b.lines, "\n"), changeChecks[c.checked].after) {
		return nil
	}
	step := changeChecks[c.checked].step
	c.checked++
	switch step {
	case "restored":
		c.restore = b.commands()[1]
	case "alone":
		c.stopTraffic()
		step += " '" + c.restore + "'"
		check(t, errors.Join(c.machines.replace(ctx, "bastion-1"), c.machines.replace(ctx, "bastion-2")))
	}
	return c.step(ctx, t, step)
}

// finish checks that each recipe was found, and that only the new cluster's own context has reached it.
func (c *changes) finish(t *testing.T) {
	c.stopTraffic()
	if c.checked < len(changeChecks) {
		t.Errorf("no block has %q", changeChecks[c.checked].after)
	}
	events, err := c.audit.Next()
	check(t, err)
	for name, want := range map[string]bool{"meant-kubectl": true, "meant-raw": true, "meant-proxy": true, "astray": false} {
		if got := slices.ContainsFunc(events, func(e lab.AuditEvent) bool { return strings.Contains(e.RequestURI, name) }); got != want {
			t.Errorf("the new cluster has got a request for %s: %t", name, got)
		}
	}
}

// useProd reads from prod through the laptop's proxy until it is stopped. No request may fail.
func useProd(t *testing.T) (stop func()) {
	get := func() error {
		answer, err := (&http.Client{Timeout: time.Minute}).Get("http://10.2.0.5:8001/api/v1/namespaces/default/pods/web")
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		if answer.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", answer.Status, body)
		}
		return err
	}
	ended := make(chan struct{})
	var work sync.WaitGroup
	work.Go(func() {
		for n, tick := 1, time.Tick(50*time.Millisecond); ; n++ {
			if err := get(); err != nil {
				t.Errorf("request %d to prod: %v", n, err)
				return
			}
			select {
			case <-tick:
			case <-ended:
				t.Logf("none of %d requests to prod has failed", n)
				return
			}
		}
	})
	return sync.OnceFunc(func() {
		close(ended)
		work.Wait()
	})
}
