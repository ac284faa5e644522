package textfile

import (
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestTextIsTheSameHoweverItWasSaved(t *testing.T) {
	for name, saved := range map[string]string{
		"clean":                  "a\nü\n",
		"with a byte order mark": "\ufeffa\nü\n",
		"joined from two files":  "\ufeffa\r\n\ufeffü\r\n",
		"with CR":                "a\rü\r",
		"UTF-16, little-endian":  "\xff\xfea\x00\r\x00\n\x00\xfc\x00\r\x00\n\x00",
		"UTF-16, big-endian":     "\xfe\xff\x00a\x00\n\x00\xfc\x00\n",
	} {
		if got := string(Clean([]byte(saved))); got != "a\nü\n" || Value([]byte(saved)) != "a\nü" {
			t.Errorf("%s: Clean() = %q, Value() = %q", name, got, Value([]byte(saved)))
		}
	}
}

func TestJoinedFilesKeepEveryPEMBlock(t *testing.T) {
	const file = "\ufeff-----BEGIN CERTIFICATE-----\r\nYQ==\r\n-----END CERTIFICATE-----\r\n"
	for _, encoding := range []encoding.Encoding{
		unicode.UTF8,
		unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
		unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
	} {
		joined, err := encoding.NewEncoder().Bytes([]byte(strings.Repeat(file, 200)))
		blocks := 0
		for block, rest := pem.Decode(Clean(joined)); block != nil; block, rest = pem.Decode(rest) {
			blocks++
		}
		if err != nil || blocks != 200 {
			t.Errorf("%v: %d blocks, %v", encoding, blocks, err)
		}
	}
}

func TestKeyPair(t *testing.T) {
	cert, key := fakeapi.NewCA(t).ServerCertificate(t)
	certFile, keyFile := filepath.Join(t.TempDir(), "crt"), filepath.Join(t.TempDir(), "key")
	for _, file := range [][2]string{{certFile, string(cert)}, {keyFile, string(key)}} {
		if _, err := KeyPair(certFile, keyFile); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("without %s: %v", file[0], err)
		}
		if err := os.WriteFile(file[0], []byte("\ufeff"+file[1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := KeyPair(certFile, keyFile); err != nil {
		t.Error(err)
	}
}

func FuzzClean(f *testing.F) {
	f.Add([]byte("\xff\xfe\x00\xd8"))
	f.Add([]byte("\xff\xfea"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if got := Clean(text); len(got) > 2*len(text) {
			t.Errorf("%d bytes became %d", len(text), len(got))
		}
	})
}
