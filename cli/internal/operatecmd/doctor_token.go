package operatecmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// readToken returns the token in a file, or on standard input if file is "-". The token may be
// prefixed with "Bearer ", or be inside an ExecCredential. The error for a file that cannot be opened
// omits its name, because the user may have passed the token itself by mistake.
func readToken(file string, stdin io.Reader) (none secret.String, err error) {
	from := stdin
	if file != "-" {
		f, err := os.Open(file)
		if pathErr, ok := errors.AsType[*os.PathError](err); ok {
			return none, fmt.Errorf("--token-file: %w: name a file with the token, or - for standard input", pathErr.Err)
		}
		defer f.Close()
		from = f
	}
	raw, err := bounded.Token.ReadAll(from, file)
	if err != nil {
		return none, fmt.Errorf("--token-file: %w", err)
	}
	text := strings.TrimSpace(strings.TrimPrefix(string(raw), "\ufeff"))
	var plugin struct{ Status struct{ Token string } }
	_ = json.Unmarshal([]byte(text), &plugin) // fails for a plain token
	token := cmp.Or(plugin.Status.Token, strings.TrimPrefix(text, "Bearer "))
	if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return none, errors.New("--token-file: want one token, on one line, in UTF-8")
	}
	return secret.New(token), nil
}
