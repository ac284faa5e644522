package architecture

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
	{path: "os/signal", in: []string{"..."}, except: []string{"cli/...", "internal/os/sigpipe"}, why: "what is below cli can be embedded in another program"},
	{
		path: "github.com/kuberelay/kuberelay/internal/os/sigpipe", in: []string{"..."}, except: []string{"cli/...", "audit"},
		why: "only cli may catch a signal; audit just suspends that",
	},
	{path: "github.com/stretchr/testify/", in: []string{"..."}, tests: true, why: "tests use the standard library and go-cmp"},
}

// forbiddenText is text that no file may have, with the reason. This file is exempt.
var forbiddenText = map[string]string{
	"TODO":     "unfinished",
	"FIXME":    "unfinished",
	"XXX:":     "unfinished",
	"//nolint": "the linter's exceptions stand in .golangci.yml, with their reasons",
	"|| true":  "a script does not ignore errors",
}
