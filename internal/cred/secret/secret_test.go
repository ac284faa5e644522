package secret

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"sigs.k8s.io/yaml"
)

const canary = "c4nary-s3cret-value"

func TestSecretPrintsNothing(t *testing.T) {
	s := New(canary)
	type inner struct{ hidden String }
	holder := struct {
		Shown  String
		hidden String
		deep   *inner
		list   []String
	}{s, s, &inner{s}, []String{s}}

	var out []string
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%X", "%d", "%10.3s", "%T", "%o", "%c", "%U", "%e"} {
		out = append(out, fmt.Sprintf(verb, s), fmt.Sprintf(verb, &s), fmt.Sprintf(verb, holder), fmt.Sprintf(verb, &holder))
	}
	out = append(out, s.String(), s.GoString(), s.LogValue().String(), fmt.Sprint(fmt.Errorf("wrapped: %v", s)))

	asJSON, err := json.Marshal(holder)
	if err != nil {
		t.Fatal(err)
	}
	asYAML, err := yaml.Marshal(holder)
	if err != nil {
		t.Fatal(err)
	}
	asText, err := s.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	plainYAML, err := s.MarshalYAML()
	if err != nil {
		t.Fatal(err)
	}
	out = append(out, string(asJSON), string(asYAML), string(asText), fmt.Sprint(plainYAML))

	var buf strings.Builder
	slog.New(slog.NewJSONHandler(&buf, nil)).Info("x", "secret", s, "holder", holder)
	core := zapcore.NewCore(zapcore.NewJSONEncoder(zap.NewDevelopmentEncoderConfig()), zapcore.AddSync(&buf), zap.DebugLevel)
	zap.New(core).Debug("x", zap.Any("any", s), zap.Stringer("stringer", s), zap.Object("object", s),
		zap.Reflect("reflect", s), zap.Any("holder", holder), zap.String("sprint", fmt.Sprint(s)))
	out = append(out, buf.String())

	for _, o := range out {
		if strings.Contains(o, canary) || strings.Contains(o, fmt.Sprintf("%x", canary)) {
			t.Errorf("the secret is printed: %s", o)
		}
	}
	if got := fmt.Sprintf("%v", s); got != "[redacted]" {
		t.Errorf("%%v = %q, want [redacted]", got)
	}
	if got := string(asJSON); !strings.Contains(got, `"Shown":"[redacted]"`) {
		t.Errorf("JSON = %s, want Shown to be [redacted]", got)
	}
}

func TestSecretRevealsAndCompares(t *testing.T) {
	var zero String
	if got := New(canary).Reveal(); got != canary {
		t.Errorf("Reveal() = %q, want %q", got, canary)
	}
	if zero.Reveal() != "" || !zero.IsEmpty() || !New("").IsEmpty() || New("x").IsEmpty() {
		t.Error("the zero String must be the empty one, and only that")
	}
	for _, c := range []struct {
		a, b String
		want bool
	}{
		{New("a"), New("a"), true},
		{New("a"), New("b"), false},
		{New("a"), New("ab"), false},
		{zero, New(""), true},
		{zero, New("a"), false},
	} {
		if got := c.a.Equal(c.b); got != c.want {
			t.Errorf("%q.Equal(%q) = %t, want %t", c.a.Reveal(), c.b.Reveal(), got, c.want)
		}
	}
}
