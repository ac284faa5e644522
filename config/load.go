package config

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// The required apiVersion and kind of a configuration file.
const (
	APIVersion = "kuberelay/v1alpha1"
	Kind       = "Configuration"
)

// File is the content of a configuration file: a [Configuration] with its
// version.
type File struct {
	// APIVersion is the version of the file format, kuberelay/v1alpha1.
	APIVersion string `yaml:"apiVersion"`

	// Kind is always Configuration.
	Kind string `yaml:"kind"`

	Configuration

	// DefaultLimits provides the value for any limit that a client does not set. The built-in
	// defaults are too low for large Helm charts, so kuberelay init writes higher values here. A client
	// that sets a lower requestsPerSecond inherits a burst of at most five times that rate.
	DefaultLimits limit.Config `yaml:"defaultLimits"`
}

// SetDefaults sets every default of a file.
func (f *File) SetDefaults() {
	*f = File{Configuration: DefaultConfiguration(), DefaultLimits: limit.DefaultConfig()}
}

// DefaultConfiguration returns the defaults of all settings outside clusters
// and listeners.
func DefaultConfiguration() Configuration {
	return Configuration{Log: DefaultLog(), Audit: audit.DefaultConfig(), Grace: DefaultGrace}
}

// Load reads, completes and checks the configuration file at path and the files
// that it names. It contacts nothing and runs no plugin. A file that users
// other than root and the current one may write or replace is refused.
//
// The error is [Problems]: all that were found, each with its path and line.
func Load(path string) (*Configuration, error) { return loadWith(path) }

// loadWith is [Load] with more checks.
func loadWith(path string, more ...func(*Configuration, *problems)) (*Configuration, error) {
	data, err := read(path)
	if err != nil {
		return nil, strictyaml.Problems{{File: path, Err: err}}
	}
	sum := sha256.Sum256(data)
	setHash := func(c *Configuration, _ *problems) { c.FileHash = hex.EncodeToString(sum[:]) }
	return parse(data, path, readHost, true, append(more, setHash)...)
}

// Parse is [Load] for a file that was read already. It does not check the files
// that the configuration names, reads only its hostFile, and looks up no Unix users.
func Parse(data []byte, path string) (*Configuration, error) {
	return parse(data, path, readHost, false)
}

// ParseShared is like [Parse], for a copy of the file that is not on a host, such as in a repository.
// It reads no hostFile, and replaces {host} and {address} with example values.
func ParseShared(data []byte, path string) (*Configuration, error) {
	example := func(address string) (*Configuration, error) {
		exampleHost := func(string, string, bool) (*Host, error) { return &Host{Name: "host.example", Address: address}, nil }
		return parse(data, path, exampleHost, false)
	}
	if c, err := example("192.0.2.1"); err == nil {
		return c, nil
	}
	return example("127.0.0.1") // hosts that share a machine may use {address} where loopback is required
}

// hostReader is the signature of [readHost].
type hostReader func(hostFile, configPath string, withFiles bool) (*Host, error)

func read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %w", fileperm.DeniedPublic(path, cause(err)))
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %w", cause(err))
	}
	if err = fileperm.Opened(path, info); err == nil {
		err = fileperm.Kept(path)
	}
	if refused, ok := errors.AsType[*fileperm.Error](err); ok && refused.Path == path {
		return nil, &trimmed{err, refused.Text} // the Problem already names the file
	}
	if err != nil {
		return nil, err
	}
	data, err := bounded.Document.ReadAll(f, path)
	if errors.Is(err, bounded.ErrTooLarge) {
		return nil, cause(err)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %w", cause(err))
	}
	return data, nil
}

// cause strips the operation and path from an os.PathError, because the Problem already names the file.
func cause(err error) error {
	if wrapped, ok := errors.AsType[*os.PathError](err); ok {
		return wrapped.Err
	}
	return err
}

