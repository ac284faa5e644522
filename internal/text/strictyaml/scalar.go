package strictyaml

import (
	"encoding"
	"errors"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// The tags that package yaml gives to untagged nodes.
const (
	nullTag   = "!!null"
	boolTag   = "!!bool"
	intTag    = "!!int"
	floatTag  = "!!float"
	stringTag = "!!str"
	timeTag   = "!!timestamp"
	mergeTag  = "!!merge"
)

var (
	durationType = reflect.TypeFor[time.Duration]()
	timeType     = reflect.TypeFor[time.Time]()
)

// isScalar reports whether values of t are YAML scalars.
func isScalar(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.String, reflect.Bool, reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Float32, reflect.Float64:
		return true
	}
	return t == timeType || reflect.PointerTo(t).Implements(textType)
}

// wanted describes the expected form of a value of t.
func wanted(t reflect.Type) string {
	switch {
	case t == durationType:
		return "a duration such as 30s"
	case t == timeType:
		return "a time such as 2027-01-01T00:00:00Z"
	case reflect.PointerTo(t).Implements(textType):
		return "a string"
	}
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Float32, reflect.Float64:
		return "a number"
	case reflect.Slice:
		return "a list ([a, b], or lines that begin with -)"
	case reflect.Struct, reflect.Map:
		return "fields (name: value)"
	}
	return "a whole number"
}

// setScalar sets v to the value of n.
func setScalar(n *yaml.Node, v reflect.Value, secret bool) error {
	t := v.Type()
	switch {
	case t == durationType:
		return setDuration(n, v, secret)
	case t == timeType:
		return setTime(n, v, secret)
	case reflect.PointerTo(t).Implements(textType):
		if err := v.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(n.Value)); err != nil {
			return errors.New(conceal(err.Error(), n.Value, secret))
		}
		return nil
	}
	mismatch := func() error { return fmt.Errorf("want %s, found %s", wanted(t), describe(n, secret)) }
	switch t.Kind() {
	case reflect.String:
		// Only YAML 1.1 has dates, so a date is accepted as text. A named string type is an enum: its own
		// validation lists the valid values, which helps more than advice to quote a boolean.
		boolForEnum := n.Tag == boolTag && t.PkgPath() != ""
		if n.Tag != stringTag && n.Tag != timeTag && !boolForEnum {
			return fmt.Errorf("%w: put it in quotes", mismatch())
		}
		v.SetString(n.Value)
	case reflect.Bool:
		// YAML 1.2 also has True and TRUE, but not yes and on.
		truth := strings.ToLower(n.Value)
		isBool := truth == "true" || truth == "false"
		if n.Tag != boolTag || !isBool {
			return mismatch()
		}
		v.SetBool(truth == "true")
	case reflect.Float32, reflect.Float64:
		f, err := strconv.ParseFloat(n.Value, t.Bits())
		isNumber := n.Tag == floatTag || n.Tag == intTag
		if !isNumber || err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
			return mismatch()
		}
		v.SetFloat(f)
	default:
		return setInteger(n, v, func() error { return advise(mismatch(), inDigits(n.Value), secret) })
	}
	return nil
}

// withoutExponent returns the digits of a whole number that has an exponent, as Helm writes those from a million on.
// It returns "" for any other value.
func withoutExponent(n *yaml.Node) string {
	_, exponent, found := strings.Cut(strings.ToLower(n.Value), "e")
	const longestExponent, longestNumber = len("+99"), 40
	if n.Tag != floatTag || !found || len(exponent) > longestExponent || len(n.Value) > longestNumber {
		return ""
	}
	number, valid := new(big.Rat).SetString(n.Value)
	if !valid || !number.IsInt() {
		return ""
	}
	return number.Num().String()
}

