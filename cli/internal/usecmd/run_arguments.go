package usecmd

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"golang.org/x/term"
)

// restrictionFlags are the flags of kuberelay run that take permissions away from the command, or give
// some of them back.
var restrictionFlags = []string{"read-only", "allow-dry-run", "allow-secrets", "only-namespaces", "rules", "as", "as-group"}

// checkRunFlags catches the effects of an unset variable in a script: a flag whose value is empty, or
// is the next flag. The command would otherwise run unrestricted.
func checkRunFlags(fs *pflag.FlagSet) (err error) {
	for _, name := range []string{"only-namespaces", "rules", "as", "audit-log"} {
		if f := fs.Lookup(name); f.Changed && slices.Contains([]string{"", "[]"}, f.Value.String()) {
			return fmt.Errorf("--%s is empty: give a value, or leave the flag out", name)
		}
	}
	fs.Visit(func(f *pflag.Flag) {
		for _, value := range valuesOf(f) {
			switch word, _, _ := strings.Cut(value, "="); {
			case value == "--" || flagNamed(fs, value) != nil:
				err = fmt.Errorf("--%s has no value: it is followed by %s", f.Name, word)
			case f.Shorthand != "" && word != "" && fs.Lookup(f.Shorthand+word) != nil && len(word) > 2:
				err = fmt.Errorf("-%s%s needs two dashes", f.Shorthand, word)
			}
		}
	})
	for _, name := range []string{"allow-dry-run", "allow-secrets"} {
		if err == nil && fs.Lookup(name).Value.String() == "true" && fs.Lookup("read-only").Value.String() != "true" {
			err = fmt.Errorf("--%s is an exception to --read-only: add that flag, or the command could change everything", name)
		}
	}
	return err
}

func valuesOf(f *pflag.Flag) []string {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return list.GetSlice()
	}
	return []string{f.Value.String()}
}

// flagNamed returns the flag that a word of the form --NAME or --NAME=VALUE stands for, or nil.
func flagNamed(fs *pflag.FlagSet, word string) *pflag.Flag {
	flag, _, _ := strings.Cut(word, "=")
	if name, ok := strings.CutPrefix(flag, "--"); ok {
		return fs.Lookup(name)
	}
	return nil
}

// wrapperPrograms are programs that commonly take "-- COMMAND" in their own arguments.
var wrapperPrograms = strings.Fields(`kubectl oc helm kubie minikube env sudo doas nice nohup time timeout xargs watch strace bwrap
	npx npm pnpm yarn uv uvx go cargo make docker podman ssh aws-vault doppler dotenv op mise direnv kuberelay`)

// startsCommand reports whether a word is a subcommand that takes a command after --, whatever the
// name of the program or its wrapper.
func startsCommand(word string) bool {
	return slices.Contains([]string{"exec", "run", "debug", "ssh"}, word)
}

// subcommands lists the subcommands of kubectl and helm that are also names of programs.
var subcommands = map[string][]string{
	"kubectl": {"apply", "cp", "diff", "expose", "kustomize", "patch", "top", "wait"},
	"helm":    {"diff", "env", "install", "lint", "test"},
}

// checkRunCommand refuses a command line whose first argument is more likely a mistake than the
// program to run. A command that follows -- is always accepted.
func checkRunCommand(fs *pflag.FlagSet, args []string) error {
	switch {
	case len(args) == 0 && fs.ArgsLenAtDash() == 0:
		return errors.New("no command follows --: give one, or leave -- out to start your shell")
	case len(args) == 0 && isNullDevice(os.Stdin):
		return errors.New("no command is given, and a shell would have no input: put the command after --")
	case len(args) == 0 || fs.ArgsLenAtDash() == 0:
		return nil
	}
	const advice = "if it is the command, put -- before it"
	last := fs.Lookup("kubeconfig")            // a neutral default: neither a bool nor a list
	fs.Visit(func(f *pflag.Flag) { last = f }) // in the order of the command line
	_, afterList := last.Value.(pflag.SliceValue)
	switch first := args[0]; {
	case last.Value.Type() == "bool" && len(args) > 1 && slices.Contains([]string{"true", "false", "yes", "no"}, first):
		return fmt.Errorf("%q would be run as the command: write --%s=true or --%[2]s=false; %s", first, last.Name, advice)
	case slices.Contains(subcommands[last.Value.String()], first):
		return fmt.Errorf("%q would be the value of --%s, and %q the command: give the flag its value; %s",
			last.Value, last.Name, first, advice)
	case !hasStrayArguments(fs, args, afterList):
		return nil
	case afterList:
		return fmt.Errorf("%q would be run as the command: separate the values of --%s by commas, without spaces; %s",
			first, last.Name, advice)
	default:
		return fmt.Errorf("%q stands before -- and belongs to no flag, so it would be run as the command; %s", first, advice)
	}
}

// hasStrayArguments reports whether args begin with words that were probably meant for kuberelay:
// either the next value of a list flag, or the words in "WORD... -- PROGRAM" if they do not look like
// a command. afterList is true if the last parsed flag takes a list.
func hasStrayArguments(fs *pflag.FlagSet, args []string, afterList bool) bool {
	if afterList && args[0] == "test" { // a common namespace, and a program that succeeds with any one argument
		return true
	}
	dashes := slices.Index(args, "--")
	dashesInside := dashes >= 1 && dashes < len(args)-1
	looksLikeProgram := strings.ContainsAny(args[0], `/\`) || slices.Contains(wrapperPrograms, args[0])
	if !dashesInside || looksLikeProgram {
		return false
	}
	if _, err := exec.LookPath(args[dashes+1]); err != nil || slices.ContainsFunc(args[1:dashes], startsCommand) {
		return false
	}
	firstFlag := slices.IndexFunc(args[:dashes], func(word string) bool { return strings.HasPrefix(word, "-") })
	switch {
	case firstFlag < 0: // no flag before --
		runsNoProgram := dashes == 1 && slices.Contains([]string{"test", "true", "false", "yes"}, args[0])
		return afterList || runsNoProgram
	case firstFlag == 1 || afterList:
		f := flagNamed(fs, args[firstFlag])
		isRunFlag := f != nil || args[firstFlag] == "-n"
		isRestriction := f != nil && slices.Contains(restrictionFlags, f.Name)
		return isRestriction || (afterList && isRunFlag)
	}
	return false
}

// misplacedFlag returns a restriction flag that follows the command's name, unless -- precedes the
// command. Such a flag goes to the command, which may be intended, as in docker run --read-only.
func misplacedFlag(fs *pflag.FlagSet, args []string) string {
	if fs.ArgsLenAtDash() == 0 {
		return ""
	}
	for _, word := range args {
		if f := flagNamed(fs, word); f != nil && !f.Changed && (f.Name == "read-only" || f.Name == "only-namespaces") {
			return "--" + f.Name
		}
	}
	return ""
}

// isNullDevice reports whether f is a character device other than a terminal. os.SameFile cannot
// tell: on Windows, it finds every console and pipe to be the same file as NUL.
func isNullDevice(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0 && !term.IsTerminal(int(f.Fd()))
}

// describeLimits returns the restriction flags that were given, in command-line syntax.
func describeLimits(fs *pflag.FlagSet) (flags []string) {
	for _, name := range restrictionFlags {
		f := fs.Lookup(name)
		if f.Value.String() == f.DefValue {
			continue
		}
		if f.Value.Type() == "bool" {
			flags = append(flags, "--"+name)
		} else {
			flags = append(flags, "--"+name+"="+strings.Join(valuesOf(f), ","))
		}
	}
	return flags
}
