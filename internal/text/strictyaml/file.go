package strictyaml

import "github.com/kuberelay/kuberelay/internal/os/bounded"

// ReadFile reads a document. It refuses a file that is larger than [MaxSize].
func ReadFile(path string) ([]byte, error) { return bounded.Document.ReadFile(path) }
