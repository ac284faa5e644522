package configdiff

// effect is what a reload does with a changed field.
type effect int

const (
	applied  effect = iota // it takes effect at once
	waits                  // the other fields take effect, and this one at the next restart
	rejected               // no field takes effect
)

// class says what it means to change a field.
type class struct {
	effect effect
	// access is set if the field can change who is served, as whom, by which cluster, or what they may do.
	// Rate limits and failover settings do not count.
	access bool
}

var (
	setting       = class{effect: applied}
	accessSetting = class{effect: applied, access: true}
	readAtStart   = class{effect: waits}
	rejectsReload = class{effect: rejected}
)

// classes has the class of each field of the configuration file, which also covers the fields below it. The
// class of an entry's name is that of adding or removing the entry. docs/operate.md lists the fields that need
// a restart.
var classes = map[string]class{
	"apiVersion":    setting,
	"kind":          setting,
	"hostFile":      setting, // its values are compared in the fields that use them
	"defaultLimits": setting,
	"installation":  setting,
	"shareLimits":   setting,
	"gracePeriod":   setting,
	"stateFile":     readAtStart,

	"clusters[].name":        setting, // unused until a grant or a listener names it
	"clusters[].kubeconfig":  accessSetting,
	"clusters[].servers":     setting,
	"clusters[].discovery":   setting,
	"clusters[].balancer":    setting,
	"clusters[].breaker":     setting,
	"clusters[].retry":       setting,
	"clusters[].healthCheck": setting,
	"clusters[].streams":     setting,
	"clusters[].hedge":       setting,

	"credentials[].name":                setting, // unused until a grant names it
	"credentials[].tokenFile":           accessSetting,
	"credentials[].clientCertificate":   accessSetting,
	"credentials[].exec":                accessSetting,
	"credentials[].kubeconfig":          accessSetting,
	"credentials[].serviceAccountToken": accessSetting,
	"credentials[].caller":              accessSetting,

	"policies[].name":  setting, // unused until a grant names it
	"policies[].rules": accessSetting,

	"issuers[].name":              accessSetting,
	"issuers[].url":               accessSetting,
	"issuers[].caFile":            accessSetting,
	"issuers[].audience":          accessSetting,
	"issuers[].authorizedParties": accessSetting,
	"issuers[].anyTokenType":      accessSetting,
	"issuers[].managedClaims":     accessSetting,

	"clients[].name":               accessSetting,
	"clients[].match":              accessSetting,
	"clients[].people":             accessSetting,
	"clients[].grants":             accessSetting,
	"clients[].fallThrough":        accessSetting,
	"clients[].allowImpersonation": accessSetting,
	"clients[].limits":             setting,

	"listeners[].name":                     accessSetting,
	"listeners[].address":                  accessSetting,
	"listeners[].advertiseURL":             accessSetting, // adds to hosts
	"listeners[].sharedName":               accessSetting, // adds to hosts
	"listeners[].cluster":                  accessSetting,
	"listeners[].mode":                     accessSetting,
	"listeners[].allowedCIDRs":             accessSetting,
	"listeners[].proxyProtocol":            accessSetting,
	"listeners[].identify":                 accessSetting,
	"listeners[].tls":                      accessSetting,
	"listeners[].hosts":                    accessSetting,
	"listeners[].graphicalClients":         accessSetting,
	"listeners[].socketMode":               accessSetting,
	"listeners[].filter":                   accessSetting,
	"listeners[].apiPrefix":                accessSetting,
	"listeners[].staticDir":                accessSetting,
	"listeners[].staticPrefix":             accessSetting,
	"listeners[].appendServerPath":         accessSetting,
	"listeners[].maxConnectionsPerAddress": setting,
	"listeners[].http2":                    setting,
	"listeners[].keepAlive":                setting,
	"listeners[].maxHeaderBytes":           readAtStart,

	"gossip.bindAddress":       rejectsReload,
	"gossip.advertiseAddress":  rejectsReload,
	"gossip.nodeName":          rejectsReload,
	"gossip.label":             rejectsReload,
	"gossip.peers":             setting,
	"gossip.secretKeyFiles":    setting,
	"gossip.allowedCIDRs":      setting,
	"gossip.relay.bindAddress": rejectsReload,
	"gossip.relay.certFile":    setting,
	"gossip.relay.keyFile":     setting,
	"gossip.relay.caFile":      setting,

	"admin.address":        readAtStart,
	"admin.metricsAddress": readAtStart,
	"admin.hosts":          readAtStart,
	"admin.controlSocket":  readAtStart,

	"log.level":     setting,
	"log.accessLog": setting,
	"log.format":    readAtStart,

	"audit.file":      setting,
	"audit.level":     setting,
	"audit.onFailure": setting,

	"recording.directory":       setting,
	"recording.input":           setting,
	"recording.maxAge":          setting,
	"recording.minAge":          setting,
	"recording.maxSessionBytes": setting,
	"recording.maxTotalBytes":   setting,
	"recording.onFailure":       setting,
	"recording.recipients":      setting,

	"webhook.url":     setting,
	"webhook.urlFile": setting,
}

// DecidesAccess reports whether a field of the entries of a list, such as match of clients, can change access.
func DecidesAccess(list, field string) bool { return classes[list+"[]."+field].access }