// setInteger sets an integer. It accepts only decimal notation, because YAML parsers disagree about
// forms such as 010.
func setInteger(n *yaml.Node, v reflect.Value, mismatch func() error) error {
	if whole := withoutExponent(n); whole != "" {
		n = &yaml.Node{Tag: intTag, Value: whole}
	}
	digits := strings.TrimPrefix(n.Value, "-")
	onlyDigits := digits != "" && strings.Trim(digits, "0123456789") == ""
	leadingZero := len(digits) > 1 && digits[0] == '0'
	if n.Tag != intTag || !onlyDigits || leadingZero {
		return mismatch()
	}
	t := v.Type()
	if v.CanUint() {
		number, err := strconv.ParseUint(n.Value, 10, t.Bits())
		if err != nil {
			highest := uint64(math.MaxUint64) >> (64 - t.Bits())
			return fmt.Errorf("%s is out of range: want 0 to %d", message.Cut(n.Value, maxQuoted), highest)
		}
		v.SetUint(number)
		return nil
	}
	number, err := strconv.ParseInt(n.Value, 10, t.Bits())
	if err != nil {
		highest := int64(math.MaxInt64) >> (64 - t.Bits())
		return fmt.Errorf("%s is out of range: want %d to %d", message.Cut(n.Value, maxQuoted), -highest-1, highest)
	}
	v.SetInt(number)
	return nil
}

func setDuration(n *yaml.Node, v reflect.Value, secret bool) error {
	if n.Tag == intTag || n.Tag == floatTag {
		return fmt.Errorf("want %s, found %s: add a unit (ms, s, m, h)", wanted(v.Type()), describe(n, secret))
	}
	duration, err := time.ParseDuration(n.Value)
	if n.Tag != stringTag || err != nil {
		return advise(fmt.Errorf("want %s, found %s", wanted(v.Type()), describe(n, secret)), inHours(n.Value), secret)
	}
	v.SetInt(int64(duration))
	return nil
}

// advise adds the correct spelling of a value to err, unless the spelling is empty or may be a secret.
func advise(err error, value string, secret bool) error {
	if value == "" || secret {
		return err
	}
	return fmt.Errorf("%w: write %s", err, value)
}

// rfc3339 checks what package time is too lenient about (golang/go#54580).
var rfc3339 = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[-+]\d\d:\d\d)$`)
})

func setTime(n *yaml.Node, v reflect.Value, secret bool) error {
	text := strings.Replace(n.Value, " ", "T", 1)            // RFC 3339 allows a blank, and date --rfc-3339 prints one
	if clock, zone, found := strings.Cut(text, " "); found { // Ruby writes another before the zone
		text = clock + zone
	}
	if rfc3339().MatchString(text+"Z") && !secret {
		return fmt.Errorf("%s has no time zone: add one, such as Z for UTC; if a tool such as Ansible has dropped it, put the time in quotes there",
			describe(n, secret))
	}
	t, err := time.Parse(time.RFC3339, text)
	t = t.UTC()
	isText := n.Tag == stringTag || n.Tag == timeTag
	yearInRange := t.Year() >= 0 && t.Year() <= 9999
	if err != nil || !rfc3339().MatchString(text) || !isText || !yearInRange {
		return fmt.Errorf("want %s, found %s", wanted(v.Type()), describe(n, secret))
	}
	v.Set(reflect.ValueOf(t))
	return nil
}

// describe describes n, with its value unless that may be a secret.
func describe(n *yaml.Node, secret bool) string {
	kind := "a value"
	switch n.Kind {
	case yaml.MappingNode:
		return "fields (name: value)"
	case yaml.SequenceNode:
		return "a list"
	}
	switch n.Tag {
	case nullTag:
		return "nothing"
	case boolTag:
		kind = "the truth value"
	case intTag, floatTag:
		kind = "the number"
	case stringTag:
		kind = "the string"
	case timeTag:
		kind = "the date"
	}
	if secret || len(n.Value) > maxQuoted {
		return strings.Replace(kind, "the ", "a ", 1)
	}
	if n.Tag == stringTag {
		return kind + " " + strconv.Quote(n.Value)
	}
	return kind + " " + n.Value
}

// maxQuoted is the length of the longest value that is quoted in a message.
// Most secrets are longer.
const maxQuoted = 40

// conceal returns text, an error message that may quote value. If value must not be shown, it returns a
// generic message instead.
func conceal(text, value string, secret bool) string {
	if secret || len(value) > maxQuoted {
		return "has a value that cannot be read"
	}
	return text
}

// mayBeSecret reports whether, judging by a field's name, its value may be a
// secret, such as a token in place of the name of its file.
func mayBeSecret(name string) bool {
	name = strings.ToLower(name)
	for _, word := range []string{"token", "secret", "password", "key", "env", "args"} {
		if strings.Contains(name, word) {
			return true
		}
	}
	return false
}
