package setup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/yamledit"
)

// edit returns the text of a configuration with the cluster, its credential, listener and grants.
func (r *AddedCluster) edit(
	ctx context.Context, o ClusterOptions, old *config.Configuration, used usedPorts, file *yamledit.Document,
) ([]byte, error) {
	file.Root.Field("clusters").Add(fmt.Sprintf("name: %q\nkubeconfig: {path: %q}", o.Name, r.Kubeconfig))
	file.Root.List("credentials").Add(fmt.Sprintf("{name: %q, tokenFile: %q}", o.Name, r.Token))
	r.copyGrants(o, old, file.Root.Field("clients"))
	if err := r.addListeners(ctx, o, old, used, file.Root.Field("listeners")); err != nil {
		return nil, err
	}
	text, err := file.Encode()
	if err != nil {
		return nil, err
	}
	r.Configuration, err = config.Parse(text, r.Config)
	if problems, ok := errors.AsType[strictyaml.Problems](err); ok {
		return nil, fmt.Errorf("the cluster %q would make the configuration invalid, so nothing was changed: %s: %w",
			o.Name, problems[0].Path, problems[0].Err)
	}
	return text, err
}

// copyGrants copies each client's grants for the cluster o.GrantsLike to the new cluster.
func (r *AddedCluster) copyGrants(o ClusterOptions, old *config.Configuration, clients yamledit.Node) {
	for i := range old.Clients {
		for j, g := range old.Clients[i].Grants {
			if g.Cluster != o.GrantsLike {
				continue
			}
			if storedFile(old, g.Credential) != "" { // a copy of the grant would make the user kuberelay's service account
				r.Warnings = append(r.Warnings, fmt.Sprintf("%s has their own credential for %s, so that grant is not copied: "+
					"run kuberelay users add %[1]s --cluster=%[3]s --credential-from=KUBECONFIG", old.Clients[i].Name, g.Cluster, o.Name))
				continue
			}
			grants := clients.Item(i).Field("grants")
			grant := grants.Item(j).Clone()
			grant.Set("cluster", strconv.Quote(o.Name))
			if !credentialOf(old, g.Credential).Caller { // clients' own tokens are passed on to any cluster
				grant.Set("credential", strconv.Quote(o.Name))
			}
			grants.AddNode(grant)
			r.Granted = append(r.Granted, old.Clients[i].Name)
		}
	}
	r.Granted = slices.Compact(r.Granted)
}

func credentialOf(cfg *config.Configuration, name string) *auth.CredentialConfig {
	for i := range cfg.Credentials {
		if cfg.Credentials[i].Name == name {
			return &cfg.Credentials[i]
		}
	}
	return nil
}

