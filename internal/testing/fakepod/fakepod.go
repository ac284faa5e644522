// Package fakepod gives a fake API server a pod whose ports can be forwarded.
package fakepod

import (
	"io"
	"net/http"

	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// Echo adds the pod shop/web, whose ports echo.
func Echo(s *fakeapi.Server) {
	const path = "/api/v1/namespaces/shop/pods/web"
	s.Handle("GET "+path, fakeapi.Respond(200, `{"metadata":{"name":"web","uid":"1"},"status":{"phase":"Running"}}`))
	s.Handle("GET "+path+"/portforward", fakeapi.Text(400, "no WebSockets here"))
	s.Handle("POST "+path+"/portforward", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn := spdy.NewResponseUpgrader().UpgradeResponse(w, r, func(s httpstream.Stream, replied <-chan struct{}) error {
			go func() {
				<-replied
				_, _ = io.Copy(s, s) // the client checks the echo
				_ = s.Close()
			}()
			return nil
		})
		if conn != nil {
			<-conn.CloseChan()
		}
	}))
}
