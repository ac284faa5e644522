package architecture

// imports is the direction of imports: for each package, the packages of this
// module that its code may import. Tests may import more, see
// testImports.
//
//	cmd → cli → daemon → {config, proxy} → {balancer, auth, auth/…, audit, health, gossip, admin}
//
// The leaves do not depend on each other: func values and channels, set in
// daemon, connect them. A new package needs a line here; so does a new edge,
// and that line is what a review looks at.
var imports = map[string][]string{
	"admin": {"internal/net/neterr", "internal/cred/secret", "internal/net/connlimit", "internal/run/guard", "internal/text/message"},

	"audit": {"internal/os/fileperm", "internal/run/batch", "internal/run/stall"},

	"auth": {
		"auth/header", "auth/source", "internal/cred/secret", "internal/os/fileperm", "internal/os/filestate",
		"internal/run/guard", "internal/run/resting",
	},
	"auth/header": {"internal/cred/secret", "internal/text/message", "internal/text/wildcard"},
	"auth/identify": {
		"auth/header", "internal/cred/crl", "internal/cred/oidcclient", "internal/cred/secret", "internal/os/fileperm",
		"internal/os/subprocess", "internal/run/guard", "internal/text/message", "internal/text/textfile",
		"internal/text/wildcard",
	},
	"auth/limit":  {},
	"auth/policy": {"internal/kube/apigroups", "internal/text/message", "internal/text/wildcard"},
	"auth/source": {
		"auth/header", "internal/cred/secret", "internal/os/fileperm", "internal/os/subprocess", "internal/run/guard",
		"internal/text/textfile", "internal/text/message",
	},

	"balancer": {"internal/run/guard"},

	"cli": {
		"internal/net/neterr", "internal/cred/expiry", "auth", "internal/daemon/cluster",
		"admin", "audit", "auth/identify", "auth/policy", "config", "daemon", "gossip", "health", "proxy", "proxy/filter",
		"internal/cli/autostart", "internal/cli/enroll", "internal/cli/doctor", "internal/cli/issued", "internal/cli/logging", "internal/cli/login",
		"internal/cli/portforward", "internal/cli/rbac", "internal/cli/sdnotify", "internal/cli/sessions",
		"internal/cli/daemonuser", "internal/cli/runfiles", "internal/os/subprocess",
		"internal/cli/setup", "internal/cli/tracing", "internal/decision", "internal/cred/authority", "internal/cred/secret", "internal/daemon/configdiff",
		"internal/daemon/shells", "internal/hosts", "internal/kube/pin", "internal/net/listen", "internal/os/fileperm",
		"internal/recording", "internal/run/guard", "internal/run/stall", "internal/text/message",
		"internal/text/terminal", "internal/text/textfile",
		"internal/text/strictyaml",
	},

	"cmd/kuberelay": {"cli"},

	"config": {
		"admin", "audit", "auth", "auth/header", "auth/identify", "auth/limit", "auth/policy", "balancer", "gossip",
		"gossip/transport", "gossip/wire", "health", "proxy/filter", "proxy/hedge", "proxy/stream", "internal/cred/crl", "internal/cred/secret",
		"internal/decision", "internal/webhook", "internal/hosts", "internal/net/listen",
		"internal/os/fileperm", "internal/recording", "internal/relay", "internal/text/message",
		"internal/text/strictyaml", "internal/text/textfile", "internal/text/wildcard",
	},

	"daemon": {
		"internal/cred/authority", "internal/cred/crl", "internal/cred/expiry", "internal/text/textfile", "internal/daemon/credcheck",
		"admin", "audit", "auth", "auth/header", "auth/identify", "auth/limit", "auth/policy", "auth/source", "config",
		"gossip", "proxy", "proxy/filter", "proxy/flight", "proxy/static", "internal/daemon/configdiff",
		"internal/decision", "internal/daemon/enforce", "internal/daemon/faults", "internal/daemon/frontend",
		"internal/daemon/grant", "internal/daemon/lock", "internal/daemon/peering", "internal/daemon/quota",
		"internal/daemon/observe", "internal/daemon/revocation", "internal/daemon/shells", "internal/daemon/traffic",
		"internal/daemon/cluster", "internal/webhook", "internal/http/h1", "internal/hosts", "internal/kube/pin",
		"internal/net/listen", "internal/net/peercred", "internal/os/fileperm", "internal/os/filestate",
		"internal/passthrough", "internal/recording", "internal/relay", "internal/run/guard", "internal/run/stall",
		"internal/text/strictyaml",
		"internal/kube/whoami", "internal/run/resting",
		"internal/proxy/forward",
	},

	"gossip": {
		"gossip/join", "gossip/replica", "gossip/transport", "gossip/wire", "internal/os/fileperm", "internal/run/guard",
		"internal/run/logthrottle", "internal/run/stall", "internal/text/textfile",
	},
	"gossip/join": {
		"gossip/transport", "internal/os/fileperm", "internal/os/subprocess", "internal/run/guard", "internal/run/stall",
	},
	"gossip/replica":   {"gossip/wire"},
	"gossip/transport": {"internal/net/neterr", "internal/os/fileperm", "gossip/wire", "internal/run/guard"},
	"gossip/wire":      {},

	"health": {"internal/run/resting", "internal/net/neterr", "internal/hosts", "internal/net/silence", "internal/run/guard", "internal/run/stall", "internal/text/message", "internal/text/kubeversion"},

	"proxy": {
		"auth/limit", "balancer", "proxy/filter", "proxy/flight", "proxy/target", "proxy/upstream",
		"internal/proxy/admission", "internal/proxy/answer", "internal/proxy/forward", "internal/proxy/resume", "internal/run/guard",
	},
	"proxy/filter":   {},
	"proxy/flight":   {"proxy/upstream"},
	"proxy/frame":    {"internal/text/message"},
	"proxy/hedge":    {},
	"proxy/replay":   {},
	"proxy/share":    {"auth", "proxy/stream", "internal/http/h1", "internal/run/guard"},
	"proxy/static":   {},
	"proxy/stream":   {},
	"proxy/target":   {"balancer"},
	"proxy/upstream": {"auth", "internal/http/h1", "internal/http/h2client", "internal/net/hangup", "internal/net/rawio", "internal/net/silence"},

	"internal/cli/autostart":  {"internal/net/listen", "internal/net/peercred", "internal/cli/userfile", "internal/proxy/answer", "internal/run/guard"},
	"internal/cli/daemonuser": {"internal/decision", "config", "internal/os/fileperm", "internal/text/strictyaml"},
	"internal/cli/doctor": {
		"gossip", "internal/cli/issued", "internal/cred/authority", "internal/hosts",
		"internal/net/neterr", "internal/cred/expiry", "internal/daemon/configdiff", "internal/daemon/cluster",
		"admin", "auth", "auth/identify", "auth/source", "config", "internal/cli/rbac", "internal/cred/crl",
		"internal/cred/oidcclient", "internal/cred/secret", "internal/decision", "internal/kube/endpoints",
		"internal/os/fileperm", "internal/run/guard", "internal/text/textfile", "internal/text/message",
		"internal/text/strictyaml",
		"internal/text/kubeversion", "internal/kube/whoami", "auth/header",
	},
	"internal/cli/issued": {
		"admin", "auth/identify", "config", "internal/cred/authority", "internal/cred/crl", "internal/cred/expiry",
		"internal/os/fileperm", "internal/text/textfile",
	},
	"internal/cli/enroll":  {"internal/cli/userfile", "internal/cred/secret", "internal/hosts", "internal/text/message"},
	"internal/cli/logging": {"internal/run/guard"},
	"internal/cli/login": {
		"internal/cred/oidcclient", "internal/cred/secret", "internal/net/peercred", "internal/os/filelock",
		"internal/os/fileperm", "internal/run/guard", "internal/text/message",
	},
	"internal/cli/portforward": {"internal/net/duplex", "internal/net/neterr", "internal/run/guard", "internal/text/message"},
	"internal/cli/rbac":        {"auth", "auth/header", "auth/policy", "config", "internal/text/message", "internal/text/kubeversion", "internal/kube/whoami"},
	"internal/cli/runfiles":    {"internal/cred/authority", "internal/proxy/answer", "internal/run/guard"},
	"internal/cli/sdnotify":    {"internal/net/listen", "internal/run/guard"},
	"internal/cli/sessions":    {"internal/recording", "internal/text/terminal", "internal/text/textfile"},
	"internal/cli/setup":       {"internal/decision", "internal/hosts", "auth", "auth/header", "internal/text/message", "config", "gossip", "internal/cli/rbac", "internal/cred/authority", "internal/cred/crl", "internal/text/textfile", "internal/net/listen", "internal/os/filelock", "internal/os/fileperm", "internal/text/strictyaml"},
	"internal/cli/tracing":     {"internal/run/guard", "internal/text/textfile"},
	"internal/cli/userfile":    {"internal/os/fileperm"},

	"internal/cmd/manpages": {"cli"},
	"internal/cmd/schemagen": {"internal/recording",
		"admin", "audit", "auth", "auth/identify", "auth/policy", "config", "proxy/hedge", "proxy/stream",
		"internal/text/strictyaml",
	},
	"internal/cmd/testcount": {},

	"internal/cred/authority":  {"internal/os/fileperm", "internal/text/textfile"},
	"internal/cred/crl":        {"internal/os/fileperm", "internal/text/textfile"},
	"internal/cred/expiry":     {},
	"internal/cred/oidcclient": {},
	"internal/cred/secret":     {},

	"internal/daemon/configdiff": {"admin", "internal/cred/crl", "auth/identify", "auth/policy", "config", "internal/text/message"},
	"internal/decision": {
		"gossip", "internal/os/fileperm", "internal/os/filestate", "internal/run/stall", "internal/text/textfile",
	},
	"internal/daemon/enforce": {
		"admin", "auth/identify", "config", "gossip", "proxy", "proxy/flight", "internal/decision",
		"internal/daemon/lock", "internal/daemon/peering", "internal/daemon/cluster", "internal/run/stall",
	},
	"internal/daemon/faults": {"internal/run/resting", "admin", "internal/run/guard", "internal/run/logthrottle", "internal/run/stall"},
	"internal/daemon/frontend": {
		"internal/cred/expiry",
		"auth/identify", "config", "internal/cred/crl", "internal/http/h1", "internal/http/h2server",
		"internal/net/connlimit", "internal/net/listen", "internal/net/peercred", "internal/net/proxyheader", "internal/os/fileperm",
		"internal/os/filestate", "internal/passthrough", "internal/run/guard", "internal/run/logthrottle",
		"internal/text/textfile",
	},
	"internal/daemon/grant": {
		"admin", "audit", "auth/identify", "config", "gossip", "gossip/wire", "proxy", "internal/decision",
		"internal/daemon/lock", "internal/daemon/peering", "internal/webhook", "internal/run/stall",
		"internal/text/message",
	},
	"internal/daemon/credcheck": {"admin", "auth", "internal/run/guard", "internal/kube/whoami"},
	"internal/daemon/lock":      {"internal/run/stall"},
	"internal/daemon/peering": {
		"admin", "gossip", "internal/decision", "internal/daemon/cluster", "internal/hosts",
		"internal/run/guard", "internal/run/stall", "internal/text/message",
	},
	"internal/daemon/quota":   {"internal/hosts", "auth/limit", "gossip", "proxy", "proxy/flight", "internal/run/stall"},
	"internal/daemon/observe": {"admin", "audit", "proxy", "proxy/flight", "internal/recording", "internal/run/logthrottle"},
	"internal/daemon/revocation": {
		"admin", "auth/header", "auth/identify", "config", "gossip", "proxy", "internal/cred/secret", "internal/decision",
		"internal/daemon/enforce", "internal/daemon/grant",
	},
	"internal/daemon/shells":  {"admin", "internal/recording"},
	"internal/daemon/traffic": {"admin"},
	"internal/daemon/cluster": {
		"internal/run/resting",
		"internal/cred/crl", "internal/cred/expiry",
		"admin", "auth", "balancer", "config", "gossip", "health", "proxy", "proxy/hedge", "proxy/share", "proxy/stream",
		"proxy/upstream", "internal/http/h1", "internal/kube/apigroups", "internal/kube/endpoints",
		"internal/hosts", "internal/os/fileperm", "internal/passthrough", "internal/relay", "internal/relay/route",
		"internal/net/neterr", "internal/net/silence", "internal/run/guard", "internal/run/logthrottle", "internal/run/stall",
	},
	"internal/webhook": {"internal/os/fileperm", "internal/text/textfile"},

	"internal/http/h1":       {"internal/net/neterr", "internal/net/hangup", "internal/net/rawio", "internal/net/silence", "internal/run/batch", "internal/run/cancelable", "internal/run/guard"},
	"internal/http/h2client": {"internal/net/silence", "internal/run/guard"},
	"internal/http/h2server": {"internal/run/batch", "internal/run/cancelable", "internal/run/guard"},

	"internal/kube/apigroups":     {},
	"internal/kube/endpoints":     {"internal/run/guard"},
	"internal/hosts":              {},
	"internal/kube/namespacelist": {"internal/text/wildcard"},
	"internal/kube/pin":           {"auth", "health", "internal/hosts"},
	"internal/kube/whoami":        {"auth", "auth/header"},
	"internal/kube/writecheck":    {"auth/policy"},

	"internal/net/proxyheader": {},
	"internal/net/connlimit":   {"internal/net/neterr", "internal/net/proxyheader", "internal/net/rawio"},
	"internal/net/duplex":      {"internal/net/rawio", "internal/run/guard"},
	"internal/net/hangup":      {"internal/run/guard"},
	"internal/net/listen":      {"internal/net/neterr", "internal/os/fileperm"},
	"internal/net/neterr":      {},
	"internal/net/peercred":    {},
	"internal/net/rawio":       {},
	"internal/net/silence":     {"internal/run/guard"},

	"internal/os/filelock":   {},
	"internal/os/fileperm":   {"internal/text/message"},
	"internal/os/filestate":  {"internal/os/fileperm"},
	"internal/os/subprocess": {"internal/run/guard"},

	"internal/passthrough": {
		"balancer", "proxy", "proxy/flight", "proxy/upstream", "internal/net/connlimit", "internal/net/duplex", "internal/net/proxyheader",
		"internal/run/guard", "internal/run/logthrottle",
	},

	"internal/proxy/admission": {
		"admin", "audit", "auth", "auth/header", "auth/identify", "auth/limit", "auth/policy", "balancer",
		"proxy/filter", "proxy/flight", "proxy/target", "proxy/upstream", "internal/cred/secret", "internal/hosts",
		"internal/kube/namespacelist", "internal/text/message",
		"internal/kube/writecheck", "internal/proxy/answer", "internal/proxy/forward", "internal/recording",
		"internal/relay/route", "internal/run/cancelable", "internal/run/guard", "internal/run/logthrottle",
	},
	"internal/proxy/answer": {"auth/identify", "auth/limit", "auth/policy", "proxy/filter", "internal/text/message", "proxy/flight", "internal/hosts"},
	"internal/proxy/forward": {
		"internal/net/neterr", "auth", "auth/header", "auth/source", "balancer", "proxy/flight", "proxy/frame", "proxy/hedge", "proxy/replay",
		"proxy/share", "proxy/stream", "proxy/target", "proxy/upstream", "internal/http/h1", "internal/hosts",
		"internal/kube/apigroups", "internal/net/duplex", "internal/net/silence", "internal/proxy/answer", "internal/run/cancelable", "internal/run/guard",
	},
	"internal/proxy/resume": {
		"proxy/flight", "proxy/frame", "proxy/share", "proxy/stream", "internal/proxy/answer", "internal/proxy/forward", "internal/run/guard",
	},

	"internal/recording": {
		"auth/header", "proxy/flight", "internal/os/filelock", "internal/os/fileperm", "internal/run/guard",
		"internal/text/terminal", "internal/text/message",
	},

	"internal/relay": {
		"internal/cred/crl", "internal/cred/expiry", "internal/os/fileperm", "internal/os/filestate",
		"admin", "gossip", "gossip/transport", "gossip/wire", "internal/net/connlimit", "internal/net/duplex",
		"internal/net/rawio", "internal/run/guard", "internal/run/logthrottle", "internal/text/textfile",
	},
	"internal/relay/route": {},

	"internal/run/cancelable":  {},
	"internal/run/resting":     {},
	"internal/run/guard":       {},
	"internal/run/logthrottle": {},
	"internal/run/batch":       {},
	"internal/run/stall":       {"internal/run/guard"},

	"internal/testing/fakeapi":     {"internal/testing/pki", "internal/testing/port"},
	"internal/testing/fakeissuer":  {},
	"internal/testing/fakemanager": {},
	"internal/testing/firewall":    {},
	"internal/testing/h2wire":      {},
	"internal/testing/launch":      {},
	"internal/testing/leaktest":    {},
	"internal/testing/loadgen":     {},
	"internal/testing/overlay":     {},
	"internal/testing/pki":         {},
	"internal/testing/plant":       {"internal/run/guard"},
	"internal/testing/port":        {},
	"internal/testing/program":     {},
	"internal/testing/testdaemon": {
		"admin", "audit", "auth", "auth/identify", "auth/policy", "balancer", "config", "daemon", "health", "proxy",
		"proxy/filter", "proxy/hedge", "proxy/upstream", "internal/http/h1", "internal/kube/apigroups",
		"internal/proxy/admission", "internal/testing/fakeapi",
	},

	"internal/text/message":     {},
	"internal/text/strictyaml":  {"internal/cred/secret", "internal/text/message"},
	"internal/text/terminal":    {},
	"internal/text/kubeversion": {},
	"internal/text/textfile":    {},
	"internal/text/wildcard":    {},
}

