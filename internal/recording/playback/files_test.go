package playback

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"filippo.io/age"
)

func fileWith(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func newKey(t *testing.T) *age.X25519Identity {
	t.Helper()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func TestIdentityFiles(t *testing.T) {
	key := newKey(t)
	secret := key.String()
	utf16 := "\xff\xfe" + strings.Join(strings.Split(secret+"\r\n", ""), "\x00") + "\x00"
	found, err := ReadIdentities([]string{fileWith(t, "\ufeff# created: today\r\n\r\n  "+secret+" \r\n"), fileWith(t, utf16)})
	if err != nil || len(found) != 2 || fmt.Sprint(found[1]) != secret {
		t.Errorf("%d keys, %v", len(found), err)
	}
	for content, want := range map[string]string{
		"# nothing\n":                          "has no key",
		key.Recipient().String():               "line 1: this is a public key",
		"-----BEGIN AGE ENCRYPTED FILE-----\n": "age -d",
		"AGE-PLUGIN-YUBIKEY-1ABC":              "plugins",
		"#\n" + secret[1:]:                     "line 2: want a key",
	} {
		if _, err := ReadIdentities([]string{fileWith(t, content)}); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret[20:]) {
			t.Errorf("%v, want %q and no key", err, want)
		}
	}
	if _, err := ReadIdentities([]string{filepath.Join(t.TempDir(), "none")}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("no file: %v", err)
	}
}

// encryptedTo returns a recording of two lines of output.
func encryptedTo(recipient age.Recipient) (file string) {
	for _, part := range []string{header, `[0,"o","one\n"]` + "\n", `[1,"o","two\n"]` + "\n"} {
		var message bytes.Buffer
		w, _ := age.Encrypt(&message, recipient)
		io.WriteString(w, part)
		w.Close()
		file += base64.StdEncoding.EncodeToString(message.Bytes()) + "\n"
	}
	return file
}

func TestEncryptedRecordings(t *testing.T) {
	key := newKey(t)
	postQuantum, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	both, err := ReadIdentities([]string{fileWith(t, key.String()+"\n"+postQuantum.String()+"\n")})
	if err != nil {
		t.Fatal(err)
	}
	file := encryptedTo(key.Recipient())
	torn, broken := file[:len(file)-9], iotest.ErrReader(errors.New("broke off"))
	for _, tc := range []struct {
		name string
		file io.Reader
		keys []age.Identity
		want string
	}{
		{"the second key", strings.NewReader(file), []age.Identity{newKey(t), key}, "one\ntwo\n[] <nil>"},
		{"an X25519 key", strings.NewReader(file), both, "one\ntwo\n[] <nil>"},
		{"a post-quantum key", strings.NewReader(encryptedTo(postQuantum.Recipient())), both, "one\ntwo\n[] <nil>"},
		{"a plain file", strings.NewReader(header), []age.Identity{key}, "[] <nil>"},
		{"a torn line", strings.NewReader(torn), []age.Identity{key}, "one\n[" + incompleteNote + "] <nil>"},
		{"a transfer that breaks off", io.MultiReader(strings.NewReader(torn), broken), []age.Identity{key}, "one\n[] broke off"},
		{"no transfer", broken, nil, "broke off"},
		{"no key", strings.NewReader(file), nil, "the recording is encrypted"},
		{"another key", strings.NewReader(file), []age.Identity{newKey(t)}, "no key of --identity fits"},
	} {
		var got strings.Builder
		c, err := Open(tc.file, tc.keys)
		if err == nil {
			err = ExportText(&got, c)
			fmt.Fprint(&got, c.notes, " ")
		}
		if fmt.Fprint(&got, err); !strings.HasPrefix(got.String(), tc.want) {
			t.Errorf("%s: %q, want %q", tc.name, &got, tc.want)
		}
	}
}

func TestAuditLogs(t *testing.T) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	io.WriteString(w, "{2}\n")
	w.Close()
	read := func(paths ...string) string {
		logs, err := OpenAuditLogs(paths)
		if err != nil {
			return err.Error()
		}
		defer logs.Close()
		all, err := io.ReadAll(logs)
		return fmt.Sprint(string(all), err)
	}
	plain, cut := fileWith(t, "{1"), fileWith(t, packed.String()[:packed.Len()-3])
	for want, got := range map[string]string{
		"{1\n{2}\n\n\n<nil>":                        read(plain, fileWith(t, packed.String()), fileWith(t, "")),
		"the audit log " + cut + ": unexpected EOF": read(cut),
		"plain or in gzip":                          read(plain, fileWith(t, "\xfd7zXZ")),
		"open " + plain + ".none":                   read(plain, plain+".none"),
		"read ":                                     read(t.TempDir()),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
