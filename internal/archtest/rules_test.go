package archtest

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
	"cmd/kuberelay": {"cli"},
	"cli": {
		"daemon", "config", "admin", "auth/identify", "auth/policy", "gossip", "health", "proxy", "proxy/filter",
		"internal/doctor", "internal/guard", "internal/joined", "internal/listen", "internal/logging", "internal/login", "internal/notify", "internal/rights",
		"internal/secret", "internal/setup", "internal/stacks", "internal/textfile", "internal/tracing", "internal/trusted",
	},
	"daemon": {
		"config", "proxy", "proxy/filter", "proxy/flight", "proxy/static", "audit", "gossip", "gossip/wire", "admin",
		"auth", "auth/header", "auth/source", "auth/identify", "auth/limit", "auth/policy",
		"internal/decision", "internal/faults", "internal/few", "internal/filestate", "internal/frontend", "internal/guard", "internal/latest", "internal/listen",
		"internal/peer", "internal/peering", "internal/pulse", "internal/secret", "internal/throttle", "internal/trusted", "internal/upstreams", "internal/webhook",
	},
	"config": {
		"proxy/filter", "proxy/hedge", "proxy/stream", "balancer", "health", "audit", "gossip", "admin",
		"auth", "auth/header", "auth/identify", "auth/limit", "auth/policy",
		"internal/crl", "internal/decision", "internal/few", "internal/joined", "internal/listen", "internal/secret", "internal/strict", "internal/textfile", "internal/trusted", "internal/webhook",
	},
	"proxy": {
		"proxy/filter", "proxy/flight", "proxy/frame", "proxy/hedge", "proxy/replay", "proxy/share", "proxy/stream", "proxy/target", "proxy/upstream",
		"balancer", "audit", "auth", "auth/header", "auth/source", "auth/identify", "auth/limit", "auth/policy",
		"internal/cancelable", "internal/guard", "internal/h1", "internal/secret", "internal/throttle", "internal/writecheck",
	},

	"proxy/filter":   {},
	"proxy/flight":   {"proxy/upstream"},
	"proxy/frame":    {},
	"proxy/hedge":    {},
	"proxy/replay":   {},
	"proxy/share":    {"auth", "proxy/stream", "internal/guard", "internal/h1"},
	"proxy/static":   {},
	"proxy/stream":   {},
	"proxy/target":   {"balancer"},
	"proxy/upstream": {"auth", "internal/direct", "internal/h1", "internal/h2"},

	"balancer":      {"internal/guard"},
	"health":        {"internal/guard", "internal/pulse"},
	"auth":          {"auth/header", "auth/source", "internal/filestate", "internal/guard", "internal/secret", "internal/trusted"},
	"auth/header":   {"internal/secret", "internal/wildcard"},
	"auth/source":   {"auth/header", "internal/guard", "internal/program", "internal/secret", "internal/textfile", "internal/trusted"},
	"auth/identify": {"auth/header", "internal/crl", "internal/guard", "internal/oidcclient", "internal/program", "internal/secret", "internal/textfile", "internal/trusted", "internal/few", "internal/wildcard"},
	"auth/limit":    {},
	"auth/policy":   {"internal/apigroups", "internal/few"},
	"audit":         {"internal/pulse", "internal/trusted"},
	"gossip": {
		"gossip/join", "gossip/replica", "gossip/transport", "gossip/wire", "internal/guard", "internal/latest", "internal/pulse", "internal/textfile", "internal/throttle", "internal/trusted",
	},
	"gossip/join":      {"gossip/transport", "internal/guard", "internal/program", "internal/pulse", "internal/trusted"},
	"gossip/replica":   {"gossip/wire"},
	"gossip/transport": {"gossip/wire", "internal/guard"},
	"gossip/wire":      {},
	"admin":            {"internal/crowd", "internal/guard", "internal/joined", "internal/secret"},

	"internal/apigroups":     {},
	"internal/archtest":      {},
	"internal/cmd/manpages":  {"cli"},
	"internal/cmd/schemagen": {"config", "internal/strict", "audit", "auth", "auth/identify", "auth/policy", "proxy/hedge", "proxy/stream"},
	"internal/cmd/testcount": {},
	"internal/crl":           {"internal/textfile", "internal/trusted"},
	"internal/cancelable":    {},
	"internal/crowd":         {"internal/direct"},
	"internal/direct":        {},
	"internal/decision":      {"gossip", "internal/filestate", "internal/pulse", "internal/textfile", "internal/trusted"},
	"internal/doctor": {
		"config", "auth", "auth/source", "admin", "internal/crl", "internal/decision", "internal/endpoints", "internal/guard", "internal/rights", "internal/textfile", "internal/trusted", "auth/identify", "internal/oidcclient", "internal/secret",
	},
	"internal/endpoints":           {"internal/guard"},
	"internal/faults":              {"admin", "internal/guard", "internal/pulse", "internal/stacks", "internal/throttle"},
	"internal/few":                 {},
	"internal/filestate":           {},
	"internal/program":             {"internal/guard"},
	"internal/h2server":            {"internal/guard"},
	"internal/testing/h2wire":      {},
	"internal/testing/fakeapi":     {"internal/testing/port"},
	"internal/testing/fakemanager": {},
	"internal/frontend":            {"config", "auth/identify", "internal/crl", "internal/crowd", "internal/filestate", "internal/guard", "internal/h1", "internal/h2server", "internal/listen", "internal/peer", "internal/textfile", "internal/throttle", "internal/trusted"},
	"internal/guard":               {},
	"internal/testing/plant":       {"internal/guard"},
	"internal/h1":                  {"internal/cancelable", "internal/direct", "internal/guard", "internal/hangup"},
	"internal/h2":                  {"internal/guard"},
	"internal/hangup":              {"internal/guard"},
	"internal/joined":              {},
	"internal/latest":              {"internal/guard", "internal/pulse"},
	"internal/testing/port":        {},
	"internal/testing/leaktest":    {},
	"internal/testing/program":     {},
	"internal/testing/fakeissuer":  {},
	"internal/listen":              {},
	"internal/logging":             {"internal/guard"},
	"internal/login":               {"internal/guard", "internal/oidcclient", "internal/peer", "internal/secret", "internal/trusted"},
	"internal/notify":              {"internal/guard"},
	"internal/oidcclient":          {},
	"internal/peer":                {},
	"internal/peering":             {"admin", "gossip", "internal/decision", "internal/guard", "internal/pulse", "internal/upstreams"},
	"internal/pulse":               {},
	"internal/rights":              {"auth", "auth/header", "auth/policy", "config", "internal/few"},
	"internal/setup":               {"config", "internal/rights"},
	"internal/writecheck":          {"auth/policy"},
	"internal/secret":              {},
	"internal/stacks":              {},
	"internal/strict":              {"internal/secret"},
	"internal/textfile":            {},
	"internal/throttle":            {},
	"internal/tracing":             {"internal/guard", "internal/textfile"},
	"internal/trusted":             {},
	"internal/wildcard":            {},
	"internal/webhook":             {"internal/textfile", "internal/trusted"},
	"internal/upstreams": {
		"config", "proxy", "proxy/hedge", "proxy/share", "proxy/stream", "proxy/upstream", "balancer", "health", "gossip", "admin", "auth",
		"internal/apigroups", "internal/endpoints", "internal/guard", "internal/h1", "internal/latest", "internal/pulse", "internal/throttle", "internal/trusted",
	},

	// Tests import it: it runs proxy as part of a daemon.
	"internal/testing/relay": {
		"admin", "audit", "auth", "auth/identify", "auth/policy", "balancer", "config", "daemon", "health", "proxy", "proxy/filter", "internal/testing/fakeapi",
	},
}

