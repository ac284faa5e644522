package namespacelist

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/labels"
)

var existing = []string{"bank", "kube-system", "shop", "shop-db", "shop-web"}

// cluster answers lookups with its names at version 100, and each watch with the next of its
// scripts. A script is a stream of events, "403", or "lost". Watches without a script stay silent
// until their time is over.
type cluster struct {
	names   []string
	scripts []string
	asked   []string // the queries, reduced to the kind of request and its version
}

func (c *cluster) get(ctx context.Context, target, _ string, stream func(io.Reader)) (int, []byte, error) {
	_, raw, _ := strings.Cut(target, "?")
	query, _ := url.ParseQuery(raw)
	if stream == nil {
		c.asked = append(c.asked, "list "+query.Get("resourceVersion")+query.Get("resourceVersionMatch"))
		var items []string
		for _, name := range c.names {
			items = append(items, `{"metadata":{"name":"`+name+`"}}`)
		}
		return http.StatusOK, []byte(`{"metadata":{"resourceVersion":"100"},"items":[` + strings.Join(items, ",") + `]}`), nil
	}
	c.asked = append(c.asked, "watch "+query.Get("resourceVersion"))
	if len(c.scripts) == 0 {
		select {
		case <-ctx.Done():
		case <-time.After(watchTime):
		}
		return http.StatusOK, nil, nil
	}
	script := c.scripts[0]
	c.scripts = c.scripts[1:]
	switch script {
	case "403":
		return http.StatusForbidden, nil, nil
	case "lost":
		return 0, nil, io.ErrUnexpectedEOF
	}
	stream(strings.NewReader(script))
	return http.StatusOK, nil, nil
}

func event(kind, name string, version int) string {
	return fmt.Sprintf(`{"type":%q,"object":{"metadata":{"name":%q,"resourceVersion":"%d"}}}`+"\n", kind, name, version)
}

// TestTheAPIServerSelectsOnlyAllowedNamespaces reads the query with the API server's own parser.
func TestTheAPIServerSelectsOnlyAllowedNamespaces(t *testing.T) {
	const invalid, other = "invalid", "kubernetes.io%2Fmetadata.name%3Dbank"
	for name, c := range map[string]struct{ allowed, query, want string }{
		"names":                       {"shop gone", "", "shop"},
		"patterns":                    {"shop shop-* *-web", "", "shop shop-db shop-web"},
		"all":                         {"* shop", "", strings.Join(existing, " ")},
		"nothing":                     {"", "", ""},
		"a pattern without a match":   {"lab-*", "", ""},
		"the client's selector":       {"shop-*", "labelSelector=kubernetes.io/metadata.name!%3Dshop-db", "shop-web"},
		"a selector for another":      {"shop", "labelSelector=" + other, ""},
		"a blank selector":            {"shop", "labelSelector=+", "shop"},
		"two selectors":               {"shop", "labelSelector=&labelSelector=" + other, "shop"},
		"an escaped key":              {"shop", "label%53elector=" + other, ""},
		"a selector behind a ;":       {"shop", "a=b;labelSelector=" + other, "shop"},
		"a malformed escape":          {"shop", "labelSelector=%zz", "shop"},
		"a selector that ends in NUL": {"shop", "labelSelector=!x%00%00", "shop"},
		"a closing parenthesis":       {"shop", "labelSelector=bank)", invalid},
	} {
		s, err := Select(t.Context(), (&cluster{names: existing}).get, strings.Fields(c.allowed), c.query, false)
		if err != nil {
			t.Fatal(err)
		}
		query, err := url.ParseQuery(s.Query)
		if err != nil || len(query["labelSelector"]) > 1 {
			t.Errorf("%s: the query %s is ambiguous", name, s.Query)
		}
		got := invalid
		if selector, err := labels.Parse(query.Get("labelSelector")); err == nil {
			got = strings.Join(slices.DeleteFunc(slices.Clone(existing), func(name string) bool { return !selector.Matches(labels.Set{nameLabel: name}) }), " ")
		}
		if got != c.want {
			t.Errorf("%s: %s selects %q, want %q", name, s.Query, got, c.want)
		}
	}
}

