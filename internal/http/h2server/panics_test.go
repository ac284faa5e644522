package h2server

import (
	"testing"
	"testing/synctest"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestAPanicInARequestResetsItsStream(t *testing.T) {
	connected(t, func(t *testing.T, f *fixture) {
		f.serves()
		planted := plant.At(t, "HTTP/2 client's request")
		f.want(f.get("/"), "", "", "INTERNAL_ERROR")
		planted.Await()
		f.serves()
	})
}

func TestAPanicBetweenFramesClosesTheConnection(t *testing.T) {
	for _, cause := range []func(*fixture){
		func(f *fixture) { f.get("/") },       // a read
		func(f *fixture) { close(f.release) }, // a write
	} {
		connected(t, func(t *testing.T, f *fixture) {
			f.get("/hold")
			synctest.Wait()
			planted := plant.At(t, "HTTP/2 client's frames")
			cause(f)
			planted.Await()
			f.wantEnd(nil, 0)
		})
	}
}

func TestADeadlineHoldsDespiteAPanic(t *testing.T) {
	connected(t, func(t *testing.T, f *fixture) {
		planted := plant.At(t, "HTTP/2 client's deadline")
		f.wantEnd(errSlowHeaders, 2*headTimeout)
		planted.Await()
	})
}