// testImports are the packages that any test may import besides those that
// its package may, and its own.
var testImports = []string{"internal/testing/fakeapi", "internal/testing/fakeissuer", "internal/testing/fakemanager", "internal/testing/h2wire", "internal/testing/plant", "internal/testing/port", "internal/testing/leaktest", "internal/testing/relay"}

// testOnly are packages that the tests of one package may import besides, to make
// Configurations.
var testOnly = map[string][]string{
	"daemon":           {"balancer", "health"},
	"proxy":            {"admin", "config", "internal/apigroups"},
	"internal/peering": {"balancer", "config", "health"},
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

// maxMethods is how many methods a type may have. Crowded types have more: they are
// being split, and their numbers only go down.
const maxMethods = 35

var crowded = map[string]int{}

// A mark is text that the tree must not have. Marks are spelled in two parts,
// so that this file does not have them either.
type mark struct {
	text string
	// root means that the text is an absolute path, and may be part of a longer
	// one.
	root bool
	why  string
}

var marks = []mark{
	{text: "TO" + "DO", why: "unfinished"},
	{text: "FIX" + "ME", why: "unfinished"},
	{text: "XX" + "X:", why: "unfinished"},
	{text: "//no" + "lint", why: "the linter's exceptions stand in .golangci.yml, with their reasons"},
	{text: "|| tr" + "ue", why: "a script does not ignore errors"},

	// Traces of the machine on which somebody worked, or of a particular
	// registry.
	{text: "/wo" + "rk/", root: true, why: "a path of somebody's machine"},
	{text: "/fa" + "rm/", root: true, why: "a path of somebody's machine"},
	{text: "/ro" + "ot/", root: true, why: "a path of somebody's machine"},
	{text: "../sha" + "red", why: "a path of somebody's machine"},
	{text: ".libra" + "ry/", why: "a path of somebody's machine"},
	{text: "proxy.golang.o" + "rg", why: "the registry is the reader's choice"},
	{text: "deb.debian.o" + "rg", why: "the registry is the reader's choice"},
	{text: "registry.npm" + "js", why: "the registry is the reader's choice"},
}
