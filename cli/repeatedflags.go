package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// noteRepeatedFlags makes a command and its subcommands print a note when a single-valued flag is
// repeated with different values. The last value wins, as in kubectl, because scripts and aliases rely
// on that.
func noteRepeatedFlags(cmd *cobra.Command, w io.Writer) {
	wrap := func(f *pflag.Flag) {
		_, isList := f.Value.(pflag.SliceValue)
		_, wrapped := f.Value.(*singleValue)
		if !isList && !wrapped && !strings.HasPrefix(f.Value.Type(), "stringTo") {
			f.Value = &singleValue{Value: f.Value, name: f.Name, notes: w}
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, sub := range cmd.Commands() {
		noteRepeatedFlags(sub, w)
	}
}

// singleValue wraps the value of a single-valued flag to detect repetition.
type singleValue struct {
	pflag.Value
	name       string
	notes      io.Writer
	last       string
	set, noted bool
}

// Set does not print the values, which may be secrets.
func (v *singleValue) Set(text string) error {
	if v.set && text != v.last && !v.noted {
		fmt.Fprintf(v.notes, "note: --%s is given more than once, and only the last value counts\n", v.name)
		v.noted = true
	}
	v.last = text
	v.set = true
	return v.Value.Set(text)
}

// IsBoolFlag tells pflag and cobra's completion that the flag needs no value.
func (v *singleValue) IsBoolFlag() bool { return v.Type() == "bool" }
