package message

import (
	"testing"
	"time"
)

func TestDurationOmitsUnitsThatAreZeroAtTheEnd(t *testing.T) {
	for _, want := range []string{"1h", "1h30m", "10m", "1h0m5s", "20s", "0s"} {
		if d, _ := time.ParseDuration(want); Duration(d) != want {
			t.Errorf("%v is written %s, want %s", d, Duration(d), want)
		}
	}
}
