package configdiff

import (
	"reflect"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
)

// differingField is a field of a configuration struct, with its two values.
type differingField struct {
	name          string // in YAML
	before, after reflect.Value
}

// differingFields compares two configuration structs. Fields without a YAML name are not compared.
func differingFields(before, after reflect.Value) (fields []differingField) {
	for i := range before.NumField() {
		name, _, _ := strings.Cut(before.Type().Field(i).Tag.Get("yaml"), ",")
		if name != "" && name != "-" && !equal(before.Field(i).Interface(), after.Field(i).Interface()) {
			fields = append(fields, differingField{name, before.Field(i), after.Field(i)})
		}
	}
	return fields
}

// equal compares two values of a field. It does not look into the kept contexts, which are no setting, and which
// other goroutines change.
func equal(before, after any) bool {
	switch before := before.(type) {
	case []config.Cluster:
		return slices.EqualFunc(before, after.([]config.Cluster), config.Cluster.Equal)
	case []auth.CredentialConfig:
		return slices.EqualFunc(before, after.([]auth.CredentialConfig), auth.CredentialConfig.Equal)
	case auth.KubeconfigRef:
		return before.Equal(after.(auth.KubeconfigRef))
	case *auth.KubeconfigRef:
		return auth.CredentialConfig{Kubeconfig: before}.Equal(auth.CredentialConfig{Kubeconfig: after.(*auth.KubeconfigRef)})
	}
	return reflect.DeepEqual(before, after)
}

// changedFields returns the YAML names of the fields that differ between two configuration structs.
func changedFields[T any](old, next T) (names []string) {
	for _, field := range differingFields(reflect.ValueOf(old), reflect.ValueOf(next)) {
		names = append(names, field.name)
	}
	return names
}

// Cluster describes how the configuration of a cluster differs.
func Cluster(old, next config.Cluster) string {
	without := func(all, known []string) string {
		rest := slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(known, s) })
		return strings.Join(rest, ", ")
	}
	added := without(next.Servers, old.Servers)
	removed := without(old.Servers, next.Servers)
	settings := changedFields(old, next)
	if added != "" || removed != "" {
		settings = slices.DeleteFunc(settings, func(name string) bool { return name == "servers" })
	}
	var parts []string
	for _, p := range [][2]string{{"servers added", added}, {"servers removed", removed}, {"settings", strings.Join(settings, ", ")}} {
		if p[1] != "" {
			parts = append(parts, p[0]+": "+p[1])
		}
	}
	return "cluster " + next.Name + " changed (" + strings.Join(parts, "; ") + ")"
}

// Audit describes how the settings of the audit log differ.
func Audit(old, next audit.Config) string {
	if old.File != "" && next.File == "" {
		return "audit log changed: there is none from now on"
	}
	return "audit log changed (" + strings.Join(changedFields(old, next), ", ") + ")"
}
