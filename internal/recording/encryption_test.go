package recording

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
)

func decrypted(content string, key age.Identity) (string, error) {
	b, err := io.ReadAll(Decrypt(strings.NewReader(content), key))
	return string(b), err
}

func TestAnEncryptedRecordingIsOnDiskWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, err := age.GenerateX25519Identity()
		must(t, err)
		r := newRig(t, Config{Recipients: []string{key.Recipient().String()}})
		r.start()
		c := r.open(v5)
		want := func(events ...string) {
			t.Helper()
			plain, err := decrypted(c.content(), key)
			must(t, err)
			equal(t, eventsOf(t, plain), events)
		}
		c.send(stdout, "top ")
		c.send(stdout, "secret")
		time.Sleep(time.Second)
		want("o top secret")
		flood := strings.Repeat("x", maxWaiting)
		c.send(stdout, flood)
		want("o top secret" + flood)
		c.send(status, exit3)
		result := c.Close(Outcome{})
		want("o top secret"+flood, "m exit status 3")
		equal(t, []any{result.File(), strings.Count(c.content(), "\n"), r.wantProblems().Checked}, []any{"id-001.cast.enc", 4, 1})

		plain, err := decrypted(strings.TrimSuffix(c.content(), "\n"), key)
		wantError(t, err, ErrTorn.Error())
		equal(t, eventsOf(t, plain), []string{"o top secret" + flood})
		_, err = decrypted(c.content()+"\x1b[2J\n", key)
		equal(t, err.Error(), "line 5 is damaged, and cannot be decrypted")
		other, err := age.GenerateX25519Identity()
		must(t, err)
		_, err = decrypted(c.content(), other)
		wantError(t, err, "line 1: identity did not match")
	})
}
