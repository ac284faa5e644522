package systemd

import (
	"fmt"
	"strings"
)

const slapdConf = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
modulepath /usr/lib/ldap
moduleload back_mdb
database mdb
suffix dc=corp
rootdn cn=admin,dc=corp
rootpw secret
directory /var/lib/corp
`

// sssdConf treats names as SSSD does for Active Directory: they are qualified, found in any letter
// case, and printed in lower case. Its caches are short, so that kuberelay's own are tested.
const sssdConf = `[sssd]
services = nss
domains = corp.example
[nss]
memcache_timeout = 0
[domain/corp.example]
id_provider = ldap
auth_provider = none
ldap_uri = ldap://127.0.0.1
ldap_search_base = dc=corp
ldap_id_use_start_tls = false
case_sensitive = false
use_fully_qualified_names = true
re_expression = (((?P<domain>[^\\]+)\\(?P<name>.+$))|((?P<name>[^@]+)@(?P<domain>.+$))|(^(?P<name>[^@\\]+)$))
entry_cache_timeout = 5
`

// The users of the directory. All are in Engineering. Dora is also in Contractors, and Emil in
// teamsOfEmil further groups.
const (
	ann = 20001 + iota
	carl
	dora
	emil
	fay

	teamsOfEmil = 200
)

// installDirectory gives the host its users from OpenLDAP through SSSD. slapd does not start at boot.
func (h *host) installDirectory() {
	h.t.Helper()
	var ldif strings.Builder
	ldif.WriteString("dn: dc=corp\nobjectClass: domain\ndc: corp\n\n")
	users := []string{"Ann", "Carl", "Dora", "Emil", "Fay"}
	for i, name := range users {
		fmt.Fprintf(&ldif, "dn: uid=%s,dc=corp\nobjectClass: account\nobjectClass: posixAccount\nuid: %[1]s\ncn: %[1]s\nuidNumber: %d\ngidNumber: 30000\nhomeDirectory: /tmp\n\n", name, ann+i)
	}
	group := func(name string, gid int, members ...string) {
		fmt.Fprintf(&ldif, "dn: cn=%s,dc=corp\nobjectClass: posixGroup\ncn: %[1]s\ngidNumber: %d\nmemberUid: %s\n\n", name, gid, strings.Join(members, "\nmemberUid: "))
	}
	group("Domain Users", 30000, users...)
	group("Engineering", 30001, users...)
	group("Contractors", 30002, "Dora")
	for i := range teamsOfEmil {
		group(fmt.Sprint("Team-", i), 31000+i, "Emil")
	}
	h.write("/etc/ldap/corp.conf", slapdConf, 0o600, "root:")
	h.write("/corp.ldif", ldif.String(), 0o600, "root:")
	h.write("/etc/sssd/sssd.conf", sssdConf, 0o600, "root:")
	h.run("mkdir /var/lib/corp && slapadd -q -f /etc/ldap/corp.conf -l /corp.ldif && systemctl enable sssd && systemctl restart sssd")
	h.startDirectory()
}

// startDirectory starts slapd, and waits until SSSD is online. SIGUSR2 makes it try at once.
func (h *host) startDirectory() {
	h.t.Helper()
	h.run("systemd-run --unit=directory --service-type=forking slapd -f /etc/ldap/corp.conf -h ldap://127.0.0.1")
	h.awaitOutput("systemctl kill --signal=USR2 --kill-who=main sssd; getent group 30000", "domain users@corp.example")
}
