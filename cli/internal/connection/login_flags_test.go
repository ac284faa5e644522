package connection

import (
	"strings"
	"testing"
)

func TestLoginFlagsAreChecked(t *testing.T) {
	for args, want := range map[string]string{
		"--callback-host=localhost --callback-port=8000 --offline-access --prompt= --auth-param=a=b,c": "",
		"--callback-host=example.org":       `--callback-host is "example.org": want localhost or 127.0.0.1`,
		"--callback-port=70000":             "want a port up to 65535",
		"--offline-access=maybe":            "want true, false or auto",
		"--auth-param=state=x":              "kuberelay sets state itself",
		"--auth-param=hd":                   `"hd" is not NAME=VALUE`,
		"--auth-param=a=b --auth-param=a=c": `"a" is given twice`,
		"--colour":                          "unknown flag: --colour",
		"callback-port=8000":                "is not a flag of kuberelay login",
	} {
		err := CheckLoginArgs(strings.Fields("login " + args))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}
