package gossip

import (
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

func TestValidate(t *testing.T) {
	valid := func() Config {
		return Config{
			BindAddress: "10.1.0.1:7946", NodeName: "bastion-1", Peers: []string{"10.1.0.2:7946"},
			SecretKeyFiles: []string{"/etc/kuberelay/gossip.key"}, AllowedCIDRs: []string{"10.1.0.0/24"},
		}
	}
	for name, c := range map[string]struct {
		change func(*Config)
		want   string // "": valid
	}{
		"the example of the design":        {func(*Config) {}, ""},
		"nothing at all":                   {func(c *Config) { *c = Config{} }, ""},
		"a key and nothing else":           {func(c *Config) { *c = Config{SecretKeyFiles: []string{"k"}} }, ""},
		"every address":                    {func(c *Config) { c.BindAddress = "0.0.0.0:7946" }, ""},
		"every address, by port alone":     {func(c *Config) { c.BindAddress = ":7946" }, ""},
		"a host without a port":            {func(c *Config) { c.BindAddress = "10.1.0.1" }, ""},
		"IPv6 with a port":                 {func(c *Config) { c.BindAddress = "[fd00::1]:7946" }, ""},
		"IPv6 without a port":              {func(c *Config) { c.BindAddress = "fd00::1" }, ""},
		"a host name to advertise":         {func(c *Config) { c.AdvertiseAddress = "bastion-1.example.org:7946" }, ""},
		"peers of every kind":              {func(c *Config) { c.Peers = []string{"a", "a.b:1", "fd00::2", "_g._tcp.b.c", "exec:list -a"} }, ""},
		"no key":                           {func(c *Config) { c.SecretKeyFiles = nil }, "secretKeyFiles: is missing"},
		"an empty name of a key file":      {func(c *Config) { c.SecretKeyFiles = []string{""} }, `secretKeyFiles: ""`},
		"one key file twice":               {func(c *Config) { c.SecretKeyFiles = []string{"a", "a"} }, "secretKeyFiles: a: is listed twice"},
		"nine keys":                        {func(c *Config) { c.SecretKeyFiles = strings.Split("abcdefghi", "") }, "secretKeyFiles: 9"},
		"an invalid port":                  {func(c *Config) { c.BindAddress = "10.1.0.1:99999" }, `bindAddress: "10.1.0.1:99999"`},
		"an invalid host":                  {func(c *Config) { c.BindAddress = "a b:7946" }, `bindAddress: "a b:7946"`},
		"every address advertised":         {func(c *Config) { c.AdvertiseAddress = "0.0.0.0:7946" }, "advertiseAddress:"},
		"any port advertised":              {func(c *Config) { c.AdvertiseAddress = "10.1.0.1:0" }, "advertiseAddress:"},
		"a name with a space":              {func(c *Config) { c.NodeName = "a b" }, `nodeName: "a b"`},
		"a name that is too long":          {func(c *Config) { c.NodeName = strings.Repeat("x", wire.MaxName+1) }, "nodeName:"},
		"a peer that is every address":     {func(c *Config) { c.Peers = []string{"a", "0.0.0.0"} }, `peers[1]: "0.0.0.0"`},
		"a peer on no port":                {func(c *Config) { c.Peers = []string{"10.1.0.2:0"} }, "peers[0]:"},
		"an empty command":                 {func(c *Config) { c.Peers = []string{"exec: "} }, "peers[0]:"},
		"an SRV record without a domain":   {func(c *Config) { c.Peers = []string{"_gossip._tcp"} }, "peers[0]:"},
		"too many peers":                   {func(c *Config) { c.Peers = strings.Split(strings.Repeat("a,", 64)+"a", ",") }, "peers: 65"},
		"an address in place of a network": {func(c *Config) { c.AllowedCIDRs = []string{"10.1.0.0"} }, `allowedCIDRs[0]: "10.1.0.0"`},
		"a network with bits of a host":    {func(c *Config) { c.AllowedCIDRs = []string{"10.1.0.7/24"} }, "did you mean 10.1.0.0/24"},
		"a label that is too long":         {func(c *Config) { c.Label = strings.Repeat("x", wire.MaxLabel+1) }, "label:"},
		"a label with a space":             {func(c *Config) { c.Label = "a b" }, "label:"},
		"two problems":                     {func(c *Config) { c.NodeName, c.Label = "a b", "a b" }, "nodeName: \"a b\": want letters, digits, dots, dashes and underscores\nlabel:"},
	} {
		t.Run(name, func(t *testing.T) {
			config := valid()
			c.change(&config)
			err := config.Validate()
			if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(unordered(err), c.want)) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}

// unordered puts the label's problem behind the name's.
func unordered(err error) string {
	lines := strings.Split(err.Error(), "\n")
	if len(lines) == 2 && strings.HasPrefix(lines[0], "label") {
		lines[0], lines[1] = lines[1], lines[0]
	}
	return strings.Join(lines, "\n")
}

func TestEnabled(t *testing.T) {
	if (Config{}).Enabled() {
		t.Error("an empty section is on")
	}
	for _, c := range []Config{{BindAddress: "a"}, {AdvertiseAddress: "a"}, {NodeName: "a"}, {Label: "a"}, {Peers: []string{"a"}}, {SecretKeyFiles: []string{"a"}}, {AllowedCIDRs: []string{"a"}}} {
		if !c.Enabled() {
			t.Errorf("%+v is off", c)
		}
	}
}

func TestNewRefusesInvalidConfigurations(t *testing.T) {
	for name, c := range map[string]Config{
		"nothing":            {},
		"no key":             {NodeName: "a"},
		"a missing key file": {NodeName: "a", SecretKeyFiles: []string{"/does/not/exist"}},
	} {
		if m, err := New(c, Options{}); err == nil {
			t.Errorf("%s: got %v", name, m)
		}
	}
	n := unstarted(t)
	if _, err := New(n.life.config, n.options); err == nil {
		t.Error("two meshes have their metrics in one registry")
	}
}

func TestCheck(t *testing.T) {
	file := keyFile(t, NewKey())
	for name, c := range map[string]struct {
		config Config
		want   string
	}{
		"nothing":             {Config{}, ""},
		"all is well":         {Config{BindAddress: "10.1.0.1", SecretKeyFiles: []string{file}}, ""},
		"an invalid section":  {Config{NodeName: "a"}, "secretKeyFiles: is missing"},
		"a missing key file":  {Config{BindAddress: "10.1.0.1", SecretKeyFiles: []string{file + ".gone"}}, "secretKeyFiles[0]:"},
		"an ambiguous host":   {Config{BindAddress: ":7946", SecretKeyFiles: []string{file}}, "specify one of 10.1.0.1 (eth0), 10.2.0.1 (eth1)"},
		"a network elsewhere": {Config{BindAddress: "10.1.0.1", SecretKeyFiles: []string{file}, AllowedCIDRs: []string{"10.9.0.0/16"}}, "allowedCIDRs: this node's own address, 10.1.0.1"},
	} {
		err := c.config.check(t.Context(), refusing{}, func() ([]transport.Candidate, error) {
			return []transport.Candidate{{IP: netip.MustParseAddr("10.1.0.1"), Interface: "eth0", Private: true}, {IP: netip.MustParseAddr("10.2.0.1"), Interface: "eth1", Private: true}}, nil
		})
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
	if err := (Config{BindAddress: "127.0.0.1", SecretKeyFiles: []string{file}, NodeName: "a"}).Check(t.Context()); err != nil {
		t.Errorf("on this host: %v", err)
	}
}

func TestNodeNameDefaultsToTheHostName(t *testing.T) {
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	if got := unstarted(t, named("")).name; got != host {
		t.Errorf("the node is %q on host %q", got, host)
	}
	if got := unstarted(t, named("bastion-1")).name; got != "bastion-1" {
		t.Errorf("the node is %q", got)
	}
}

func TestUpstreamID(t *testing.T) {
	const certA = "-----BEGIN CERTIFICATE-----\nMTIz\n-----END CERTIFICATE-----\n"
	const certB = "-----BEGIN CERTIFICATE-----\nNDU2\n-----END CERTIFICATE-----\n"
	id := UpstreamID("https://api.example.org:6443", []byte(certA+certB))
	for name, same := range map[string]string{
		"letter case":                    UpstreamID("HTTPS://API.example.org:6443", []byte(certA+certB)),
		"a slash at the end":             UpstreamID("https://api.example.org:6443/", []byte(certA+certB)),
		"a dot at the end":               UpstreamID("https://api.example.org.:6443", []byte(certA+certB)),
		"the order of the certificates":  UpstreamID("https://api.example.org:6443", []byte(certB+certA)),
		"text between them":              UpstreamID("https://api.example.org:6443", []byte("# A\n"+certA+"\n# B\n"+certB)),
		"a certificate that comes twice": UpstreamID("https://api.example.org:6443", []byte(certA+certB+certA)),
	} {
		if same != id {
			t.Errorf("%s makes another upstream", name)
		}
	}
	seen := map[string]string{id: "the first"}
	for name, other := range map[string]string{
		"another host":      UpstreamID("https://api2.example.org:6443", []byte(certA+certB)),
		"another port":      UpstreamID("https://api.example.org", []byte(certA+certB)),
		"another path":      UpstreamID("https://api.example.org:6443/k8s/clusters/c-1", []byte(certA+certB)),
		"another authority": UpstreamID("https://api.example.org:6443", []byte(certA)),
		"no authority":      UpstreamID("https://api.example.org:6443", nil),
		"no certificate":    UpstreamID("https://api.example.org:6443", []byte("garbage")),
		"no URL":            UpstreamID("::", nil),
		"a client":          ClientID("https://api.example.org:6443"),
	} {
		if seen[other] != "" {
			t.Errorf("%s is the same as %s", name, seen[other])
		}
		seen[other] = name
		if _, err := rawID(other); err != nil {
			t.Errorf("%s has the ID %q", name, other)
		}
	}
	if UpstreamID("https://api.example.org", nil) != UpstreamID("https://api.example.org:443", nil) {
		t.Error("the default port makes another upstream")
	}
	for _, bad := range []string{"", "0123", "0123456789ABCDEF", "0123456789abcdeg", "0123456789abcdef00"} {
		if _, err := rawID(bad); err == nil {
			t.Errorf("%q is a valid ID", bad)
		}
	}
}

func TestProfilesAreComplete(t *testing.T) {
	if diff := cmp.Diff(LAN(), Profile{}.withDefaults()); diff != "" {
		t.Errorf("the zero profile is not LAN's (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(quick(), quick().withDefaults()); diff != "" {
		t.Errorf("Quick leaves something out (-want +got):\n%s", diff)
	}
}
