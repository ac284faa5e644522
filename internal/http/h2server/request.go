package h2server

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// normalizeRequest makes a request look as it would after HTTP/1.1. It returns an error for a request
// that net/http accepts, but that cannot be written in HTTP/1.1 or would mean something
// else there. Source: RFC 9113, sections 8.1.1, 8.2.1 and 8.3.1.
func normalizeRequest(r *http.Request) error {
	hosts := r.Header["Host"]
	lengths := r.Header["Content-Length"] // net/http has merged equal values, and refused different ones
	switch {
	case !httpguts.ValidHeaderFieldName(r.Method): // methods have the same syntax as field names
		return errors.New("malformed :method")
	case strings.Contains(r.RequestURI, " "), r.URL.Scheme != "":
		return errors.New("malformed :path")
	case r.Host == "", !httpguts.ValidHostHeader(r.Host):
		return errors.New("malformed :authority")
	case len(hosts) > 1, len(hosts) == 1 && !strings.EqualFold(hosts[0], r.Host):
		return errors.New("host differs from :authority")
	case len(lengths) > 0 && !isLength(lengths[0], r.ContentLength):
		return errors.New("malformed content-length")
	}
	for _, values := range r.Header {
		for i, value := range values {
			values[i] = strings.Trim(value, " \t")
		}
	}
	delete(r.Header, "Host")
	if r.ContentLength == 0 {
		r.Body = http.NoBody
	}
	return nil
}

// isLength reports whether a Content-Length value equals the length that net/http uses. That length is 0 if
// the field is not a number, or the stream has ended with the header block.
func isLength(field string, length int64) bool {
	n, err := strconv.ParseInt(field, 10, 64)
	return err == nil && n == length && strings.Trim(field, "0123456789") == ""
}