func TestAListWithPatternsHasTheVersionOfItsLookup(t *testing.T) {
	for _, c := range []struct{ allowed, query, lookup, sent string }{
		{"shop", "resourceVersion=0", "", "0"},
		{"shop-*", "", "list ", "100Exact"},
		{"shop-*", "resourceVersion=0&limit=500", "list ", "100Exact"},
		{"shop-*", "resourceVersion=90&resourceVersionMatch=NotOlderThan", "list 90NotOlderThan", "100Exact"},
		{"shop-*", "continue=x", "list ", ""},
	} {
		at := &cluster{names: existing}
		s, err := Select(t.Context(), at.get, []string{c.allowed}, c.query, false)
		if err != nil {
			t.Fatal(err)
		}
		query, _ := url.ParseQuery(s.Query)
		if sent := query.Get("resourceVersion") + query.Get("resourceVersionMatch"); sent != c.sent || strings.Join(at.asked, ",") != c.lookup || s.NeedsFollowing() != (c.lookup != "") {
			t.Errorf("%s with %q: looked up %q and sent %q, want %q and %q", c.allowed, c.query, at.asked, sent, c.lookup, c.sent)
		}
	}
}

func TestAFailedLookupSelectsNothing(t *testing.T) {
	for want, get := range map[string]Get{
		"HTTP 403": func(context.Context, string, string, func(io.Reader)) (int, []byte, error) { return 403, nil, nil },
		"not a list": func(context.Context, string, string, func(io.Reader)) (int, []byte, error) {
			return 200, []byte("{}"), nil
		},
		"EOF": func(context.Context, string, string, func(io.Reader)) (int, []byte, error) { return 0, nil, io.EOF },
	} {
		if s, err := Select(t.Context(), get, []string{"shop-*"}, "", false); s != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v and %v, want an error with %q", s, err, want)
		}
	}
}

func TestFollowNoticesWhatTheSelectorLacks(t *testing.T) {
	const expired = `{"type":"ERROR","object":{"metadata":{},"code":410}}`
	for name, c := range map[string]struct {
		query   string
		scripts []string
		appears string // after the first lookup, without an event
		want    error
		asked   string // in the first 40 s, after the first lookup
	}{
		"nothing happens":            {asked: "watch 100,watch 100,watch 100"},
		"a new namespace":            {scripts: []string{event("ADDED", "shop-new", 101)}, want: ErrChanged, asked: "watch 100"},
		"other changes":              {scripts: []string{event("ADDED", "lab", 101) + event("DELETED", "shop-db", 102) + event("BOOKMARK", "", 103)}, asked: "watch 100,watch 103,watch 103,watch 103"},
		"deleted before the lookup":  {query: "resourceVersion=90", scripts: []string{event("DELETED", "shop-old", 95)}, want: ErrChanged, asked: "watch 90"},
		"a watch-list":               {query: "resourceVersion=90&sendInitialEvents=true", asked: "watch 100,watch 100,watch 100"},
		"a version of the future":    {query: "resourceVersion=200", asked: "watch 100,watch 100,watch 100"},
		"a server dies":              {scripts: []string{event("ADDED", "lab", 101) + `{"ty`, "lost", event("ADDED", "shop-new", 102)}, want: ErrChanged, asked: "watch 100,watch 101,watch 101"},
		"a short history":            {scripts: []string{expired}, asked: "watch 100,list ,watch 100,watch 100,watch 100"},
		"a short history hides one":  {scripts: []string{expired}, appears: "shop-new", want: ErrChanged, asked: "watch 100,list "},
		"no history for the client":  {query: "resourceVersion=90", scripts: []string{expired}, want: ErrUnknown, asked: "watch 90"},
		"the cluster keeps refusing": {scripts: slices.Repeat([]string{"403"}, 20), want: ErrUnknown, asked: strings.Repeat("watch 100,", 5) + "watch 100"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				at := &cluster{names: existing, scripts: c.scripts}
				s, err := Select(t.Context(), at.get, []string{"shop-*"}, c.query, true)
				if err != nil {
					t.Fatal(err)
				}
				at.asked, at.names = nil, append(slices.Clone(existing), c.appears)
				ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
				defer cancel()
				if err := s.Follow(ctx); !errors.Is(err, c.want) && (c.want != nil || !errors.Is(err, context.DeadlineExceeded)) {
					t.Errorf("got %v, want %v", err, c.want)
				}
				if d := cmp.Diff(c.asked, strings.Join(at.asked, ",")); d != "" {
					t.Error(d)
				}
			})
		})
	}
}
