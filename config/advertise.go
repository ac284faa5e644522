package config

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// checkAdvertiseURL validates advertiseURL without reading the certificate.
func (l *Listener) checkAdvertiseURL() error {
	if l.AdvertiseURL == "" {
		return nil
	}
	if l.Mode == Single || l.Mode.Passes() {
		return errors.New("applies only to shared listeners, which advertise it to authenticated clients: remove it, or set mode: shared")
	}
	if _, err := hosts.ParseURL(l.AdvertiseURL); err != nil {
		return err
	}
	if l.TLS == nil {
		return errors.New("needs tls: clients send their credentials only to a host whose certificate they have verified")
	}
	return nil
}

// checkSharedName validates sharedName. It also refuses a NAME:PORT that an earlier listener has,
// because one port can lead to only one listener.
func (l *Listener) checkSharedName(earlier []Listener) error {
	if l.SharedName == "" {
		return nil
	}
	name, err := hosts.ParseSharedName(l.SharedName)
	i := slices.IndexFunc(earlier, func(other Listener) bool { return strings.EqualFold(other.SharedName, l.SharedName) })
	switch {
	case err != nil:
		return fmt.Errorf("%q: %w", shorten(l.SharedName), err)
	case l.Mode != Shared || l.TLS == nil:
		return errors.New("applies only to shared listeners with tls: remove it")
	case name.Port != "" && i >= 0:
		return fmt.Errorf("%q already leads to listeners[%d]: leave the port out, or keep one listener without a cluster, which serves them all",
			l.SharedName, i)
	}
	return nil
}

// checkAdvertisedName refuses an advertiseURL that clients could not verify with the listener's
// certificate.
func (l *Listener) checkAdvertisedName() error {
	u, invalid := hosts.ParseURL(l.AdvertiseURL)
	// Other checks report an invalid URL, a wrong mode and relative paths.
	if invalid == nil && l.Mode == Shared && filepath.IsAbs(l.TLS.CertFile) && filepath.IsAbs(l.TLS.KeyFile) {
		pair, err := textfile.KeyPair(l.TLS.CertFile, l.TLS.KeyFile)
		if err == nil && pair.Leaf.VerifyHostname(u.Hostname()) != nil {
			return fmt.Errorf("the certificate in %s is for %s, not for %s: advertise one of its names, or add this one to the certificate",
				l.TLS.CertFile, certifiedNames(pair.Leaf.DNSNames, pair.Leaf.IPAddresses), u.Hostname())
		}
	}
	return nil
}

func certifiedNames(names []string, ips []net.IP) string {
	for _, ip := range ips {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		return "no name"
	}
	return strings.Join(names, ", ")
}
