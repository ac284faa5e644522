package configfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// ReadPermissions is [Read] for the commands that only report who may do what. They also work without
// the hostFile, as in a repository, unless the permissions depend on it.
func ReadPermissions(path string) (*config.Configuration, error) {
	data, err := strictyaml.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("--config: %w", err)
	}
	cfg, err := config.Parse(data, path)
	problem, _ := errors.AsType[*strictyaml.Problem](err)
	lacksHostFile := problem != nil && problem.Path == "hostFile" && errors.Is(problem, fs.ErrNotExist)
	if !lacksHostFile {
		return cfg, err
	}
	if cfg, err = config.ParseShared(data, path); err != nil {
		return nil, err
	}
	if err := checkSameOnAllHosts(data, path); err != nil {
		return nil, err
	}
	return cfg, nil
}

// checkSameOnAllHosts returns a problem for each entry that decides permissions or roles, and has {host} or
// {address}. With example values for those, an answer could be wrong.
func checkSameOnAllHosts(data []byte, path string) error {
	var raw config.File
	document, _ := strictyaml.Decode(data, &raw) // the text has been validated with its placeholders replaced
	var found strictyaml.Problems
	check := func(field string, value any) {
		text, _ := json.Marshal(value) // these types always marshal
		if !slices.ContainsFunc([]string{"{host}", "{address}"}, func(p string) bool { return strings.Contains(string(text), p) }) {
			return
		}
		line, column := document.Position(field)
		found = append(found, &strictyaml.Problem{File: path, Line: line, Column: column, Path: field, Err: fmt.Errorf(
			"has {host} or {address}, so the answer depends on the host: put a host's %s beside this file", filepath.Base(raw.HostFile))})
	}
	check("installation", raw.Installation)
	for i := range raw.Credentials {
		check(fmt.Sprintf("credentials[%d].serviceAccountToken", i), raw.Credentials[i].ServiceAccountToken)
	}
	for i, p := range raw.Policies {
		check(fmt.Sprintf("policies[%d]", i), p)
	}
	for i := range raw.Issuers {
		raw.Issuers[i].CAFile = ""
		check(fmt.Sprintf("issuers[%d]", i), raw.Issuers[i])
	}
	for i := range raw.Clients {
		check(fmt.Sprintf("clients[%d]", i), raw.Clients[i])
	}
	return found.OrNil()
}
