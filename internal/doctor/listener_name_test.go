package doctor

import (
	"testing"

	"github.com/kuberelay/kuberelay/config"
)

func TestACertificateIsForTheAdvertisedNameAndNotTheBoundAddress(t *testing.T) {
	l := &config.Listener{Address: "192.0.2.10:8443", AdvertiseURL: "https://gateway.example.org:8443"}
	if got := clientFacingHost(l); got != "gateway.example.org" {
		t.Errorf("the certificate must be valid for %s", got)
	}
}
