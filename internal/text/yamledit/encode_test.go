package yamledit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestAHashSignBeginsACommentUnlessItIsInAValue(t *testing.T) {
	lines := [][2]string{
		{"# heading # more", "# heading # more"},
		{"a#b: c#d", ""},
		{`quoted: "a #b" # c`, "# c"},
		{"single: 'a", ""},
		{"  # b'", ""},
		{"block: | # header", "# header"},
		{"  # text", ""},
		{`flow: [# first`, "# first"},
		{`  "a"#second`, "#second"},
		{"  ]", ""},
	}
	var text, want []string
	for _, line := range lines {
		text = append(text, line[0])
		want = append(want, line[1])
	}
	if diff := cmp.Diff(want, commentsIn(text)); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

func TestTheWorkOfAnEditGrowsLinearly(t *testing.T) {
	for name, item := range map[string]string{
		"a # in a word":                    "- issuer#%d\n",
		"a # in quotes":                    "- \"team #%d\"\n",
		"a # in a block scalar":            "- |\n  # line %d\n",
		"a comment which the parser drops": "- [ # note %d.\n  ]\n",
	} {
		allocations := func(items int) float64 {
			text := []byte("list:\n")
			for i := range items {
				text = fmt.Appendf(text, item, i)
			}
			return testing.AllocsPerRun(1, func() {
				d, err := Parse(text)
				if err != nil {
					t.Fatal(err)
				}
				if got, err := d.Encode(); strings.Count(string(got), "#") != items {
					t.Errorf("%s: %q, %v, want each # once", name, got, err)
				}
			})
		}
		if small, large := allocations(10), allocations(100); large > 15*small {
			t.Errorf("%s: 10 items take %.0f allocations, and 100 take %.0f", name, small, large)
		}
	}
}
