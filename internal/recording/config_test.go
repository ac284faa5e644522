package recording

import (
	"strings"
	"testing"
	"time"

	"filippo.io/age"
)

func TestValidate(t *testing.T) {
	key, err := age.GenerateX25519Identity()
	must(t, err)
	hybrid, err := age.GenerateHybridIdentity()
	must(t, err)
	must(t, Config{}.Validate())
	must(t, Config{OnFailure: "ignore", MinAge: time.Hour, Recipients: []string{" " + key.Recipient().String() + "\n"}}.Validate())
	for want, c := range map[string]Config{
		`onFailure: "warn": want block or ignore`:      {OnFailure: "warn"},
		"maxSessionBytes: -1: want a number of bytes":  {MaxSessionBytes: -1},
		"maxTotalBytes: 100: want a number of bytes":   {MaxTotalBytes: 100},
		"maxAge: -1h0m0s: must not be negative":        {MaxAge: -time.Hour},
		"minAge: -1h0m0s: must not be negative":        {MinAge: -time.Hour},
		"minAge: 2h0m0s: must not be more than maxAge": {MinAge: 2 * time.Hour, MaxAge: time.Hour},
		"recipients[0]: is no public key of age":       {Recipients: []string{"/etc/key.pub"}},
		"recipients[1]: is a secret key":               {Recipients: []string{key.Recipient().String(), key.String()}},
		"recipients: incompatible recipients":          {Recipients: []string{key.Recipient().String(), hybrid.Recipient().String()}},
	} {
		err := c.Validate()
		if wantError(t, err, want); strings.Contains(err.Error(), key.String()) {
			t.Errorf("the error has the secret key: %v", err)
		}
	}
}
