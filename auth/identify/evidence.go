package identify

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// evidenceForms are the kinds of evidence that can be named, as [Identity.ID] writes them.
var evidenceForms = map[string]struct {
	form    *regexp.Regexp // of what follows the colon
	example string
}{
	"uid":         {regexp.MustCompile(`^(0|[1-9][0-9]{0,9})$`), "uid:1001"},
	"token":       {regexp.MustCompile(`^[0-9a-f]{8}$`), "token:3fa9c1d2"},
	"certificate": {regexp.MustCompile(`^[0-9a-f]{1,64}(@[0-9a-f]{8})?$`), "certificate:1f00c3@9c41d2e0"},
	"oidc":        {regexp.MustCompile(`^https://([!-~]+)#([!#$&-*,-\[\]-~]|%[0-9A-F]{2})+$`), "oidc:https://login.example.org#7f3a"},
}

// maxEvidenceName bounds the bytes of an evidence's name: peers send it to each other.
const maxEvidenceName = 320

// short returns the first length bytes of the SHA-256 of what, in hex. It stands in for values that
// are too long for a name.
func short(what []byte, length int) string {
	sum := sha256.Sum256(what)
	return hex.EncodeToString(sum[:length])
}

// IsEvidence reports whether a name is that of evidence, and not of a client or person.
func IsEvidence(name string) bool {
	kind, _, found := strings.Cut(name, ":")
	_, known := evidenceForms[kind]
	return found && known
}

// CleanName converts a name to the form that revocations use. The name may have been copied from
// the audit log, or from openssl's output for a certificate.
func CleanName(name string) string {
	name = strings.TrimPrefix(name, "minted:")
	if serial, is := strings.CutPrefix(name, "certificate:"); is {
		serial = strings.TrimLeft(strings.ReplaceAll(strings.ToLower(serial), ":", ""), "0")
		return "certificate:" + serial
	}
	return name
}

// CheckEvidence returns an error unless name is a well-formed name of evidence.
func CheckEvidence(name string) error {
	kind, rest, _ := strings.Cut(name, ":")
	switch of := evidenceForms[kind]; {
	case of.form == nil:
		return errors.New("a client credential is a uid, a token, a certificate or an oidc subject")
	case len(name) > maxEvidenceName:
		return fmt.Errorf("the name has %d bytes, and may have %d", len(name), maxEvidenceName)
	case !of.form.MatchString(rest):
		return fmt.Errorf("%.80q: want the form %s, as the audit log has it in kuberelay/auth-id", name, of.example)
	}
	return nil
}

// Evidence returns the names of all pieces of evidence. A token of kuberelay credential has the
// name of the uid that it was made for. A certificate has two names: one with its authority, and
// one without.
func (i *Identity) Evidence() (names []string) {
	for _, e := range i.evidence {
		if e == nil {
			break
		}
		names = append(names, strings.TrimPrefix(e.id(), "minted:"))
		if c, is := e.(*certificate); is {
			names = append(names, c.serial())
		}
	}
	return names
}
