// Package configfile finds and reads the configuration file that a command's --config names, and words the
// commands that operators are told to run for it.
package configfile
