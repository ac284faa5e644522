package webhook

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// The values of [Notice.Event]. Each is a transition to one of the states that package grant defines.
const (
	Requested = "requested"
	Granted   = "granted"
	Refused   = "refused"
	Suspended = "suspended"
	Ended     = "ended"
)

// Notice is the body of a POST to the webhook. A text field is added when it is sent.
type Notice struct {
	Event      string    `json:"event"`
	Request    string    `json:"request"` // its ID, for kuberelay approve
	Client     string    `json:"client"`  // or CLIENT/PERSON
	Cluster    string    `json:"cluster"`
	Policy     string    `json:"policy"`
	Reason     string    `json:"reason"`
	For        string    `json:"for,omitempty"`  // the requested duration, unless it was granted
	Until      time.Time `json:"until,omitzero"` // when the access ends, if it was granted
	ApprovedBy []string  `json:"approvedBy"`     // operators' names
	Host       string    `json:"host,omitempty"` // on which this happened
}

// body is a Notice with the text that chat services display.
type body struct {
	Text string `json:"text"`
	// Markdown is always false, or Slack would interpret * and _ in a reason.
	Markdown bool `json:"mrkdwn"`
	Notice
}

// text returns the message to display. The requester controls the reason and the name, and must not be
// able to forge other parts of the message with them. So the reason is quoted and comes last, and the
// characters that form links and mentions are replaced.
func (n *Notice) text() string {
	client := n.Client
	what := fmt.Sprintf("%s on cluster %s", n.Policy, n.Cluster)
	if n.Policy == "" { // the grant is no longer configured
		what = "the access of request " + n.Request
	}
	if strings.ContainsAny(client, ` "`) { // a single word needs no quotes
		client = strconv.Quote(client)
	}
	var text string
	switch n.Event {
	case Requested:
		text = fmt.Sprintf("To approve this, run kuberelay approve %s. %s requests %s for %s, with the reason %q",
			n.Request, client, what, n.For, n.Reason)
	case Granted:
		by := "without approval"
		if len(n.ApprovedBy) > 0 {
			by = "approved by " + strings.Join(n.ApprovedBy, ", ")
		}
		text = fmt.Sprintf("%s has %s until %s, %s, with the reason %q",
			client, what, n.Until.UTC().Format(time.RFC3339), by, n.Reason)
	case Refused:
		text = fmt.Sprintf("%s does not get %s: the request was refused, or not approved in time", client, what)
	case Suspended:
		text = fmt.Sprintf("To end this suspended access, run kuberelay deny %s. %s regains %s if the configuration permits it again",
			n.Request, client, what)
	default:
		text = fmt.Sprintf("%s no longer has %s", client, what)
	}
	return markupEscaper.Replace(text)
}

var markupEscaper = strings.NewReplacer("<", "‹", ">", "›", "](", "] (", "`", "'", "@", "(at)", "://", "[:]//")