// testImports are the packages that any test may import besides those that
// its package may, and its own.
var testImports = []string{"internal/testing/fakeapi", "internal/testing/fakeissuer", "internal/testing/fakemanager", "internal/testing/firewall", "internal/testing/h2wire", "internal/testing/pki", "internal/testing/plant", "internal/testing/port", "internal/testing/leaktest", "internal/testing/testdaemon"}

// testOnly are packages that the tests of one package may import besides, to make
// Configurations.
var testOnly = map[string][]string{
	"cli":                        {"internal/testing/launch"},
	"internal/cli/doctor":        {"internal/proxy/answer"},
	"internal/cli/enroll":        {"internal/cred/authority"},
	"daemon":                     {"balancer", "health", "proxy/hedge"},
	"internal/passthrough":       {"config", "daemon"},
	"internal/cli/setup":         {"admin", "internal/testing/loadgen"},
	"internal/daemon/configdiff": {"auth"},
	"internal/daemon/peering":    {"balancer", "config", "health"},
	"internal/daemon/observe":    {"auth/identify", "config"},
	"internal/daemon/revocation": {"internal/run/stall"},
	"proxy": {
		"config", "internal/kube/apigroups",
	},
	"internal/proxy/admission": {
		"config", "proxy", "proxy/stream",
	},
	"internal/proxy/forward": {
		"admin", "config", "proxy", "internal/proxy/admission",
	},
	"internal/proxy/resume": {
		"balancer", "config", "proxy", "proxy/upstream", "internal/kube/apigroups", "internal/proxy/admission",
	},
}

// A ban keeps an import out of packages that have a reason to live without it.
type ban struct {
	path   string   // what it is a prefix of, if it ends in a slash
	in     []string // packages; "..." for all
	except []string
	tests  bool // whether tests have the same reason
	why    string
}

var bans = []ban{
	{path: "net/http", in: []string{"balancer"}, why: "it is testable with a string as an upstream because it knows no HTTP"},
	{path: "net/http/httputil", in: []string{"..."}, why: "docs/adr/0002: the forward loop is our own"},
	{path: "os/signal", in: []string{"..."}, except: []string{"cli"}, why: "what is below cli can be embedded in another program"},
	{path: "github.com/stretchr/testify/", in: []string{"..."}, tests: true, why: "tests use the standard library and go-cmp"},
}

// The maximum number of lines of a Go file. Longer ones have more than one
// subject.
const (
	maxLines     = 500
	maxTestLines = 800
)

// forbiddenText is text that no file may have, with the reason. This file is exempt.
var forbiddenText = map[string]string{
	"TODO":     "unfinished",
	"FIXME":    "unfinished",
	"XXX:":     "unfinished",
	"//nolint": "the linter's exceptions stand in .golangci.yml, with their reasons",
	"|| true":  "a script does not ignore errors",
}
