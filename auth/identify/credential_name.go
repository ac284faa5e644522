package identify

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// credentialForm is the syntax of one kind of credential name.
type credentialForm struct {
	form    *regexp.Regexp // matches the part after the colon
	example string
}

// credentialForms has the syntax of each kind of credential name, as [Identity.ID] writes it.
var credentialForms = sync.OnceValue(func() map[revocable.Kind]credentialForm {
	return map[revocable.Kind]credentialForm{
		revocable.UID:         {regexp.MustCompile(`^(0|[1-9][0-9]{0,9})$`), "uid:1001"},
		revocable.Token:       {regexp.MustCompile(`^[0-9a-f]{8}$`), "token:3fa9c1d2"},
		revocable.Certificate: {regexp.MustCompile(`^[0-9a-f]{1,64}(@[0-9a-f]{8})?$`), "certificate:1f00c3@9c41d2e0"},
		revocable.OIDC:        {regexp.MustCompile(`^https://([!-~]+)#([!#$&-*,-\[\]-~]|%[0-9A-F]{2})+$`), "oidc:https://login.example.org#7f3a"},
	}
})

// maxCredentialName limits the length of a credential's name in bytes, because peers gossip these
// names.
const maxCredentialName = 320

// shortHash returns the first length bytes of the SHA-256 of data, in hex. It stands in for values that
// are too long for a name.
func shortHash(data []byte, length int) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:length])
}

// CleanName converts a name to the form that revocations use. The name may have been copied from
// the audit log, or from openssl's output for a certificate.
func CleanName(name string) string {
	name = strings.TrimPrefix(name, "minted:")
	if kind, serial, _ := revocable.Name(name).Credential(); kind == revocable.Certificate {
		serial = strings.ReplaceAll(strings.ToLower(serial), ":", "")
		for len(serial) > 1 && serial[0] == '0' && serial[1] != '@' {
			serial = serial[1:]
		}
		return revocable.OfCredential(kind, serial).String()
	}
	return name
}

// CheckCredentialName returns an error unless name is a well-formed name of a client credential.
func CheckCredentialName(name string) error {
	kind, id, _ := revocable.Name(name).Credential()
	switch syntax := credentialForms()[kind]; {
	case syntax.form == nil:
		return errors.New("a client credential is a uid, a token, a certificate or an oidc subject")
	case len(name) > maxCredentialName:
		return fmt.Errorf("the name has %d bytes, and may have %d", len(name), maxCredentialName)
	case !syntax.form.MatchString(id):
		return fmt.Errorf("%.80q: want the form %s, as the audit log has it in kuberelay/auth-id", name, syntax.example)
	}
	return nil
}

// CredentialNames returns the names of the identity's credentials. A minted token has the name of the uid that
// it was minted for. A certificate has two names: one with its CA, and one without. For an ID token,
// see [NamesOfSubject].
func (i *Identity) CredentialNames() (names []string) {
	for _, e := range i.credentials {
		if e == nil {
			break
		}
		names = append(names, strings.TrimPrefix(e.id(), "minted:"))
		switch e := e.(type) {
		case *certificate:
			names = append(names, e.serial())
		case *idToken:
			names = e.appendShortID(names)
		}
	}
	return names
}
