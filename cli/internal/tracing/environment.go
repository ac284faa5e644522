package tracing

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
)

// The variables that messages mention.
const (
	envExporter    = "OTEL_TRACES_EXPORTER"
	envPropagators = "OTEL_PROPAGATORS"
)

// The default endpoint, and the default time for one batch.
const (
	defaultEndpoint = "http://localhost:4318"
	defaultTimeout  = 10 * time.Second
)

// Bounds of the queue: how many spans it may hold, by default and at most, how
// many go in one batch, and how long they are collected for one.
const (
	defaultQueue = 2048
	maxQueue     = 1 << 16
	defaultBatch = 512
	defaultDelay = 5 * time.Second
)

// settings are the settings from the environment.
type settings struct {
	endpoint  *url.URL
	headers   secretHeader
	timeout   time.Duration // of a batch, with its retries
	gzip      bool
	ca        string // a path; "": the system's CAs
	cert, key string // paths; "": no client certificate
	propagate bool   // pass the trace context to the API server
	queue     int
	batch     int
	delay     time.Duration
}

// secretHeader are header fields with the collector's credential. It prints as
// [redacted]; in an unexported field of another value, where fmt calls no
// methods, it prints as an address.
type secretHeader struct{ fields *http.Header }

// Format implements [fmt.Formatter].
func (secretHeader) Format(f fmt.State, _ rune) { fmt.Fprint(f, "[redacted]") }

// otlp reads a variable of the exporter: the one for traces, else the one for
// all signals.
func otlp(name string) (variable, value string) {
	variable = "OTEL_EXPORTER_OTLP_TRACES_" + name
	if value = os.Getenv(variable); value == "" {
		variable = "OTEL_EXPORTER_OTLP_" + name
		value = os.Getenv(variable)
	}
	return variable, strings.TrimSpace(value)
}

// environment returns nil if tracing is not enabled. An error names the
// variable, but never contains the value of a header.
func environment() (*settings, error) {
	_, endpoint := otlp("ENDPOINT")
	switch exporter := strings.TrimSpace(os.Getenv(envExporter)); {
	case strings.EqualFold(strings.TrimSpace(os.Getenv("OTEL_SDK_DISABLED")), "true"),
		exporter == "none",
		exporter == "" && endpoint == "":
		return nil, nil
	case exporter != "" && exporter != "otlp":
		return nil, fmt.Errorf("%s: %q is not supported: use otlp or none", envExporter, exporter)
	}
	var s settings
	return &s, errors.Join(
		s.readProtocol(), s.readEndpoint(), s.readHeaders(), s.readTimeout(),
		s.readCompression(), s.readFiles(), s.readPropagators(), s.readBatching(),
	)
}

func (s *settings) readProtocol() error {
	variable, protocol := otlp("PROTOCOL")
	if protocol != "" && protocol != "http/protobuf" {
		return fmt.Errorf("%s: %q is not supported: use http/protobuf, and the collector's port for it (4318 by default, not 4317, which is for gRPC)",
			variable, protocol)
	}
	return nil
}

// readEndpoint reads the collector's URL. It appends /v1/traces unless the URL is from the traces-specific
// variable.
func (s *settings) readEndpoint() error {
	variable, text := otlp("ENDPOINT")
	if text == "" {
		text = defaultEndpoint
	}
	u, err := url.Parse(text)
	switch {
	case err != nil: // its text contains the URL, which may have a password
		return fmt.Errorf("%s: not a URL: use one such as %s", variable, defaultEndpoint)
	case u.Scheme != "http" && u.Scheme != "https", u.Host == "":
		return fmt.Errorf("%s: want http:// or https:// and a host, such as %s", variable, defaultEndpoint)
	}
	if !strings.Contains(variable, "_TRACES_") {
		u = u.JoinPath("v1", "traces")
	}
	s.endpoint = u
	return nil
}

// readHeaders reads NAME=VALUE,NAME=VALUE with percent-encoded values.
func (s *settings) readHeaders() error {
	variable, text := otlp("HEADERS")
	header := http.Header{}
	for pair := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		name, value, found := strings.Cut(pair, "=")
		name = strings.TrimSpace(name)
		if !found || !httpguts.ValidHeaderFieldName(name) {
			return fmt.Errorf("%s: want NAME=VALUE, separated by commas", variable)
		}
		value, err := url.PathUnescape(strings.TrimSpace(value))
		if err != nil || !httpguts.ValidHeaderFieldValue(value) {
			return fmt.Errorf("%s: the value of %s is not percent-encoded text", variable, name)
		}
		header.Set(name, value)
	}
	s.headers = secretHeader{&header}
	return nil
}

func (s *settings) readTimeout() (err error) {
	variable, text := otlp("TIMEOUT")
	s.timeout, err = milliseconds(variable, text, defaultTimeout)
	return err
}

// readBatching reads the queue's settings here because the SDK does not
// validate them: a negative size makes it panic.
func (s *settings) readBatching() error {
	var errs [3]error
	s.queue, errs[0] = count("OTEL_BSP_MAX_QUEUE_SIZE", defaultQueue)
	s.batch, errs[1] = count("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", min(defaultBatch, s.queue))
	const delay = "OTEL_BSP_SCHEDULE_DELAY"
	s.delay, errs[2] = milliseconds(delay, os.Getenv(delay), defaultDelay)
	s.batch = min(s.batch, s.queue)
	return errors.Join(errs[:]...)
}

func count(variable string, otherwise int) (int, error) {
	text := strings.TrimSpace(os.Getenv(variable))
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > maxQueue {
		return 0, fmt.Errorf("%s: %q: want a number from 1 to %d", variable, text, maxQueue)
	}
	return n, nil
}

func milliseconds(variable, text string, otherwise time.Duration) (time.Duration, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("%s: %q: want a number of milliseconds above 0", variable, text)
	}
	return time.Duration(n) * time.Millisecond, nil
}

func (s *settings) readCompression() error {
	switch variable, text := otlp("COMPRESSION"); text {
	case "", "none":
	case "gzip":
		s.gzip = true
	default:
		return fmt.Errorf("%s: %q is not supported: use gzip or none", variable, text)
	}
	return nil
}

func (s *settings) readFiles() error {
	_, s.ca = otlp("CERTIFICATE")
	var certVariable, keyVariable string
	certVariable, s.cert = otlp("CLIENT_CERTIFICATE")
	keyVariable, s.key = otlp("CLIENT_KEY")
	if (s.cert == "") != (s.key == "") {
		return fmt.Errorf("%s and %s belong together: set both or none", certVariable, keyVariable)
	}
	return nil
}

// readPropagators supports only tracecontext. Baggage is passed on unchanged in
// any case, since kuberelay has none to add.
func (s *settings) readPropagators() error {
	text := os.Getenv(envPropagators)
	if strings.TrimSpace(text) == "" {
		s.propagate = true
		return nil
	}
	for name := range strings.SplitSeq(text, ",") {
		switch name = strings.TrimSpace(name); name {
		case "tracecontext":
			s.propagate = true
		case "", "none", "baggage":
		default:
			return fmt.Errorf("%s: %q is not supported: use tracecontext, baggage or none", envPropagators, name)
		}
	}
	return nil
}
