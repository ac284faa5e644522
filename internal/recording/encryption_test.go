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

func TestRecordingsAreEncryptedToEitherKindOfKey(t *testing.T) {
	classic := keyOfVersion1(t).(*age.X25519Identity)
	postQuantum, err := age.GenerateHybridIdentity()
	must(t, err)
	for recipient, key := range map[string]age.Identity{
		classic.Recipient().String(): classic, postQuantum.Recipient().String(): postQuantum,
	} {
		config := Config{Recipients: []string{recipient}}
		must(t, config.Validate())
		c := newRig(t, config).open(v5)
		c.send(stdout, "top secret")
		c.send(status, exit3)
		c.Close(Outcome{})
		plain, err := decrypted(c.content(), key)
		must(t, err)
		equal(t, eventsOf(t, plain), []string{"o top secret", "m exit status 3"})
	}
}

func TestOutputAwaitingEncryptionIsKeptWhenALimitEndsTheSession(t *testing.T) {
	key := keyOfVersion1(t).(*age.X25519Identity)
	for name, config := range map[string]Config{"maxSessionBytes": {MaxSessionBytes: minLimitBytes}, "maxTotalBytes": {MaxTotalBytes: minLimitBytes}} {
		config.Input, config.Recipients = true, []string{key.Recipient().String()}
		c := newRig(t, config).open(v5)
		c.send(stdin, "cat key\r")
		c.send(stdout, "top secret")
		wantError(t, c.fromServer(v5.frame(stdout, strings.Repeat("x", maxWaiting))), name)
		failure := c.Close(Outcome{}).Failure
		plain, err := decrypted(c.content(), key)
		must(t, err)
		equal(t, eventsOf(t, plain), []string{"i cat key\r", "o top secret", "m the recording is incomplete: " + failure})
	}
}

func TestOutputAwaitingEncryptionIsSyncedInTheSameRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{Recipients: []string{keyOfVersion1(t).(*age.X25519Identity).Recipient().String()}})
		r.start()
		c := r.open(v5)
		for round := range 50 { // the background's goroutines wake up in any order
			c.send(stdout, "x")
			synctest.Sleep(interval)
			equal(t, []any{strings.Count(c.content(), "\n"), c.file.unsynced.Load()}, []any{round + 2, false})
		}
	})
}
