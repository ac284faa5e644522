package main

import (
	"context"
	"strings"

	"github.com/kuberelay/kuberelay/test/lab/internal/control"
)

// tour prints what to try and waits for ctx's end. Meanwhile the lab takes
// commands from other terminals.
func (d *demo) tour(ctx context.Context) error {
	command := control.Command(d.dir)
	kubectl := d.lab.Paths.Kubectl + " -s " + d.relay.url
	d.printf("\nkuberelay serves the lab's cluster on %s\n\n", d.relay.url)
	control.StatusOf(d.lab).Print(d.out)
	d.printf(`
Try in another terminal, in the root of the source tree:

  curl %[1]s/version
  curl %[1]s/api/v1/pods
  curl %[1]s/apis/apps/v1/deployments
  %[2]s get pods -w
  %[2]s exec %[3]s -- uname -a
  %[2]s logs -f %[3]s        # %[4]s log hello adds a line

What kuberelay thinks of its servers:

  bin/kuberelay status --admin=%[6]s
  curl %[5]s/api/v1/status
  curl %[5]s/metrics
  %[5]s/                     # the status page, in a browser

To disrupt a server, use its number in the list above:

  %[4]s kill 0               # or: kill -9 PID
  %[4]s start 0
  %[4]s stop 1               # SIGSTOP; cont 1 lets it go on
  %[4]s blackhole 2          # its packets vanish; heal 2 ends that
  %[4]s status
`, d.relay.url, kubectl, demoPod, command, d.relay.admin, strings.TrimPrefix(d.relay.admin, "http://"))
	if s := d.service; s != nil {
		d.printf(`
Two hosts, bastion-1 and bastion-2, serve the cluster too. Their client was told of bastion-1 only.
bastion-1 reaches the cluster by an egress proxy, so their configurations differ.
Open bastion-2's status page, %[1]s/, and take something away:

  curl -X POST %[2]s/cut     # bastion-1's way to the cluster; /heal gives it back
  curl %[3]s/api/v1/pods     # at bastion-1, which goes through bastion-2
  kill -9 %[4]d     # bastion-1
  curl %[5]s/api/v1/pods     # at the client, which goes on at bastion-2
`, s.hosts[1].admin, s.egress.url, s.hosts[0].url, s.hosts[0].Cmd.Process.Pid, s.laptop.url)
	}
	d.printf("\nCtrl-C ends it all.\n")
	return control.Serve(ctx, d.lab, nil)
}
