// Package configdir knows the files of an installation on one host: which files a configuration names, who owns them,
// and which other configurations in the directory use them too.
//
// A command that changes them begins with [Open], which excludes other commands, and writes through [Dir.Change].
package configdir
