// Package h1wire parses the parts that HTTP/1.1 requests and responses have in common: header blocks, fields
// and chunked bodies. Packages h1server and httpclient use it.
//
// The message format is RFC 9112. The parsers are at least as strict as
// net/http's, and fuzz tests hold them to that.
package h1wire
