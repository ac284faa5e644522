package stream

import "time"

// The formats of a kubelet's time stamps, in UTC and in other zones. 0 stands for any digit, and +
// for either sign.
//
// Source: cri-client, pkg/logs/logs.go, timeFormatOut.
const (
	dateForm  = "0000-00-00T"
	clockForm = dateForm + "00:00:00.000000000"
	utcForm   = clockForm + "Z "
	zoneForm  = clockForm + "+00:00 "
)

// matchLength returns how many bytes at the start of p match the format.
func matchLength(p []byte, form string) int {
	p = p[:min(len(p), len(form))]
	for n, c := range p {
		// Digits come first. Comparing them with the 0 would be a branch that the processor cannot predict.
		switch want := form[n]; {
		case want == '0' && c-'0' <= 9, c == want, want == '+' && c == '-':
		default:
			return n
		}
	}
	return len(p)
}

// startsWithDate reports whether a line begins with a date, as time stamps of any form do.
func startsWithDate(line []byte) bool { return matchLength(line, dateForm) == len(dateForm) }

// mayBePartialStamp reports whether p may be an incomplete time stamp.
func mayBePartialStamp(p []byte) bool {
	if len(p) < len(utcForm) && matchLength(p, utcForm) == len(p) {
		return true
	}
	return len(p) < len(zoneForm) && matchLength(p, zoneForm) == len(p)
}

// readStamp returns a line's time stamp, and the stamp's length including the space after it. The
// length is 0 if the line has no stamp.
func readStamp(line []byte) (at time.Time, length int) {
	offset := 0
	switch {
	case matchLength(line, utcForm) == len(utcForm):
		length = len(utcForm)
	case matchLength(line, zoneForm) == len(zoneForm):
		zone := line[len(clockForm):]
		length = len(zoneForm)
		offset = number(zone[1:3])*60 + number(zone[4:6])
		if zone[0] == '-' {
			offset = -offset
		}
	default:
		return at, 0
	}
	return time.Date(number(line[:4]), time.Month(number(line[5:7])), number(line[8:10]),
		number(line[11:13]), number(line[14:16])-offset, number(line[17:19]), number(line[20:29]), time.UTC), length
}

func number(digits []byte) (n int) {
	for _, c := range digits {
		n = n*10 + int(c-'0')
	}
	return n
}
