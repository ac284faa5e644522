package strictyaml

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

func TestAnErrorSaysHowToWriteAUnit(t *testing.T) {
	for into, cases := range map[any]map[string]string{
		new(time.Duration): {
			"90d": "2160h", "90 days": "2160h", "2w": "336h", "1y": "8760h", "1.5d": "36h", "1d12h30m": "36h30m",
			"99999y": "", "1d5": "", "3mo": "", "d": "",
		},
		new(int64): {
			"10G": "10000000000", "1Gi": "1073741824", "1.5 MiB": "1572864", "4kB": "4000", "1e1k": "10000", "10_000_000_000": "10000000000",
			"1.5": "", "010": "", "1e30": "", "5m": "", "G": "",
		},
	} {
		for text, want := range cases {
			var document yaml.Node
			if err := yaml.Unmarshal([]byte(text), &document); err != nil {
				t.Fatal(err)
			}
			for secret, want := range map[bool]string{false: want, true: ""} {
				err := setScalar(document.Content[0], reflect.ValueOf(into).Elem(), secret)
				if err == nil {
					t.Fatalf("%s is accepted", text)
				}
				if _, got, _ := strings.Cut(err.Error(), ": write "); got != want {
					t.Errorf("%s, secret %v: %v, want the advice %q", text, secret, err, want)
				}
			}
		}
	}
}
