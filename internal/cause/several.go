package cause

import "strings"

// inPlural has the plural of each phrase with which a remedy in the table refers to one upstream.
var inPlural = strings.NewReplacer(
	"check that server: kuberelay keeps probing it", "check those servers: kuberelay keeps probing them",
	"check that server: nothing listens there, so is the process running, and is the port correct?",
	"check those servers: nothing listens there, so are the processes running, and are the ports correct?",
	"that host: it accepts connections but does not respond", "those hosts: they accept connections but do not respond",
	"that host serves", "those hosts serve",
	"that host's certificate", "those hosts' certificates",
	"that host's route", "those hosts' routes",
	"that host", "those hosts",
	"that server's log, and compare its flags", "those servers' logs, and compare their flags",
	"the API server's own log", "the API servers' own logs",
	"in front of it", "in front of them",
	"its KMS plugin", "their KMS plugins",
	"its first health check", "their first health checks",
	"no route to it", "no route to them",
	"is the machine up", "are the machines up",
	"the server's load: it may be", "the servers' load: they may be",
	"the server is running", "the servers are running",
	"the server's URL: is it the API server's port", "the servers' URLs: are those the API servers' ports",
	"if its port expects TLS, write the server's URL", "if their ports expect TLS, write the servers' URLs",
	"the server's URL", "the servers' URLs",
	"the host's URL", "the hosts' URLs",
	"renew it on the server (kubeadm certs renew all), and check both clocks",
	"renew them on the servers (kubeadm certs renew all), and check all clocks",
	"that the server accepts", "that the servers accept",
	"uses it again once it is ready", "uses them again once they are ready",
	"remove it where you have named it, or", "remove them where you have named them, or",
	"the address was reassigned; if it is", "the addresses were reassigned; if one is",
	"the address was reassigned", "the addresses were reassigned",
	"that it is an API server of this cluster, and lets", "that they are API servers of this cluster, and let",
	"after its maintenance, kuberelay's operator undrains it", "after their maintenance, kuberelay's operator undrains them",
)

// ForSeveral rewords a remedy for several upstreams that share it.
func ForSeveral(remedy string) string { return inPlural.Replace(remedy) }
