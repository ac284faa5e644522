package proxy

import (
	"maps"
	"net/http"
)

// interim passes a 1xx response on, to clients that understand it and have no
// answer yet.
func (x *exchange) interim(code int, header http.Header) {
	if !x.r.ProtoAtLeast(1, 1) || x.result.code != 0 {
		return
	}
	h := x.w.Header()
	copyHeader(h, header)
	x.w.WriteHeader(code)
	dropHeader(h)
}

// dropHeader undoes [copyHeader]. A connection that was to end after the answer still does.
func dropHeader(h http.Header) {
	maps.DeleteFunc(h, func(name string, _ []string) bool { return name != "Connection" })
}
