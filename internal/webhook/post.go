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

// refusal is an answer that does not accept a notice.
type refusal struct {
	host  string
	code  int
	after time.Duration // of Retry-After; not positive: there is none
}

func (r *refusal) Error() string { return fmt.Sprintf("%s answers with status %d", r.host, r.code) }

// final reports whether the same request would get the same answer again.
func (r *refusal) final() bool {
	return r.code < http.StatusInternalServerError && r.code != http.StatusRequestTimeout && r.code != http.StatusTooManyRequests && r.after <= 0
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
		return errOff
	}
	encoded, _ := json.Marshal(body{Text: notice.text(), Notice: *notice}) // strings and times always encode
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(encoded))
	if err != nil {
		return errors.New("the URL is invalid")
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", "kuberelay")
	answer, err := n.client.Do(r)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	if err != nil {
		return fmt.Errorf("%s: %w", r.URL.Host, err)
	}
	defer answer.Body.Close()
	_, _ = io.CopyN(io.Discard, answer.Body, 64<<10) // so that the connection can be used again
	if answer.StatusCode < 200 || answer.StatusCode > 299 {
		return &refusal{r.URL.Host, answer.StatusCode, retryAfter(answer.Header.Get("Retry-After"))}
	}
	return nil
}
