package config

import "testing"

func TestASingleListenerOnAnAbstractSocketIsOpenToEveryUser(t *testing.T) {
	for address, want := range map[string]int{"unix:///s": 0, "unix:@s": 1} {
		l := DefaultListener("me", address, "prod")
		l.SocketMode = DefaultSocketMode
		if got := l.warnings(); len(got) != want {
			t.Errorf("%s has the warnings %q, want %d", address, got, want)
		}
	}
}
