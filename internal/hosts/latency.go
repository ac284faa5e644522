package hosts

import (
	"encoding/json"
	"time"
)

// maxLatency is the highest plausible [Latency]. A server that is so slow does not pass its health checks.
const maxLatency = time.Minute

// Latency is a host's round-trip time to its cluster. Zero means unknown. In JSON, it is a number of seconds.
type Latency time.Duration

// MarshalJSON implements [json.Marshaler].
func (l Latency) MarshalJSON() ([]byte, error) { return json.Marshal(time.Duration(l).Seconds()) }

// UnmarshalJSON implements [json.Unmarshaler]. Any value but a plausible number is unknown. It is not an
// error, because the rest of the report decides whether the host may get requests.
func (l *Latency) UnmarshalJSON(data []byte) error {
	*l = 0
	var seconds float64
	isNumber := json.Unmarshal(data, &seconds) == nil
	if isNumber && seconds > 0 && seconds <= maxLatency.Seconds() {
		*l = Latency(seconds * float64(time.Second))
	}
	return nil
}
