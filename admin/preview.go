package admin

import (
	"context"
	"net/http"
	"slices"
	"strings"
)

// Preview is what a reload would do with a configuration.
type Preview struct {
	// Rejection says why the reload would apply nothing. If it is set, the other fields are empty.
	Rejection string `json:"rejection,omitempty"`
	// Permissions has a sentence for each change to a client's permissions.
	Permissions []string `json:"permissions,omitempty"`
	// Recordings has a sentence for each effect on stored recordings.
	Recordings []string `json:"recordings,omitempty"`
	// Access names the other changed settings that can affect access.
	Access []string `json:"access,omitempty"`
	// Waiting lists the fields that take effect only at the next restart.
	Waiting []string `json:"waiting,omitempty"`
}

// The prefixes of [Preview.Lines], by which v0.15.0 tells the lines apart.
const (
	rejectionPrefix  = "the whole reload would be rejected: "
	recordingsPrefix = "earlier recordings "
	accessPrefix     = "access may change: "
	waitingPrefix    = "waiting for a restart: "
)

// Lines returns the preview as one list, as for the log.
func (p Preview) Lines() []string {
	if p.Rejection != "" {
		return []string{rejectionPrefix + p.Rejection}
	}
	lines := slices.Concat(p.Permissions, p.Recordings)
	for _, setting := range p.Access {
		lines = append(lines, accessPrefix+setting)
	}
	if len(p.Waiting) > 0 {
		lines = append(lines, waitingPrefix+strings.Join(p.Waiting, ", "))
	}
	return lines
}

type compareResponse struct {
	Changed []string `json:"changed"` // the preview's lines, which are all that v0.15.0 sends or reads
	Preview *Preview `json:"preview,omitempty"`
}

// Compare returns what a reload would do with the content of a configuration file.
func (c *Client) Compare(ctx context.Context, file []byte) (Preview, error) {
	var result compareResponse
	err := c.do(ctx, http.MethodPost, "/control/v1/compare", compareRequest{string(file)}, &result)
	if result.Preview == nil {
		return parsePreview(result.Changed), err
	}
	return *result.Preview, err
}

// parsePreview reverses [Preview.Lines]. Only a process of v0.15.0 needs it.
func parsePreview(lines []string) (p Preview) {
	for _, line := range lines {
		switch {
		case strings.HasPrefix(line, rejectionPrefix):
			p.Rejection = strings.TrimPrefix(line, rejectionPrefix)
		case strings.HasPrefix(line, recordingsPrefix):
			p.Recordings = append(p.Recordings, line)
		case strings.HasPrefix(line, accessPrefix):
			p.Access = append(p.Access, strings.TrimPrefix(line, accessPrefix))
		case strings.HasPrefix(line, waitingPrefix):
			p.Waiting = strings.Split(strings.TrimPrefix(line, waitingPrefix), ", ")
		default:
			p.Permissions = append(p.Permissions, line)
		}
	}
	return p
}
