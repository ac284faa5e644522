package autostart

import (
	_ "embed" // the templates
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// The templates are copies of those in systemd/user, which go:embed cannot reach.
var (
	//go:embed units/kuberelay-proxy@.socket
	socketTemplate string
	//go:embed units/kuberelay-proxy@.service
	serviceTemplate string
)

const (
	unitPrefix = "kuberelay-proxy@"
	// recordPrefix begins the comment that holds a Proxy, in JSON.
	recordPrefix = "# kuberelay autostart "
	notice       = "# kuberelay autostart replaces this file. Change it with systemctl --user edit.\n\n"
)

// inherited are the environment variables that are copied into the unit. The proxy needs them to find exec
// plugins and saved logins, and to reach the API servers.
var inherited = []string{
	"PATH", "KUBERC", "SSL_CERT_FILE", "SSL_CERT_DIR",
	"XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_STATE_HOME",
	"HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy",
}

// plainPath matches paths that ExecStart= takes as they are.
var plainPath = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9/._+-]+$`) })

// socketUnit returns the text of p's socket unit.
func socketUnit(p Proxy) []byte {
	record, _ := json.Marshal(p) // strings and a number
	return []byte(recordPrefix + string(record) + "\n" + notice +
		strings.Replace(socketTemplate, "=127.0.0.1:8001", "="+p.Address(), 1))
}

// serviceUnit returns the text of p's service unit. files are the paths of the kubeconfig files.
func serviceUnit(p Proxy, program string, files []string) []byte {
	var environment strings.Builder
	for _, name := range inherited {
		if value := os.Getenv(name); value != "" {
			environment.WriteString("Environment=" + quote(name+"="+value) + "\n")
		}
	}
	arguments := argument("--context=" + p.Original)
	if len(files) == 1 { // its path may contain KUBECONFIG's separator
		arguments += " " + argument("--kubeconfig="+files[0])
	} else {
		environment.WriteString("Environment=" + quote("KUBECONFIG="+strings.Join(files, string(filepath.ListSeparator))) + "\n")
	}
	if !plainPath().MatchString(program) {
		// systemd refuses quotes and backslashes in a program's path, however they are
		// escaped. exec keeps the process ID, to which the socket is passed.
		program = "/bin/sh -c " + argument(`exec "$0" "$@"`) + " " + argument(program)
	}
	return []byte(notice + strings.NewReplacer(
		"ExecStart=/usr/bin/kuberelay", environment.String()+"ExecStart="+program,
		"--context=%i", arguments,
	).Replace(serviceTemplate))
}

// quote quotes text as one word of a unit setting, and escapes % specifiers: see systemd.syntax(7).
func quote(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		switch {
		case c == '"' || c == '\\':
			b.Write([]byte{'\\', c})
		case c == '%':
			b.WriteString("%%")
		case c < ' ' || c == 0x7f:
			fmt.Fprintf(&b, `\x%02x`, c)
		default:
			b.WriteByte(c)
		}
	}
	return `"` + b.String() + `"`
}

// argument is quote for a command line, in which systemd also expands variables.
func argument(text string) string { return quote(strings.ReplaceAll(text, "$", "$$")) }

// List returns the proxies that have been set up, for all kubeconfigs. With an error about some units, it
// still returns the others.
func (u User) List() ([]Proxy, error) {
	entries, err := os.ReadDir(u.Units)
	if err != nil && !os.IsNotExist(err) {
		return nil, err
	}
	var all []Proxy
	var errs []error
	for _, entry := range entries {
		name, isSocket := strings.CutSuffix(entry.Name(), ".socket")
		if !isSocket || !strings.HasPrefix(name, unitPrefix) {
			continue
		}
		path := filepath.Join(u.Units, entry.Name())
		text, err := bounded.ReadFile(path)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		first, _, _ := strings.Cut(string(text), "\n")
		record, ours := strings.CutPrefix(first, recordPrefix)
		if !ours {
			continue
		}
		p := Proxy{Unit: name}
		if err := json.Unmarshal([]byte(record), &p); err != nil {
			errs = append(errs, fmt.Errorf("%s:1 is damaged (%w): delete the file, and run kuberelay autostart again", path, err))
			continue
		}
		all = append(all, p)
	}
	return all, errors.Join(errs...)
}
