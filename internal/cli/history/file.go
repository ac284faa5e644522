package history

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// File is the name of a host's history, in the directory of the configuration file.
const File = "updates.json"

// version is the format version of [File]. Every later release must be able to read each version.
const version = 1

type file struct {
	Version int     `json:"version"`
	Updates History `json:"updates"`
}

// Read returns the history in a directory. A missing one is empty. So is one that cannot be used, and the error is
// then a warning for the operator.
func Read(dir string) (History, error) {
	path := filepath.Join(dir, File)
	text, err := strictyaml.ReadFile(path) // limits the size
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var h History
	if err == nil {
		h, err = decode(textfile.Clean(text))
	}
	if err != nil {
		return nil, fmt.Errorf("%s cannot be used (%w), so this host cannot tell which updates it has taken: "+
			"copy that file from a host that has had the same updates, or delete it", path, err)
	}
	return h, nil
}

func decode(text []byte) (History, error) {
	var f file
	err := json.Unmarshal(text, &f)
	switch {
	case f.Version > version:
		return nil, fmt.Errorf("it has format version %d, and this kuberelay reads up to version %d", f.Version, version)
	case err != nil:
		return nil, err
	case f.Version < 1:
		return nil, errors.New("it has no version")
	}
	return f.Updates, f.Updates.check()
}

func (h History) check() error {
	for i, u := range h {
		if id, err := hex.DecodeString(u.ID); err != nil || len(id) != idBytes {
			return fmt.Errorf("update %d has no valid ID", i+1)
		}
	}
	return nil
}

// Encode returns the content of [File].
func (h History) Encode() []byte {
	text, _ := json.MarshalIndent(file{version, append(History{}, h...)}, "", "  ") // each time was parsed, or is the present
	return append(text, '\n')
}
