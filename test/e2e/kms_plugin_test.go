package e2e

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// grpcPrefix is the size of the compression flag and the length that precede a gRPC message.
const grpcPrefix = 5

// kmsPlugin is a KMS v1 plugin whose ciphertext is the plaintext. With v1, an API server needs its plugin for
// every write. With v2, it would keep writing with a cached key for up to three minutes.
//
// The timeout of 3 s is the default. It exceeds that of a probe, so /readyz alternates between a late response
// and a cached failure once the plugin is gone.
//
// The plugin does without k8s.io/kms, so that this module need not compile gRPC.
type kmsPlugin struct {
	server     *http.Server
	serverArgs []string // make an API server encrypt Secrets with the plugin
}

func startKMSPlugin(t *testing.T) *kmsPlugin {
	t.Helper()
	dir := t.TempDir()
	socket := filepath.Join(dir, "kms.sock")
	file := filepath.Join(dir, "encryption.yaml")
	check(t, os.WriteFile(file, fmt.Appendf(nil, `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - kms: {name: lab, endpoint: "unix://%s", timeout: 3s}
`, socket), 0o600))
	listener, err := net.Listen("unix", socket)
	check(t, err)
	p := &kmsPlugin{
		server:     &http.Server{Handler: http.HandlerFunc(serveKMS), Protocols: new(http.Protocols)},
		serverArgs: []string{"--feature-gates=KMSv1=true", "--encryption-provider-config=" + file},
	}
	p.server.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = p.server.Serve(listener) }()
	t.Cleanup(p.kill)
	return p
}

func (p *kmsPlugin) kill() { _ = p.server.Close() }

// serveKMS implements Version, Encrypt and Decrypt of k8s.io/kms/apis/v1beta1. A request has the API version
// in field 1 and any data in field 2. A response has its result in field 1.
func serveKMS(w http.ResponseWriter, r *http.Request) {
	request, err := io.ReadAll(r.Body)
	if err != nil || len(request) < grpcPrefix {
		http.Error(w, "incomplete gRPC message", http.StatusBadRequest)
		return
	}
	result := []byte("v1beta1")
	if path.Base(r.URL.Path) != "Version" {
		result = bytesField(request[grpcPrefix:], 2)
	}
	message := protowire.AppendTag(nil, 1, protowire.BytesType)
	message = protowire.AppendBytes(message, result)
	prefix := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))
	w.Header().Set("Content-Type", "application/grpc")
	_, _ = w.Write(append(prefix, message...))
	w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
}

// bytesField returns a field of a protobuf message, or nil.
func bytesField(message []byte, want protowire.Number) []byte {
	for {
		number, _, size := protowire.ConsumeField(message)
		if size < 0 {
			return nil
		}
		if number == want {
			value, _ := protowire.ConsumeBytes(message[protowire.SizeTag(number):])
			return value
		}
		message = message[size:]
	}
}
