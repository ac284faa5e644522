package config

import _ "embed" // for the schema

//go:generate sh -c "cd .. && go run ./internal/tools/schemagen > config/schema.json"
//go:generate sh -c "cd .. && go run ./internal/tools/schemagen -docs"

//go:embed schema.json
var schema []byte

// Schema returns the JSON Schema (draft 2020-12) of the configuration file. It
// describes names, types and values of fields, for editors; [Load] checks more.
func Schema() []byte { return append([]byte(nil), schema...) }
