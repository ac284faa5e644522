package setup

import "testing"

func TestWhereSystemdLoadsACredentialFrom(t *testing.T) {
	c := systemdCredentialAt("/run/credentials/kuberelay@two.service/prod.token")
	if c.unit != "kuberelay@two.service" {
		t.Errorf("the unit is %q", c.unit)
	}
	const loaded = "[Service]\nLoadCredential=prod.token:/a\n"
	for unit, want := range map[string]string{
		loaded:                             "/a",
		"#   LoadCredential=prod.token:/a": "",
		loaded + " LoadCredential = prod.token:/b\r\n":   "/b",
		loaded + "LoadCredential=staging.token:/b":       "/a",
		loaded + "LoadCredential=":                       "",
		loaded + "LoadCredentialEncrypted=prod.token:/a": "",
		loaded + "LoadCredentialEncrypted=other:/b":      "/a",
		loaded + "Environment=":                          "/a",
	} {
		if got := c.loadedFrom(unit); got != want {
			t.Errorf("%q: got %q, want %q", unit, got, want)
		}
	}
}
