package guard

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestAHandlerThatPanicsEndsItsConnection: half an answer must not pass for a whole one.
func TestAHandlerThatPanicsEndsItsConnection(t *testing.T) {
	for name, c := range map[string]struct {
		answer   func(http.ResponseWriter)
		aborts   bool
		reported int
	}{
		"an answer":               {func(w http.ResponseWriter) { w.WriteHeader(http.StatusNoContent) }, false, 0},
		"a panic":                 {func(http.ResponseWriter) { panic("fault") }, true, 1},
		"an answer that is ended": {func(http.ResponseWriter) { panic(http.ErrAbortHandler) }, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			panics := heard(t)
			h := testGuard.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { c.answer(w) }))
			func() {
				defer func() {
					if got := recover(); (got == http.ErrAbortHandler) != c.aborts {
						t.Errorf("net/http is left with %v, want it to end the connection: %t", got, c.aborts)
					}
				}()
				h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
			}()
			if got := len(panics()); got != c.reported {
				t.Errorf("%d panics reported, want %d", got, c.reported)
			}
		})
	}
}

// frail is a listener whose first Accept panics.
type frail struct {
	net.Listener
	calls int
}

func (l *frail) Accept() (net.Conn, error) {
	if l.calls++; l.calls == 1 {
		panic("fault")
	}
	return nil, net.ErrClosed
}

func TestAnAcceptThatPanicsIsTriedAgain(t *testing.T) {
	panics := heard(t)
	l := testGuard.Listener(&frail{})
	_, err := l.Accept()
	var passes interface{ Temporary() bool } // what net/http asks
	if !errors.As(err, &passes) || !passes.Temporary() || len(panics()) != 1 {
		t.Errorf("%v after %d panics, want an error that passes", err, len(panics()))
	}
	var timeout net.Error
	if !errors.As(err, &timeout) || timeout.Timeout() {
		t.Errorf("%v is taken for a timeout", err)
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("then %v, want the listener's own error", err)
	}
}
