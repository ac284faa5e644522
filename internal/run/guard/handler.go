package guard

import "net/http"

// Serve calls h. A panic is reported and ends the connection, so that the client does not take a partial
// response for a complete one; net/http would do the same, but only log the panic. [http.ErrAbortHandler]
// passes as it is.
func (p *Place) Serve(h http.Handler, w http.ResponseWriter, r *http.Request) {
	returned := false
	p.Do(func() {
		defer Aborted()
		h.ServeHTTP(w, r)
		returned = true
	})
	if !returned {
		panic(http.ErrAbortHandler)
	}
}

// Handler returns h wrapped in [Place.Serve].
func (p *Place) Handler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { p.Serve(h, w, r) })
}

// Abort ends the calling handler so that its server aborts the response.
func Abort() { panic(http.ErrAbortHandler) }

// Aborted recovers a panic with [http.ErrAbortHandler], which is not a bug. Any other panic continues. The
// call must be deferred.
func Aborted() {
	if value := recover(); value != nil && value != http.ErrAbortHandler { // compared as net/http does
		panic(value)
	}
}