// addListeners copies the listener that kubectl uses, and the other shared listeners of the same cluster,
// to new ports for the new cluster. A cluster needs its own port because some clients drop /clusters/NAME
// from a server's URL.
func (r *AddedCluster) addListeners(
	ctx context.Context, o ClusterOptions, old *config.Configuration, used usedPorts, list yamledit.Node,
) error {
	first := listenerForKubectl(old)
	if first < 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("no shared listener has a TCP port, so %s has got no port of its own: add a listener with cluster: %[1]s", o.Name))
		return nil
	}
	models := []int{first}
	for i := range old.Listeners {
		if l := &old.Listeners[i]; i != first && isSharedTCP(l) && l.Cluster != "" && l.Cluster == old.Listeners[first].Cluster {
			models = append(models, i)
		}
	}
	held := ports(old)
	wanted := o.Port
	for port, cluster := range used {
		if reclaimed := port == o.Port && cluster == o.Name; held[port] == "" && !reclaimed {
			held[port] = "every context of the former cluster " + cluster
		}
	}
	for _, i := range models {
		model := &old.Listeners[i]
		port, err := r.choosePort(ctx, held, model.Address, wanted)
		if err != nil {
			return err
		}
		name := strings.TrimSuffix(model.Name, "-"+model.Cluster) + "-" + o.Name
		held[port] = name
		wanted = 0
		entry := list.Item(i).Clone()
		entry.Set("name", strconv.Quote(name))
		entry.Set("cluster", strconv.Quote(o.Name))
		if address := entry.Field("address"); address.Node != nil && strings.HasPrefix(address.Value, "systemd:") {
			address.SetText(model.Address) // kuberelay opens the new port itself
		}
		for _, key := range []string{"address", "advertiseURL"} {
			if value := entry.Field(key); value.Node != nil {
				value.SetText(withPort(value.Value, port))
			}
		}
		if shared, _ := hosts.ParseSharedName(model.SharedName); shared.Port != "" {
			entry.Remove("sharedName")
			r.Warnings = append(r.Warnings, fmt.Sprintf("%s leads only to the listener %s, where %s has the path /clusters/%[3]s: see docs/one-name.md",
				model.SharedName, model.Name, o.Name))
		} else if shared.Host != "" {
			r.Warnings = append(r.Warnings, fmt.Sprintf("if %s is a load balancer, have it pass the port %d on as well",
				shared.Host, port))
		}
		list.AddNode(entry)
		if own, _ := portOf(model.Address); model.AdvertiseURL != "" && withPort(model.AdvertiseURL, own) != model.AdvertiseURL {
			r.Warnings = append(r.Warnings, fmt.Sprintf("clients reach the listener %s at another port than its own: pass the port %d on as well, or change the advertiseURL of %s",
				model.Name, port, name))
		}
		r.Listeners = append(r.Listeners, NewListener{name, port})
	}
	return nil
}

func isSharedTCP(l *config.Listener) bool {
	_, isTCP := portOf(l.Address)
	return isTCP && l.Mode == config.Shared
}

// listenerForKubectl returns the index of the shared listener with a TCP port that most clients
// can use: the first that is advertised, or else has TLS; -1 if there is none.
func listenerForKubectl(cfg *config.Configuration) int {
	for _, suits := range []func(*config.Listener) bool{
		func(l *config.Listener) bool { return l.AdvertiseURL != "" },
		func(l *config.Listener) bool { return l.TLS != nil },
		func(*config.Listener) bool { return true },
	} {
		for i := range cfg.Listeners {
			if l := &cfg.Listeners[i]; isSharedTCP(l) && suits(l) {
				return i
			}
		}
	}
	return -1
}

// choosePort returns wanted if that port is free on the host in address. If wanted is zero, it returns the
// first free port above the port in address that needs no privileges. held maps reserved ports to their use.
func (r *AddedCluster) choosePort(ctx context.Context, held map[int]string, address string, wanted int) (int, error) {
	const most = 100
	host, _ := splitAddress(address)
	if wanted != 0 {
		warnings, err := checkAvailable(ctx, net.JoinHostPort(host, strconv.Itoa(wanted)))
		if held[wanted] != "" {
			err = errors.New(held[wanted] + " has it")
		}
		if err != nil {
			return 0, fmt.Errorf("the port %d is taken (%w): choose another with --port, or leave that out for the next free one",
				wanted, err)
		}
		r.Warnings = append(r.Warnings, warnings...)
		return wanted, nil
	}
	last, _ := portOf(address)
	if last+1 < firstUnprivilegedPort {
		last = usualPort
	}
	for port := last + 1; port <= min(last+most, math.MaxUint16); port++ {
		if held[port] == "" && checkBindable(ctx, net.JoinHostPort(host, strconv.Itoa(port))) == nil {
			return port, nil
		}
	}
	return 0, fmt.Errorf("none of the ports after %d is free: choose one with --port", last)
}

// usualPort is the port that kuberelay init gives the listener for kubectl.
const usualPort = 8443

// withPort sets the port of an address, or of a URL that has no path.
func withPort(text string, port int) string {
	text = strings.TrimSuffix(text, "/")
	if host, old, _ := strings.CutLast(text, ":"); strings.Trim(old, "0123456789") == "" {
		text = host
	}
	return text + ":" + strconv.Itoa(port)
}
