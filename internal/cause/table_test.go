package cause

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// declared returns the values of the constants in cause.go, apart from None.
func declared(t *testing.T) (all []Cause) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "cause.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		spec, ok := node.(*ast.ValueSpec)
		if !ok || len(spec.Values) != 1 {
			continue
		}
		if literal, ok := spec.Values[0].(*ast.BasicLit); ok && literal.Value != `""` {
			value, _ := strconv.Unquote(literal.Value)
			all = append(all, Cause(value))
		}
	}
	return all
}

func TestEachCauseHasARowAndIsInTheManual(t *testing.T) {
	manual, err := os.ReadFile("../../docs/status.md")
	if err != nil {
		t.Fatal(err)
	}
	all := declared(t)
	if len(all) != len(table)-1 {
		t.Errorf("%d causes have %d rows", len(all), len(table)-1)
	}
	for _, c := range all {
		if row, found := table[c]; !found || (row.remedy == "") != (row.severity == Normal) {
			t.Errorf("%s: %+v, want a remedy unless it is normal", c, row)
		}
		inStatus := !slices.Contains([]Cause{FailsRequests, UnauthorizedHere, Forbidden, LostUpstream, OnlyKnownServer, CertificateDue}, c)
		if strings.Contains(string(manual), "`"+string(c)+"`") != inStatus {
			t.Errorf("%s belongs in docs/status.md: %t", c, inStatus)
		}
	}
}

func TestNoRemedyCallsAHostAnAPIServer(t *testing.T) {
	for c := range table {
		onlyOfAPIServers := c == CredentialDisputed
		if remedy := c.Remedy(Reader{ViaHosts: true}); strings.Contains(remedy, "API server") && !onlyOfAPIServers {
			t.Errorf("%s: %s", c, remedy)
		}
	}
}

func TestEachRemedyFitsSeveralUpstreams(t *testing.T) {
	one := regexp.MustCompile(`\b(that (server|host)|the (API )?server's|the host's)\b`)
	for _, row := range append(slices.Collect(maps.Values(table)), unknown) {
		for _, remedy := range []string{row.remedy, row.operator, row.viaHosts} {
			if one.MatchString(remedy) {
				t.Errorf("this points to one upstream: %s", remedy)
			}
		}
	}
}

func TestNoRemedyOffersAHostsUserOnlyALogin(t *testing.T) {
	for c := range table {
		remedy := c.Remedy(Reader{ViaHosts: true})
		if strings.Contains(remedy, "log in") && !strings.Contains(remedy, "kubeconfig") {
			t.Errorf("%s does not help a user with a certificate: %s", c, remedy)
		}
	}
}

func TestAdviceToSetNoProxyCoversProxyURL(t *testing.T) {
	for c, row := range table {
		if strings.Contains(row.remedy, "NO_PROXY") && !strings.Contains(row.remedy, "delete proxy-url") {
			t.Errorf("%s: NO_PROXY has no effect on proxy-url: %s", c, row.remedy)
		}
	}
}

func TestAnUnknownCauseIsAnErrorWithARemedy(t *testing.T) {
	c := Cause("of-a-later-release")
	if c.Serves() || c.Severity() != Error || c.Remedy(Reader{}) == "" {
		t.Errorf("it serves: %t; severity %d; remedy %q", c.Serves(), c.Severity(), c.Remedy(Reader{}))
	}
}

func TestAResponseExplainsAnOutageBest(t *testing.T) {
	if got := Main([]Cause{ClosedPort, AwaitsPrimary, Unauthorized}); got != Unauthorized {
		t.Errorf("got %s", got)
	}
	if got := Main([]Cause{ClosedPort, Timeout}); got != ClosedPort {
		t.Errorf("without a response: got %s", got)
	}
}
