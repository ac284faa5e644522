package playback

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"

	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// ReadIdentities reads the keys in files of age-keygen. Its errors quote nothing of a file.
func ReadIdentities(paths []string) (all []age.Identity, err error) {
	for _, path := range paths {
		text, err := textfile.Read(path)
		if err != nil {
			return nil, err
		}
		before := len(all)
		for i, line := range strings.Split(string(text), "\n") {
			if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
				continue
			}
			found, err := age.ParseIdentities(strings.NewReader(line))
			if err != nil {
				return nil, fmt.Errorf("%s, line %d: %s", path, i+1, explainInvalidKey(line))
			}
			all = append(all, found...)
		}
		if len(all) == before {
			return nil, fmt.Errorf("%s has no key: want a file of age-keygen", path)
		}
	}
	return all, nil
}

func explainInvalidKey(line string) string {
	switch {
	case strings.HasPrefix(line, "age1"):
		return "this is a public key: want the line of age-keygen that begins with AGE-SECRET-KEY-"
	case strings.HasPrefix(line, "age-encryption.org/"), strings.HasPrefix(line, "-----BEGIN AGE "):
		return "the file is encrypted: use --identity=<(age -d FILE)"
	case strings.HasPrefix(line, "AGE-PLUGIN-"):
		return "keys of age's plugins are not supported"
	}
	return "want a key of age-keygen, which begins with AGE-SECRET-KEY-"
}

// encryptedStart is how every age message begins, in base64.
const encryptedStart = "YWdlLWVuY3J5cHRp"

// Open reads the header of a recording, which it decrypts if need be.
func Open(r io.Reader, identities []age.Identity) (*Cast, error) {
	buffered := bufio.NewReaderSize(r, 64<<10)
	switch start, err := buffered.Peek(len(encryptedStart)); {
	case err != nil && err != io.EOF:
		return nil, err
	case !bytes.Equal(start, []byte(encryptedStart)):
		return Read(buffered)
	case len(identities) == 0:
		return nil, errors.New("the recording is encrypted: name the file with the key of one of recording.recipients, with --identity")
	}
	return Read(plaintext{recording.Decrypt(buffered, identities...)})
}

// plaintext wraps a decrypting reader, and rewords the error for a wrong key.
type plaintext struct{ io.Reader }

func (d plaintext) Read(p []byte) (int, error) {
	n, err := d.Reader.Read(p)
	if errors.As(err, new(*age.NoIdentityMatchError)) {
		err = errors.New("no key of --identity fits: the recording was encrypted to other recipients")
	}
	return n, err
}
