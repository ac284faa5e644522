package runfiles

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// Variable is the variable by which a prompt can show the context and the limits.
const Variable = "KUBERELAY_RUN"

// RestrictedVariable has the narrowing flags of the innermost run that has any. A further run inherits it.
const RestrictedVariable = "KUBERELAY_RUN_RESTRICTIONS"

// serverOverrides are the variables that name a server or a kubeconfig, and take precedence over
// KUBECONFIG in some client.
var serverOverrides = []string{
	"HELM_KUBEAPISERVER",
	"KUBE_HOST",                            // Terraform's providers
	"KUBERNETES_MASTER",                    // Fabric8's Java client
	"K8S_AUTH_HOST", "K8S_AUTH_KUBECONFIG", // Ansible
	"K8S_SERVER", "KUBECONFIG_PATH", "KUBECONFIG_YAML", "KUBECONFIG_JSON", // mcp-server-kubernetes
	"KUBE_CONFIG_PATH", "KUBE_CONFIG_PATHS", // Terraform's providers, which do not read KUBECONFIG
}

// connectionOverrides are further variables that make a client bypass the local port, or that replace the
// token, the CA or the proxy with which it connects.
//
// Variables that choose a context or a user to impersonate, such as HELM_KUBECONTEXT, are kept. Such
// requests are refused, whereas removing the variables would run the command in an unintended context.
var connectionOverrides = strings.Fields(`
	KUBERNETES_SERVICE_HOST KUBERNETES_SERVICE_PORT KUBERNETES_SERVICE_PORT_HTTPS

	HELM_KUBETOKEN HELM_KUBECAFILE HELM_KUBETLS_SERVER_NAME HELM_KUBEINSECURE_SKIP_TLS_VERIFY

	KUBE_TOKEN KUBE_USER KUBE_PASSWORD KUBE_CLIENT_CERT_DATA KUBE_CLIENT_KEY_DATA KUBE_CLUSTER_CA_CERT_DATA
	KUBE_INSECURE KUBE_TLS_SERVER_NAME KUBE_PROXY_URL KUBE_IN_CLUSTER_CONFIG KUBE_LOAD_CONFIG_FILE

	KUBERNETES_DISABLE_AUTOCONFIG KUBERNETES_AUTH_TRYKUBECONFIG KUBERNETES_AUTH_TOKEN KUBERNETES_AUTH_SERVICEACCOUNT_TOKEN
	KUBERNETES_AUTH_BASIC_USERNAME KUBERNETES_AUTH_BASIC_PASSWORD
	KUBERNETES_CERTS_CA_FILE KUBERNETES_CERTS_CA_DATA KUBERNETES_CERTS_CLIENT_FILE KUBERNETES_CERTS_CLIENT_DATA
	KUBERNETES_CERTS_CLIENT_KEY_FILE KUBERNETES_CERTS_CLIENT_KEY_DATA

	K8S_AUTH_API_KEY K8S_AUTH_USERNAME K8S_AUTH_PASSWORD K8S_AUTH_CERT_FILE K8S_AUTH_KEY_FILE K8S_AUTH_SSL_CA_CERT K8S_AUTH_PROXY

	K8S_TOKEN K8S_CA_DATA`)

// Environment is the environment of the command.
type Environment struct {
	// Ignored names the removed variables that pointed at another server or kubeconfig than the
	// one in use. The user has to be told, since the command may have been meant for that one.
	Ignored []string

	system string
	values map[string]string // by canonical name
	// spellings has the inherited spelling of a canonical name. Some programs depend on it even on
	// Windows, such as Terraform for TF_VAR_region.
	spellings map[string]string
	// guarded are the variables that a shell's start-up files must not change. Those without a
	// value must not exist.
	guarded []string
	others  []string // entries that are not NAME=VALUE, such as Windows' =C:=C:\
}

// Limits describe the restrictions and the connection of a run.
type Limits struct {
	// Description is the context's name, followed by the narrowing flags.
	Description string
	// Narrowed is true if there are such flags. Otherwise nothing is removed, because a command may
	// rely on reaching a cluster in its own way.
	Narrowed bool
	// InUse has the server's URL, and the paths of the kubeconfig files that kuberelay has read.
	InUse []string
}

// Environment returns the inherited NAME=VALUE entries, changed so that clients use the local port. system
// is a value of GOOS.
func (d *Directory) Environment(inherited []string, system string, l Limits) *Environment {
	e := &Environment{
		system: system, values: make(map[string]string), spellings: make(map[string]string),
		guarded: []string{"KUBECONFIG", "KUBECACHEDIR", Variable},
	}
	for _, entry := range inherited {
		if name, value, ok := strings.Cut(entry, "="); ok && name != "" {
			e.values[e.canonical(name)] = value
			e.spellings[e.canonical(name)] = name
		} else {
			e.others = append(e.others, entry)
		}
	}
	if l.Narrowed {
		for _, name := range serverOverrides {
			if value := e.values[name]; value != "" && !slices.Contains(l.InUse, strings.TrimSuffix(value, "/")) {
				e.Ignored = append(e.Ignored, name)
			}
		}
		for _, name := range slices.Concat(serverOverrides, connectionOverrides) {
			delete(e.values, name)
			e.guarded = append(e.guarded, name)
		}
		// This replaces a Terraform provider's own config_paths, and its token replaces the
		// provider's exec plugin. So it is not set without narrowing.
		e.values["KUBE_CONFIG_PATH"] = d.kubeconfig()
	}
	delete(e.spellings, "KUBECONFIG") // scripts of Git's bash find only the usual spelling
	// kubectl and Helm keep a cache for each host:port. In the home directory, every run would
	// leave one behind, and a later run on the same port could find another cluster's cache.
	e.values["KUBECACHEDIR"] = filepath.Join(d.path, "cache")
	e.values["KUBECONFIG"] = d.kubeconfig()
	e.values[Variable] = l.Description
	e.bypassProxies()
	return e
}

// canonical returns a variable's name in upper case on Windows, where names are case-insensitive.
func (e *Environment) canonical(name string) string {
	if e.system == "windows" {
		return strings.ToUpper(name)
	}
	return name
}

func (e *Environment) hasAny(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { _, found := e.values[name]; return found })
}

// bypassProxies exempts the port from an HTTP proxy. Go does that for loopback addresses, but Python, Java
// and curl do not. Some programs read NO_PROXY and others no_proxy, so if one is unset, it gets the
// other's list.
func (e *Environment) bypassProxies() {
	if !e.hasAny("HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy") {
		return
	}
	either := cmp.Or(e.values["NO_PROXY"], e.values["no_proxy"])
	for _, name := range []string{"NO_PROXY", e.canonical("no_proxy")} {
		list := cmp.Or(e.values[name], either)
		if list != "*" && !slices.Contains(strings.Split(list, ","), loopback) {
			list = strings.TrimPrefix(list+","+loopback, ",")
		}
		e.values[name] = list
	}
}

// List returns the entries of the form NAME=VALUE.
func (e *Environment) List() []string {
	list := slices.Clone(e.others)
	for _, name := range slices.Sorted(maps.Keys(e.values)) {
		list = append(list, cmp.Or(e.spellings[name], name)+"="+e.values[name])
	}
	return list
}

// Marker returns an entry of the command's environment that only this run's processes have. KUBECONFIG would not do:
// a user may copy it to another terminal.
func (d *Directory) Marker() string { return "KUBECACHEDIR=" + filepath.Join(d.path, "cache") }
