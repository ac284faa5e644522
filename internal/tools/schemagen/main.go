// Schemagen prints the JSON Schema (draft 2020-12) of the configuration file. With -docs, it
// rewrites the generated parts of the manual instead: the reference of the configuration file, and
// the lists of metrics, audit annotations and status fields. The descriptions are the comments and
// help texts in the source, so run it in the module's root, as go generate ./config does:
//
//	go run ./internal/tools/schemagen > config/schema.json
//	go run ./internal/tools/schemagen -docs
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	docs := flag.Bool("docs", false, "rewrite the generated parts of the manual instead")
	flag.Parse()
	var err error
	if *docs {
		err = updateManual(".")
	} else {
		err = generate(os.Stdout, ".")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "schemagen:", err)
		os.Exit(1)
	}
}
