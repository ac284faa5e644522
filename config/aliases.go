package config

// This file has the released names for what is declared elsewhere. Only other programs use them.

import "github.com/kuberelay/kuberelay/internal/text/strictyaml"

// Problems are all errors in a configuration, in the order of its file.
type Problems = strictyaml.Problems

// SectionHashes calls the method of the same name.
//
// Deprecated: Use [Configuration.SectionHashes].
func SectionHashes(c *Configuration) map[string]string { return c.SectionHashes() }