func parse(
	data []byte, path string, hostOf hostReader, withFiles bool, more ...func(*Configuration, *problems),
) (*Configuration, error) {
	var file File
	file.SetDefaults()
	document, err := strictyaml.Decode(data, &file)
	if filepath.IsAbs(file.HostFile) && file.APIVersion == APIVersion {
		host, unusable := hostOf(file.HostFile, path, withFiles)
		if unusable != nil {
			return nil, unusable
		}
		file.SetDefaults()
		document, err = strictyaml.Decode(host.Expand(textfile.Clean(data)), &file)
		file.Host = host
		if err == nil {
			host.sections = textHashes(data)
		}
	}
	var found strictyaml.Problems
	if err != nil && !errors.As(err, &found) {
		return nil, err
	}
	if document.Has("") { // the file is valid YAML
		if other := file.checkVersion(document); other != nil {
			found = strictyaml.Problems{other}
		} else {
			found = append(found, file.check(document, path, found, withFiles, more)...)
			file.markUnsafe(document, path)
		}
	}
	for _, p := range found {
		p.File = path
	}
	found.Sort()
	found.ExplainPasted(data)
	if len(found) > 0 {
		return nil, found
	}
	file.TextWarnings = socketModeWarnings(file.Listeners, document)
	return &file.Configuration, nil
}

// check completes the configuration and returns the problems with its values,
// except those that follow from problems found before.
func (f *File) check(
	document *strictyaml.Document, path string, before strictyaml.Problems, withFiles bool, more []func(*Configuration, *problems),
) strictyaml.Problems {
	var p problems
	if f.Kind != Kind {
		p.add("kind", fmt.Errorf("%q: want %s", f.Kind, Kind))
	}
	f.applyDefaultLimits(document, &p)
	c := &f.Configuration
	c.complete(path)
	c.validate(withFiles, &p)
	c.checkPaths(&p)
	if withFiles {
		c.checkFiles(&p)
	}
	for _, check := range more {
		check(c, &p)
	}
	kept := p.without(before)
	for _, problem := range kept {
		problem.Line, problem.Column = document.Position(problem.Path)
	}
	return kept
}

// checkVersion refuses a file of another version. Its fields may differ, so no other
// problem is reported.
func (f *File) checkVersion(document *strictyaml.Document) *strictyaml.Problem {
	if f.APIVersion == APIVersion {
		return nil
	}
	err := fmt.Errorf("%q: want %s, the only version that this program supports", shorten(f.APIVersion), APIVersion)
	if f.APIVersion == "" {
		err = errors.New("is missing: want " + APIVersion)
	}
	line, column := document.Position("apiVersion")
	return &strictyaml.Problem{Line: line, Column: column, Path: "apiVersion", Err: err}
}

// without drops the problems that follow from the decoding errors in before: problems with a field
// that could not be decoded, or with its parents or children.
func (p problems) without(before strictyaml.Problems) strictyaml.Problems {
	undecoded := make(map[string]bool)
	ancestors := make(map[string]bool)
	for _, b := range before {
		undecoded[b.Path] = true
		if unknown, ok := errors.AsType[*strictyaml.UnknownField](b.Err); ok && unknown.Meant != "" {
			undecoded[strings.TrimPrefix(parent(b.Path)+"."+unknown.Meant, ".")] = true // it is not missing, but misspelt
		}
		for path := b.Path; path != ""; path = parent(path) {
			ancestors[path] = true
		}
	}
	follows := func(path string) bool {
		if ancestors[path] {
			return true
		}
		for ; path != ""; path = parent(path) {
			if undecoded[path] {
				return true
			}
		}
		return false
	}
	return slices.DeleteFunc(strictyaml.Problems(p), func(problem *strictyaml.Problem) bool { return follows(problem.Path) })
}

// parent returns the path of the enclosing field, "" at the top.
func parent(path string) string {
	return path[:max(strings.LastIndexAny(path, ".["), 0)]
}
