// Package writeretry implements --retry-writes: a write to a named object whose response was lost is sent
// once more. The client gets success only if the cluster shows it.
//
// write.go says which writes are covered, decide.go chooses each step, and this file takes the steps.
// docs/adr/0046 has the reasons.
package writeretry

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// Admit runs a listener's checks on a request. If they refuse it, Admit responds itself and returns nil.
type Admit func(http.ResponseWriter, *http.Request) *forward.Request

// Suggest is the [forward.Listener.AfterWrite] without the flag. It names the flag in the 502 or 504 of a
// write that the flag would cover.
func Suggest(w *forward.Write) {
	if lost := w.Lost(); lost != nil && parse(w) != nil {
		lost.Answer.Message += "; with --retry-writes, kuberelay would send this write again"
		w.Failure = lost
	}
}

// Retry returns the [forward.Listener.AfterWrite] with the flag.
func Retry(admit Admit) func(*forward.Write) {
	return func(w *forward.Write) {
		covered := parse(w)
		if covered == nil {
			return
		}
		w.AwaitResponse()
		failedAt := w.Result.Upstream
		request := w.HTTP.Method + " " + covered.path
		var warning, logged string
		switch lost := w.Lost(); {
		case lost != nil && w.BeginRetry():
			result := retry(w, covered, admit, lost)
			warning = "the response to " + request + " was lost; " + result
			logged = "a write has lost its response; " + result
		case w.RepeatAfterWebhookError():
			warning = "an API server could not call a webhook for " + request + "; it was sent again"
			logged = "an API server could not call a webhook for a write; it was sent again"
		default:
			return
		}
		if w.Failure == nil {
			localreply.Warn(w.ResponseHeader(), "kuberelay: "+warning)
		} else {
			w.Failure.Answer.Warning = "kuberelay: " + warning
		}
		w.Listener.Log.Warn(logged,
			zap.String("cluster", w.Cluster.Name), zap.String("upstream", failedAt), zap.String("audit-id", w.AuditID),
			zap.String("method", w.HTTP.Method), zap.String("path", covered.path))
	}
}

// retry takes the steps that [decide] chooses, sets the write's result, and describes it.
func retry(w *forward.Write, covered *write, admit Admit, lost *forward.Failure) (result string) {
	var read *readResponse
	for known := (progress{kind: covered.kind}); ; {
		switch decide(known) {
		case stepRepeat:
			w.Repeat(covered.repeatBody(read))
			known.repeated = true
			known.object = objectUnread
			known.accepted = w.Failure == nil && w.ResponseCode() < http.StatusMultipleChoices
		case stepRead:
			read = send(w, admit, covered.request(w.HTTP, http.MethodGet, covered.encoding, nil))
			known.object = covered.judge(read, time.Since(w.Start))
		case stepDryRun:
			known.object = judgeByDryRun(w, covered, admit, read)
		case stepPassOn:
			return "it was sent again, and may have taken effect twice"
		case stepReportCreated:
			w.Failure = &forward.Failure{Answer: localreply.Status{
				Code: http.StatusCreated, Document: read.body.Bytes(), DocumentType: covered.encoding,
			}}
			return "it was sent again, and a new object with all its values exists"
		case stepReportDeleted:
			w.Failure = &forward.Failure{Answer: localreply.Status{Code: http.StatusOK, Document: covered.deletedStatus()}}
			return "the object is gone"
		case stepFail:
			w.Failure = lost
			return "the retry could not confirm it"
		}
	}
}

// request returns a request of the same client for the written object.
func (w *write) request(original *http.Request, method, accept string, body []byte) *http.Request {
	r := original.Clone(original.Context())
	r.Method = method
	r.Body = http.NoBody
	r.ContentLength = int64(len(body))
	r.URL.RawQuery = ""
	if body != nil {
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	if w.kind == kindCreate {
		r.URL = r.URL.JoinPath(url.PathEscape(w.name))
	}
	for name := range r.Header {
		if strings.HasPrefix(name, "Content-") || name == "Accept-Encoding" || name == "Expect" {
			delete(r.Header, name)
		}
	}
	r.Header.Set("Accept", accept)
	return r
}

// send serves a request that decides a write's result. It has to pass the same checks as the client's own.
func send(w *forward.Write, admit Admit, r *http.Request) *readResponse {
	r.RequestURI = r.URL.RequestURI()
	read := &readResponse{header: http.Header{}}
	if admitted := admit(read, r); admitted != nil {
		w.ReadBack(admitted)
	}
	return read
}

// maxObject bounds an object that is read back. etcd's default limit is 1.5 MiB.
const maxObject = 16 << 20

// readResponse is an [http.ResponseWriter] that keeps a response in memory.
type readResponse struct {
	code   int // 0 if there is no complete response
	header http.Header
	body   bytes.Buffer
}

// object returns nil unless the response is a 200 with an object.
func (r *readResponse) object(mediaType string) *object {
	if r.code != http.StatusOK {
		return nil
	}
	return decode(mediaType, r.body.Bytes())
}

func (r *readResponse) Header() http.Header  { return r.header }
func (r *readResponse) WriteHeader(code int) { r.code = code }
func (r *readResponse) Flush()               {}

// Abort is called for a response that is truncated.
func (r *readResponse) Abort() { r.code = 0 }

func (r *readResponse) Write(p []byte) (int, error) {
	if r.body.Len()+len(p) > maxObject {
		return 0, errors.New("the object exceeds 16 MiB")
	}
	return r.body.Write(p)
}
