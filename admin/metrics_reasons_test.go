package admin

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// The manual's list of metrics is generated, but it explains the values of their labels by hand.
func TestValuesOfLabelsAreDocumented(t *testing.T) {
	text, err := os.ReadFile("../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, value := range slices.Concat(outcomes, retryReasons, deniedReasons, breakerStates, cutReasons, auditStages) {
		if !strings.Contains(string(text), "`"+value+"`") {
			t.Errorf("docs/metrics.md does not name `%s`", value)
		}
	}
}
