package cli

import (
	"fmt"
	"os"
)

// printTo returns a function that prints what a change is useless without, such as roles.
func printTo(out *os.File) func([]byte) error {
	return func(text []byte) error {
		_, err := out.Write(text)
		return explainRollback(err)
	}
}

// explainRollback adds the consequence to the error of such a print. It returns nil for nil.
func explainRollback(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w, so the command's changes are rolled back: check where its output goes, and run it again", err)
}

// writeOutcome writes warnings, and then what was done, to standard error. The change is made by then, so
// a closed output is no failure, and must not keep the command from its remaining steps.
func writeOutcome(s streams, warnings []string, text string) {
	for _, warning := range warnings {
		fmt.Fprintln(s.err, "warning: "+warning)
	}
	fmt.Fprint(s.err, text)
}
