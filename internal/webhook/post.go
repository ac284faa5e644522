package webhook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// postTimeout is how long the receiver may take.
const postTimeout = 5 * time.Second

// refusal is a response that rejects a notice.
type refusal struct {
	host  string
	code  int
	after time.Duration // from Retry-After; zero or negative if there is none
}

func (r *refusal) Error() string { return fmt.Sprintf("%s responds with status %d", r.host, r.code) }

// final reports whether a retry would get the same response.
func (r *refusal) final() bool {
	retryable := r.code >= http.StatusInternalServerError ||
		r.code == http.StatusRequestTimeout || r.code == http.StatusTooManyRequests
	return !retryable && r.after <= 0
}

// retryAfter reads a number of seconds or a date (RFC 9110, section 10.2.3); 0 if it is neither.
func retryAfter(value string) time.Duration {
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(value); err == nil {
		return time.Until(at)
	}
	return 0
}

// post makes one attempt. It never returns an error with the URL, whose path may be a secret.
func (n *Notifier) post(ctx context.Context, notice *Notice) error {
	to, err := n.options.Config().Address()
	switch {
	case err != nil:
		return err
	case to == "":
		return errDisabled
	}
	encoded, _ := json.Marshal(body{Text: notice.text(), Notice: *notice}) // strings and times always encode
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(encoded))
	if err != nil {
		return errors.New("the URL is invalid")
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", "kuberelay")
	response, err := n.client.Do(r)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	if err != nil {
		return fmt.Errorf("%s: %w", r.URL.Host, err)
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, 64<<10) // so that the connection can be used again
	if response.StatusCode < 200 || response.StatusCode > 299 {
		return &refusal{r.URL.Host, response.StatusCode, retryAfter(response.Header.Get("Retry-After"))}
	}
	return nil
}
