package message

import "testing"

func TestShellWord(t *testing.T) {
	for text, want := range map[string]string{
		"/etc/kuberelay/prod.token": "/etc/kuberelay/prod.token",
		"":                          "''",
		"/my files/$(id)":           "'/my files/$(id)'",
		"it's":                      `'it'\''s'`,
	} {
		if got := ShellWord(text); got != want {
			t.Errorf("ShellWord(%q) = %s, want %s", text, got, want)
		}
	}
}
