package authority

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func loadPair(t *testing.T, certificate, key string) (*Authority, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{CertFile: certificate, KeyFile: key} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Load(dir)
}

func TestAKeyThatWasPastedWithOtherWhiteSpaceLoads(t *testing.T) {
	pair := must(New()).Pair()
	key := string(pair.Key)
	for name, pasted := range map[string]string{
		"spaces for line breaks": strings.ReplaceAll(key, "\n", " "),
		"no line breaks":         strings.ReplaceAll(key, "\n", ""),
		"tabs":                   strings.ReplaceAll(key, "\n", "\t"),
		"indented":               "  " + strings.ReplaceAll(key, "\n", "\n  "),
		"a space in front":       " " + key,
		"no-break spaces":        strings.NewReplacer("\n", "\u00a0", " ", "\u00a0").Replace(key),
		"wrapped at each space":  strings.ReplaceAll(key, " ", "\n"),
	} {
		a, err := loadPair(t, string(pair.Certificate), pasted)
		if err != nil || string(a.Pair().Key) != key {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOnlyWhiteSpaceIsBlamedOnWhiteSpace(t *testing.T) {
	pair := must(New()).Pair()
	certificate := string(pair.Certificate)
	key := string(pair.Key)
	oneLine := strings.NewReplacer("\n", " ").Replace
	for name, c := range map[string]struct{ certificate, key, want, not string }{
		"a certificate on one line": {oneLine(certificate), key, CertFile + " has other white space", "copy the current one"},
		"another key on one line":   {certificate, oneLine(string(must(New()).Pair().Key)), "copy the current one", "white space"},
		"half of the key":           {certificate, oneLine(key[:len(key)/2]), "copy the current one", "white space"},
	} {
		_, err := loadPair(t, c.certificate, c.key)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), c.not) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAKeyInPEMIsPreferredToAPastedOne(t *testing.T) {
	pair := must(New()).Pair()
	former := "# former key: " + strings.ReplaceAll(string(must(New()).Pair().Key), "\n", " ")
	if _, err := loadPair(t, string(pair.Certificate), former+"\n"+string(pair.Key)); err != nil {
		t.Error(err)
	}
}
