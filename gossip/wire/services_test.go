package wire

import "testing"

func TestServicesAndRelayAddressesAreChecked(t *testing.T) {
	for url, valid := range map[string]bool{"https://h.example.org:8443": true, "https://[::1]/": true, "http://h": false, "https://h#x": false, "": false} {
		if _, err := (&Fact{Body: Body(&Service{Listener: "l", Url: url})}).Service(); (err == nil) != valid {
			t.Errorf("%q: %v", url, err)
		}
	}
	if CheckService("two words", "https://h") == nil {
		t.Error("an invalid name of a listener passes")
	}
	for address, valid := range map[string]bool{"h:1": true, "[::1]:65535": true, "h": false, ":1": false, "h:0": false, "h:65536": false, "h h:1": false} {
		if ValidRelayAddress(address) != valid {
			t.Errorf("%q: want %v", address, valid)
		}
	}
}
