package main

import (
	"reflect"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// Constraints that are not in the Go types, because packages check them in
// code.

// enums are the values of types, and of fields that are plain strings.
var enums = map[string][]string{
	"balancer.Policy":            config.Policies(),
	"config.DiscoveryMode":       {string(config.DiscoverEndpoints), string(config.DiscoverNone)},
	"config.Mode":                {string(config.Single), string(config.Shared), string(config.Passthrough), string(config.Connect)},
	"config.NamespaceListing":    {string(config.ListNamespacesAllowed), string(config.ListNamespacesByRules)},
	"identify.Method":            methods(),
	"stream.Sharing":             {string(stream.ShareAuto), string(stream.ShareOn), string(stream.ShareOff)},
	"config.LogConfig.level":     config.Levels(),
	"config.LogConfig.format":    config.Formats(),
	"audit.Config.level":         {audit.LevelMetadata, audit.LevelNone},
	"audit.Config.onFailure":     {audit.OnFailureBlock, audit.OnFailureBlockAll, audit.OnFailureIgnore},
	"recording.Config.onFailure": {recording.OnFailureBlock, recording.OnFailureIgnore},
}

// impliedDefaults are the defaults of fields that stay zero in a loaded configuration, because
// their packages take zero to mean the default.
var impliedDefaults = map[string]any{
	"auth.ExecConfig.timeout":                  "20s",
	"auth.GroupsFrom.claim":                    "groups",
	"auth.ServiceAccountToken.ttl":             "1h",
	"config.Grant.listNamespaces":              string(config.ListNamespacesByRules),
	"config.Listener.keepAlive":                "15s",
	"config.Listener.maxConnectionsPerAddress": config.DefaultMaxConnectionsPerAddress,
	"config.Listener.socketMode":               "0700",
	"gossip.Config.label":                      "kuberelay",
	"identify.OIDCMatch.claim":                 "sub",
	"identify.People.claim":                    "sub",
	"recording.Config.maxSessionBytes":         sessionBytes,
	"recording.Config.maxTotalBytes":           totalBytes,
	"recording.Config.minAge":                  "0s",
	"recording.Config.onFailure":               recording.OnFailureBlock,
}

var sessionBytes, totalBytes = recording.Config{}.Limits()

// constants are the fixed fields of a file.
var constants = map[string]string{"apiVersion": config.APIVersion, "kind": config.Kind}

// required are the required fields of structs.
var required = map[reflect.Type][]string{
	reflect.TypeFor[config.File]():              {"apiVersion", "kind"},
	reflect.TypeFor[config.Configuration]():     {"clusters", "listeners"},
	reflect.TypeFor[config.Cluster]():           {"name", "kubeconfig"},
	reflect.TypeFor[config.Client]():            {"name", "match"},
	reflect.TypeFor[config.Grant]():             {"cluster", "credential", "policy"},
	reflect.TypeFor[config.OnRequest]():         {"maxFor"},
	reflect.TypeFor[config.Listener]():          {"name", "address", "mode"},
	reflect.TypeFor[config.ListenerTLS]():       {"certFile", "keyFile"},
	reflect.TypeFor[auth.CredentialConfig]():    {"name"},
	reflect.TypeFor[auth.KubeconfigRef]():       {"path"},
	reflect.TypeFor[auth.CertificateFiles]():    {"certFile", "keyFile"},
	reflect.TypeFor[auth.ExecConfig]():          {"command"},
	reflect.TypeFor[auth.ServiceAccountToken](): {"credential", "cluster", "namespace", "serviceAccount"},
	reflect.TypeFor[auth.GroupsFrom]():          {"allow"},
	reflect.TypeFor[identify.OIDCMatch]():       {"issuer"},
	reflect.TypeFor[identify.IssuerConfig]():    {"name", "url", "audience"},
	reflect.TypeFor[policy.Config]():            {"name", "rules"},
	reflect.TypeFor[policy.Rule]():              {"verbs"},
}

// atLeastOne are lists that must not be empty.
var atLeastOne = map[string]bool{
	"config.Configuration.clusters":  true,
	"config.Configuration.listeners": true,
	"config.Client.match":            true,
	"auth.GroupsFrom.allow":          true,
	"policy.Config.rules":            true,
	"policy.Rule.verbs":              true,
}

// oneOf returns the fields of a struct of which exactly one must be set.
func oneOf(t reflect.Type) []*schema {
	var names []string
	switch t {
	case reflect.TypeFor[auth.CredentialConfig]():
		for field := range t.Fields() { // every one but the name is a source
			if name := strictyaml.Name(field); name != "name" {
				names = append(names, name)
			}
		}
	case reflect.TypeFor[identify.CertificateMatch]():
		names = []string{"commonName", "organization"}
	case reflect.TypeFor[identify.Match]():
		names = []string{"uid", "unixUser", "unixGroup", "tokenSHA256", "certificate", "oidc"}
	}
	var all []*schema
	for _, name := range names {
		all = append(all, &schema{Required: []string{name}})
	}
	return all
}

func methods() []string {
	var all []string
	for _, m := range identify.Methods() {
		all = append(all, string(m))
	}
	return all
}
