package strictyaml

import (
	"fmt"
	"io"
	"os"
)

var errTooLarge = fmt.Errorf("is larger than %d MiB", MaxSize>>20)

// ReadFile is [os.ReadFile] for a document. It refuses a file that is larger than [MaxSize], without
// reading all of it.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, MaxSize+1))
	if len(data) > MaxSize {
		return nil, fmt.Errorf("%s %w", path, errTooLarge)
	}
	return data, err
}
