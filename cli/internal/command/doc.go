// Package command has what all commands share: their outputs, errors and exit codes, the checks of their
// arguments, the headings of their help, tables, and the signals that end them.
package command
