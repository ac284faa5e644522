package strictyaml

import (
	"math/big"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

var (
	// longDuration matches a duration that starts with a unit that package time lacks, such as 90d or 1d12h.
	longDuration = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(\d{1,5}(?:\.\d{1,3})?) ?(d|days?|w|weeks?|y|years?)(\d[\d.hms]{0,12})?$`)
	})
	hoursOf = map[byte]int64{'d': 24, 'w': 7 * 24, 'y': 365 * 24}

	// scaledNumber matches a number with underscores, an exponent, or a Kubernetes quantity suffix. It
	// rejects a leading zero, which may be meant as octal.
	scaledNumber = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^((?:0|[1-9][\d_]{0,25})(?:\.\d{1,9})?(?:[eE]\+?\d\d?)?) ?(?:([kKMGT])(i?))?B?$`)
	})
)

// inHours converts a duration such as 90d to the accepted form, 2160h. It returns "" for any other text.
func inHours(text string) string {
	m := longDuration().FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	count, _ := time.ParseDuration(m[1] + "h") // the pattern bounds it
	rest, err := time.ParseDuration("0h" + m[3])
	hours := hoursOf[m[2][0]]
	total := count*time.Duration(hours) + rest
	if err != nil || total < rest || (total-rest)/time.Duration(hours) != count { // an overflow
		return ""
	}
	return message.Duration(total)
}

// inDigits converts an integer such as 10G to plain digits. It returns "" for any other text.
func inDigits(text string) string {
	m := scaledNumber().FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	number, _ := new(big.Rat).SetString(strings.ReplaceAll(m[1], "_", "")) // the pattern has checked it
	if m[2] != "" {
		base := big.NewRat(1000, 1)
		if m[3] == "i" {
			base.SetInt64(1024)
		}
		for range strings.Index("KMGT", strings.ToUpper(m[2])) + 1 {
			number.Mul(number, base)
		}
	}
	if !number.IsInt() || !number.Num().IsInt64() {
		return ""
	}
	return number.Num().String()
}
