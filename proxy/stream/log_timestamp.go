package stream

import "time"

// How a kubelet writes a line's time, in UTC and in another zone: 0 stands for any digit,
// and + for either sign.
//
// Source: cri-client, pkg/logs/logs.go, timeFormatOut.
const (
	dateForm  = "0000-00-00T"
	clockForm = dateForm + "00:00:00.000000000"
	utcForm   = clockForm + "Z "
	zoneForm  = clockForm + "+00:00 "
)

// fits returns how many bytes at the beginning of p are as in the form.
func fits(p []byte, form string) (n int) {
	for ; n < min(len(p), len(form)); n++ {
		c, want := p[n], form[n]
		if c != want && (want != '0' || c < '0' || c > '9') && (want != '+' || c != '-') {
			break
		}
	}
	return n
}

// dated reports whether a line begins with a date, as time stamps of any form do.
func dated(line []byte) bool { return fits(line, dateForm) == len(dateForm) }

// stampBegins reports whether p may be a time stamp without its end.
func stampBegins(p []byte) bool {
	return len(p) < len(utcForm) && fits(p, utcForm) == len(p) || len(p) < len(zoneForm) && fits(p, zoneForm) == len(p)
}

// readStamp returns a line's time stamp, and the stamp's length with its space; 0, if the
// line has none.
func readStamp(line []byte) (at time.Time, length int) {
	offset := 0
	switch {
	case fits(line, utcForm) == len(utcForm):
		length = len(utcForm)
	case fits(line, zoneForm) == len(zoneForm):
		zone := line[len(clockForm):]
		length, offset = len(zoneForm), number(zone[1:3])*60+number(zone[4:6])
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
