package hosts

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
)

// AttemptHeader carries the [Attempt] of a request to a host. It is not forwarded to the API server.
const AttemptHeader = "Kuberelay-Attempt"

// Attempt is the retry information that a client sends with a request if it fails over between hosts. It
// gives the client no further attempts or permissions. Other clients' requests have the zero value.
type Attempt struct {
	// FailsOver is true whenever the request has the header.
	FailsOver bool
	// Again says that an earlier attempt may have reached an API server, so that the host neither
	// retries nor hedges: the attempts of the two hops add up, and do not multiply.
	Again bool
	// Others says that the client has another host to try, so that this one does not hold the
	// request while it has no API server.
	Others bool
	// Stream is set if the client may open the request's stream again, here or at another host.
	Stream Stream
}

// Stream identifies one attempt for a watch or a followed log. A client has one attempt at a time, so the
// hosts end any attempt with the same ID and a lower number.
type Stream struct {
	ID      uint64 // random, so that no other client can name the stream; 0: none
	Attempt uint64 // counted from 0
}

// Next returns the stream's next attempt. For the zero value, it returns the first attempt of a new stream.
func (s Stream) Next() Stream {
	if s.ID == 0 {
		return Stream{ID: rand.Uint64()}
	}
	return Stream{s.ID, s.Attempt + 1}
}

// streamFormat ends the value of [AttemptHeader].
const streamFormat = ", stream=%x.%d"

// String returns the value of [AttemptHeader].
func (a Attempt) String() string {
	text := "first"
	if a.Again {
		text = "again"
	}
	if a.Others {
		text += ", others"
	}
	if a.Stream.ID != 0 {
		text += fmt.Sprintf(streamFormat, a.Stream.ID, a.Stream.Attempt)
	}
	return text
}

// AttemptOf reads a request's [AttemptHeader].
func AttemptOf(h http.Header) Attempt {
	values := h[AttemptHeader]
	if len(values) == 0 {
		return Attempt{}
	}
	a := Attempt{FailsOver: true, Again: strings.Contains(values[0], "again"), Others: strings.Contains(values[0], "others")}
	if at := strings.Index(values[0], ", stream="); at >= 0 {
		var s Stream
		if _, err := fmt.Sscanf(values[0][at:], streamFormat, &s.ID, &s.Attempt); err == nil {
			a.Stream = s
		}
	}
	return a
}

// OwnAnswerHeader marks a 502 or 503 as kuberelay's own, and is removed from the responses that kuberelay
// passes on. Such a 503 says that no API server has processed the request.
const OwnAnswerHeader = "Kuberelay-Own-Answer"

// UnansweredHeader is in kuberelay's own 502 or 504 for a request that may have been processed. It is "true" if the
// request was sent and its response was lost, and "false" if kuberelay has ended the request, as after a revocation.
// Like the response's body, it is passed on.
const UnansweredHeader = "Kuberelay-Unanswered"
