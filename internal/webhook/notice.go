package webhook

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// The values of [Notice.Event]. Each is the step into one of the states that package grant defines.
const (
	Requested = "requested"
	Granted   = "granted"
	Refused   = "refused"
	Ended     = "ended"
)

// Notice is the body of a POST to the webhook, with Text.
type Notice struct {
	Event      string    `json:"event"`
	Request    string    `json:"request"` // its ID, for kuberelay approve
	Client     string    `json:"client"`  // or CLIENT/PERSON
	Cluster    string    `json:"cluster"`
	Policy     string    `json:"policy"`
	Reason     string    `json:"reason"`
	For        string    `json:"for,omitempty"`  // of a request that was not granted
	Until      time.Time `json:"until,omitzero"` // of a request that was granted
	ApprovedBy []string  `json:"approvedBy"`     // operators' names
	Host       string    `json:"host,omitempty"` // on which this happened
}

// body adds the text, which chats show.
type body struct {
	Text string `json:"text"`
	// Markdown is always false: Slack would format what a reason has between * or _.
	Markdown bool `json:"mrkdwn"`
	Notice
}

// text is a sentence for people. The requester chooses the reason and the name, which must not
// pass for a part of the sentence: the reason is last and quoted, and the characters of links and
// mentions are replaced.
func (n *Notice) text() string {
	client, what := n.Client, fmt.Sprintf("%s on cluster %s", n.Policy, n.Cluster)
	if strings.ContainsAny(client, ` "`) { // else it is one word
		client = strconv.Quote(client)
	}
	var text string
	switch n.Event {
	case Requested:
		text = fmt.Sprintf("To approve this, run kuberelay approve %s. %s requests %s for %s, with the reason %q", n.Request, client, what, n.For, n.Reason)
	case Granted:
		by := "without approval"
		if len(n.ApprovedBy) > 0 {
			by = "approved by " + strings.Join(n.ApprovedBy, ", ")
		}
		text = fmt.Sprintf("%s has %s until %s, %s, with the reason %q", client, what, n.Until.UTC().Format(time.RFC3339), by, n.Reason)
	case Refused:
		text = fmt.Sprintf("%s does not get %s: the request was refused, or not approved in time", client, what)
	default:
		text = fmt.Sprintf("%s no longer has %s", client, what)
	}
	return inert.Replace(text)
}

var inert = strings.NewReplacer("<", "‹", ">", "›", "](", "] (", "`", "'", "@", "(at)", "://", "[:]//")
