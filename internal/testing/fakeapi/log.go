package fakeapi

import (
	"io"
	"net/http"
)

// HandleLogHead responds to the requests for a log's first bytes as a kubelet does, so that kuberelay removes the
// time stamps of the log's other responses. Call it after [Server.Handle] for the same path.
func (s *Server) HandleLogHead(path string) {
	s.Handle("GET "+path+"?limitBytes=*", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("timestamps") {
			_, _ = io.WriteString(w, "2026-01-01T00:00:00.000000000Z ")
		}
		_, _ = io.WriteString(w, "the first line\n")
	}))
}
