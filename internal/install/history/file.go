package history

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// File is the name of a host's [Record], in the directory of the configuration file.
const File = "updates.json"

// version is the format version of [File]. Every later release must be able to read each version.
const version = 1

// Record is the content of [File].
type Record struct {
	Position
	// Versions is nil until the host exchanges a bundle with a host that records them. v0.15.0 drops them.
	Versions *Versions `json:"versions,omitempty"`
	// Loaded identifies the last version that is noted of those that the host's process has loaded.
	// It is only compared for equality.
	Loaded time.Time `json:"loaded,omitzero"`
}

// WithHistory returns the record of a sender with the given history. A new update includes what the host has taken
// of a partial one.
func (r Record) WithHistory(h History) Record {
	if h.Last().ID != r.History.Last().ID {
		r.Position = Position{History: h}
	}
	return r
}

type file struct {
	Version int `json:"version"`
	Record
}

// Read returns the record in a directory. A missing one is empty. So is one that cannot be used, and the error is
// then a warning for the operator.
func Read(dir string) (Record, error) {
	path := filepath.Join(dir, File)
	text, err := bounded.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Record{}, nil
	}
	var r Record
	if err == nil {
		r, err = decode(textfile.Clean(text))
	}
	if err != nil {
		return Record{}, fmt.Errorf("%s cannot be used (%w), so this host cannot tell which updates it has taken: "+
			"copy that file from a host that has had the same updates, or delete it", path, err)
	}
	return r, nil
}

func decode(text []byte) (Record, error) {
	var f file
	err := json.Unmarshal(text, &f)
	switch {
	case f.Version > version:
		return Record{}, fmt.Errorf("it has format version %d, and this kuberelay reads up to version %d", f.Version, version)
	case err != nil:
		return Record{}, err
	case f.Version < 1:
		return Record{}, errors.New("it has no version")
	}
	return f.Record, f.History.check()
}

func (h History) check() error {
	for i, u := range h {
		if id, err := hex.DecodeString(u.ID); err != nil || len(id) != idBytes {
			return fmt.Errorf("update %d has no valid ID", i+1)
		}
	}
	return nil
}

// Encode returns the content of [File]. It leaves out the oldest versions if there are too many.
func (r Record) Encode() []byte {
	r.History = append(History{}, r.History...)
	if v := r.Versions; v != nil {
		r.Versions = &Versions{Files: v.Files.trimmed(), Hosts: v.Hosts.trimmed()}
	}
	text, _ := json.MarshalIndent(file{version, r}, "", "  ") // each time was parsed, or is the present
	return append(text, '\n')
}
