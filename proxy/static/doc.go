// Package static serves the files of kubectl proxy's --www: one directory,
// read-only, under one path prefix.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package static
