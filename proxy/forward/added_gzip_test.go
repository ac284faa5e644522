package forward_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

var longList = `{"kind":"PodList","items":[` + strings.Repeat(`{"kind":"Pod"},`, 20_000) + `{}]}`

// compressing responds with longList, in gzip if the request allows that. The query selects a status or a fault.
func compressing(w http.ResponseWriter, r *http.Request) {
	body := []byte(longList)
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Asked-For", r.Header.Get("Accept-Encoding"))
	if r.Header.Get("Accept-Encoding") == "gzip" {
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		_, _ = z.Write(body)
		_ = z.Close()
		body = packed.Bytes()
		w.Header().Set("Content-Encoding", "gzip")
	}
	switch r.URL.Query().Get("fault") {
	case "cut":
		body = body[:len(body)/2]
	case "no-trailer":
		body = body[:len(body)-8]
	case "checksum":
		body[len(body)-5]++
	}
	if code, err := strconv.Atoi(r.URL.Query().Get("code")); err == nil {
		w.WriteHeader(code)
	}
	_, _ = w.Write(body)
}

// getAsItComes sends only the given headers, and decompresses nothing.
func getAsItComes(t *testing.T, url string, header http.Header) (asked, body string, _ error) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header = header
	resp, err := (&http.Transport{DialContext: testnet.Dialer(t), DisableCompression: true, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return "", "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.Header.Get("Asked-For"), resp.Header.Get("Content-Encoding") + string(text), err
}

func TestAListTravelsCompressedIfTheClientNamesNoEncoding(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		single := testdaemon.Start(t, testdaemon.Servers(t, 1))
		disabled := testdaemon.Start(t, testdaemon.Servers(t, 1), testdaemon.EditRest(func(c *rest.Config) { c.DisableCompression = true }))
		shared := testdaemon.StartShared(t, 1)
		for _, r := range []*testdaemon.Relay{single, disabled, shared.Relay} {
			r.Handle("GET "+testdaemon.Pods, http.HandlerFunc(compressing))
			r.Handle("GET "+testdaemon.Pods+"/one", http.HandlerFunc(compressing))
		}
		for name, c := range map[string]struct {
			url          string
			header       http.Header
			asked, begin string
		}{
			"a list":              {single.URL + testdaemon.Pods, http.Header{}, "gzip", longList},
			"an error":            {single.URL + testdaemon.Pods + "?code=410", http.Header{}, "gzip", longList},
			"a server error":      {single.URL + testdaemon.Pods + "?code=500", http.Header{}, "gzip", longList},
			"one object":          {single.URL + testdaemon.Pods + "/one", http.Header{}, "", longList},
			"the client's gzip":   {single.URL + testdaemon.Pods, http.Header{"Accept-Encoding": {"gzip"}}, "gzip", "gzip\x1f\x8b"},
			"the client's choice": {single.URL + testdaemon.Pods, http.Header{"Accept-Encoding": {"identity"}}, "identity", longList},
			"it is disabled":      {disabled.URL + testdaemon.Pods, http.Header{}, "", longList},
			"a shared listener":   {shared.URL + testdaemon.Pods, http.Header{"Authorization": {"Bearer " + testdaemon.AliceToken}}, "", longList},
		} {
			if asked, body, err := getAsItComes(t, c.url, c.header); asked != c.asked || !strings.HasPrefix(body, c.begin) || err != nil {
				t.Errorf("%s: the server was asked for %q, and the client got %.20q, %v", name, asked, body, err)
			}
		}
		for _, fault := range []string{"cut", "no-trailer", "checksum"} {
			if _, body, err := getAsItComes(t, single.URL+testdaemon.Pods+"?fault="+fault, http.Header{}); err == nil {
				t.Errorf("%s: the client got %d bytes without an error", fault, len(body))
			}
		}
	})
}
