package command

import (
	"fmt"
	"os"
)

// PrintTo returns a function that prints what a change is useless without, such as roles.
func PrintTo(out *os.File) func([]byte) error {
	return func(text []byte) error {
		_, err := out.Write(text)
		return ExplainRollback(err)
	}
}

// ExplainRollback adds the consequence to the error of such a print. It returns nil for nil.
func ExplainRollback(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w, so the command's changes are rolled back: check where its output goes, and run it again", err)
}

// WriteOutcome writes warnings, and then what was done, to standard error. The change is made by then, so
// a closed output is no failure, and must not keep the command from its remaining steps.
func WriteOutcome(s Streams, warnings []string, text string) {
	PrintWarnings(s, warnings)
	fmt.Fprint(s.Err, text)
}

// PrintWarnings writes each warning on a line of standard error.
func PrintWarnings(s Streams, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintf(s.Err, "warning: %s\n", warning)
	}
}
