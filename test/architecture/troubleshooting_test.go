package architecture

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// ellipsis stands for the variable or omitted part of a message.
const ellipsis = "…"

// messageBlock finds the blocks that quote messages, one on each line.
var messageBlock = regexp.MustCompile("(?ms)^```text\n(.*?)^```$")

// Users search the page for the message that they see, so it must follow every rewording.
func TestTroubleshootingQuotesRealMessages(t *testing.T) {
	const page = "docs/troubleshooting.md"
	blocks := messageBlock.FindAllStringSubmatch(readPage(t, page), -1)
	if len(blocks) == 0 {
		t.Fatalf("%s quotes no message in a text block", page)
	}
	messages := productStrings(goFiles(t))
	for _, block := range blocks {
		for quote := range strings.SplitSeq(strings.TrimSpace(block[1]), "\n") {
			if !quotesOneOf(quote, messages) {
				t.Errorf("%s quotes %q, but no string in the code has these parts in this order", page, quote)
			}
		}
	}
}

func TestTroubleshootingQuotesAreCompared(t *testing.T) {
	var files []source
	for path, code := range map[string]string{
		"cli/a.go":                `var a, b = "port %d is " + ("in " + "use"), "user " + name + " is unknown" // a comment`,
		"cli/a_test.go":           `var c = "a test"`,
		"internal/testing/a/a.go": `var d = "a fake"`,
	} {
		file, err := parsed(token.NewFileSet(), path, "package a\n"+code)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	messages := productStrings(files)
	for quote, want := range map[string]bool{
		"port … is in use":  true,
		"user … is unknown": true,
		"… in use":          true,
		"port … is taken":   false,
		"port … is unknown": false,
		"in use … port":     false,
		"user is unknown":   false,
		"a comment":         false,
		"a test":            false,
		"a fake":            false,
		"…":                 false,
	} {
		if got := quotesOneOf(quote, messages); got != want {
			t.Errorf("quotesOneOf(%q) = %t, want %t", quote, got, want)
		}
	}
}

// quotesOneOf reports whether one message contains all fixed parts of the quote, in order.
func quotesOneOf(quote string, messages []string) bool {
	if strings.Trim(quote, ellipsis+" ") == "" {
		return false
	}
	return slices.ContainsFunc(messages, func(rest string) bool {
		for part := range strings.SplitSeq(quote, ellipsis) {
			var found bool
			if _, rest, found = strings.Cut(rest, strings.TrimSpace(part)); !found {
				return false
			}
		}
		return true
	})
}

// productStrings returns the string literals and concatenations outside tests and tools.
func productStrings(files []source) (all []string) {
	tools := map[string]bool{"hack": true, "internal/tools": true, "internal/testing": true}
	for _, s := range files {
		if s.test || below(tools, s.path) {
			continue
		}
		for node := range ast.Preorder(s.file) {
			if text := foldString(node); text != ellipsis {
				all = append(all, text)
			}
		}
	}
	return all
}

// foldString returns the text of a string expression, with an ellipsis for anything but a literal.
func foldString(node ast.Node) string {
	switch n := node.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil {
			return text
		}
	case *ast.ParenExpr:
		return foldString(n.X)
	case *ast.BinaryExpr:
		if n.Op == token.ADD {
			return foldString(n.X) + foldString(n.Y)
		}
	}
	return ellipsis
}
