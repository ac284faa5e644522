package strictyaml

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestValuesAsToolsWriteThem(t *testing.T) {
	for text, want := range map[string]string{
		"size: 4.194304e+06":                  "4194304",
		"size: 1e+06":                         "1000000",
		"size: -1.5e+06":                      "-1500000",
		"size: 4.1943045e+06":                 "want a whole number",
		"size: 1e-06":                         "want a whole number",
		"size: 1.0":                           "want a whole number",
		`size: "1e+06"`:                       "want a whole number",
		"size: 1e+30":                         "out of range",
		"name: 1e+06":                         "put it in quotes",
		"at: 2099-01-01 00:00:00.000000000 Z": "2099-01-01T00:00:00Z",
		"at: 2099-01-01 02:00:00.000000000 +02:00": "2099-01-01T00:00:00Z",
		"at: 2099-01-01 00:00:00":                  "has no time zone",
		"at: 2099-01-01T00:00:00":                  "has no time zone",
	} {
		var into struct {
			Size int64     `yaml:"size"`
			Name string    `yaml:"name"`
			At   time.Time `yaml:"at"`
		}
		_, err := Decode([]byte(text), &into)
		if got := fmt.Sprint(into.Size, " ", into.At.Format(time.RFC3339), " ", err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
