package guard

import "net/http"

// Serve lets h answer a request. A panic is reported and ends the connection,
// so that the client does not take half an answer for a complete one; net/http
// would do the same, but only log the panic. [http.ErrAbortHandler] passes as
// it is.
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

// Abort ends the calling handler so that its server breaks the answer off.
func Abort() { panic(http.ErrAbortHandler) }

// Aborted is deferred to end a panic with [http.ErrAbortHandler], which is not a bug.
// Any other one goes on.
func Aborted() {
	if value := recover(); value != nil && value != http.ErrAbortHandler { // compared as net/http does
		panic(value)
	}
}
