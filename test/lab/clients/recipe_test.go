package clients

import (
	"regexp"
	"strings"
	"testing"
)

// code matches a block of code, or code within a sentence.
var code = regexp.MustCompile("(?s)```\\w*\n(.*?)```|`([^`]+)`")

// recipe returns the one piece of code in docs/clients.md that contains the words.
func recipe(t *testing.T, words string) string {
	t.Helper()
	return recipeIn(t, "clients.md", words)
}

// recipeIn is recipe for any page of the manual.
func recipeIn(t *testing.T, page, words string) string {
	t.Helper()
	var found []string
	for _, groups := range code.FindAllStringSubmatch(read(t, "../../../docs/"+page), -1) {
		if text := groups[1] + groups[2]; strings.Contains(text, words) {
			found = append(found, text)
		}
	}
	if len(found) != 1 {
		t.Fatalf("docs/%s has %d recipes with %q, want one", page, len(found), words)
	}
	return found[0]
}

// recipe returns a recipe with the relay's addresses.
func (r *relay) recipe(words string) string {
	r.t.Helper()
	return strings.NewReplacer(
		"127.0.0.1:8001", r.plain,
		"relay.example.org:8443", r.tls,
		"/run/kuberelay/api.sock", r.path("api.sock"),
	).Replace(recipe(r.t, words))
}
