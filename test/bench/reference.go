package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"text/template"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// The reference proxies use two cores, balance over the same origins as kuberelay, keep their
// upstream connections, verify the origins' certificate, and inject the same token. HAProxy gets
// only the rules that a part needs, and keeps its connections while the others have their turns.

var haproxyConfig = template.Must(template.New(haproxy).Parse(`global
    maxconn 4096
    nbthread 2
defaults
    mode http
    timeout connect 60s
    timeout client 60s
    timeout server 60s
    http-reuse always
    balance roundrobin
    default-server ssl verify required verifyhost {{.OriginName}} ca-file {{.CA}} pool-purge-delay 1h
{{- if .Watches}}
    option abortonclose
{{- end}}
frontend f
{{- if .Serve}}
    bind {{.Address}} ssl crt {{.Certificate}} alpn h2,http/1.1
    log stdout format raw local0
    option httplog
    http-request deny deny_status 401 unless { req.hdr(Authorization) -m str "Bearer {{.ClientToken}}" }
{{- else}}
    bind {{.Address}}
{{- end}}
    http-request set-header Authorization "Bearer {{.Token}}"
    default_backend b
backend b
{{- if .Watches}}
    option http-no-delay # or an event waits 200 ms for more
{{- end}}
{{- range $i, $origin := .Origins}}
    server s{{$i}} {{$origin}} alpn {{if or $.Watches $.Multiplexes}}h2{{else}}http/1.1{{end}}
{{- end}}
`))

// nginx, run by root, gives its temp paths to its workers' user. kuberelay would refuse
// a configuration below such a directory, so they have one of their own.
var nginxConfig = template.Must(template.New(nginx).Parse(`worker_processes 2;
daemon off;
error_log stderr error;
pid {{.Dir}}/nginx.pid;
events { worker_connections 8192; }
http {
    access_log off;
    client_body_temp_path {{.Dir}}/nginx;
    proxy_temp_path {{.Dir}}/nginx;
    fastcgi_temp_path {{.Dir}}/nginx;
    uwsgi_temp_path {{.Dir}}/nginx;
    scgi_temp_path {{.Dir}}/nginx;
    keepalive_requests 100000000;
    upstream u { {{range .Origins}}server {{.}}; {{end}}keepalive 128; keepalive_requests 100000000; }
    server {
        listen {{.Address}} reuseport;
        location / {
            proxy_pass https://u;
            proxy_http_version 1.1;
            proxy_buffering off;
            proxy_set_header Connection "";
            proxy_set_header Authorization "Bearer {{.Token}}";
            proxy_ssl_verify on;
            proxy_ssl_name {{.OriginName}};
            proxy_ssl_trusted_certificate {{.CA}};
        }
    }
}
`))

// debianPrograms take part wherever they are installed.
var debianPrograms = []string{haproxy, nginx, wrk, h2load}

// packageOf returns Debian's package of one of them.
func packageOf(program string) string {
	if program == h2load {
		return "nghttp2-client"
	}
	return program
}

// isMissing reports whether a name is one of them, or a candidate that runs one of them, and the
// program is not installed.
func isMissing(name string) bool {
	if !slices.Contains(debianPrograms, name) {
		name = programsOf(name)[0]
	}
	_, err := findReference(name)
	return err != nil && slices.Contains(debianPrograms, name)
}

// install installs one of them if it can, and says what it does.
func install(ctx context.Context, name string) {
	progress("")
	if _, err := exec.LookPath("apt-get"); err == nil && os.Geteuid() == 0 {
		fmt.Fprintf(os.Stderr, "installing %s with apt-get, as it is missing (the package may start a service)\n", name)
		for _, args := range [][]string{
			{"update", "-qq"},
			{"install", "-qq", "--no-remove", "--no-upgrade", "--no-install-recommends", packageOf(name)},
		} {
			cmd := exec.CommandContext(ctx, "apt-get", args...)
			cmd.Env = append(os.Environ(), "DEBIAN_FRONTEND=noninteractive")
			if said, err := cmd.CombinedOutput(); err != nil {
				fmt.Fprintf(os.Stderr, "apt-get %s: %v\n%s", args[0], err, said)
			}
		}
	}
	if _, err := findReference(name); err != nil {
		fmt.Fprintf(os.Stderr, "measuring without %v\n", err)
	}
}

func findReference(name string) (program string, err error) {
	if program, err = exec.LookPath(name); err != nil {
		return "", fmt.Errorf("%s: it is not installed (Debian: apt-get install %s)", name, packageOf(name))
	}
	return program, nil
}

// startReference starts HAProxy or nginx.
func (e environment) startReference(ctx context.Context, name string) (*proxy, error) {
	program, err := findReference(programsOf(name)[0])
	if err != nil {
		return nil, err
	}
	addr, err := launch.FreeAddress("127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	caFile, configFile := filepath.Join(e.dir, "ca.pem"), filepath.Join(e.dir, name+".conf")
	format, cmd := haproxyConfig, exec.CommandContext(ctx, program, "-db", "-f", configFile)
	if name == nginx {
		format, cmd = nginxConfig, exec.CommandContext(ctx, program, "-p", e.dir, "-e", "stderr", "-c", configFile)
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // a kill would leave the workers
	}
	if name == haproxyMetrics {
		format = exporterConfig
	}
	name, multiplexes := strings.CutSuffix(name, multiplexing)
	serves := name == haproxyServe || name == haproxyHTTP2
	var text bytes.Buffer
	err = format.Execute(&text, map[string]any{
		"Dir": e.dir, "Address": addr, "Origins": e.origin.addrs[:e.origins], "OriginName": originName, "CA": caFile, "Token": token,
		"Serve": serves, "Certificate": e.origin.certFile, "ClientToken": clientToken, "Watches": e.watching, "Multiplexes": multiplexes,
		"Clusters": scrapedClusters,
	})
	if err := errors.Join(err, os.WriteFile(caFile, e.origin.ca, 0o644), os.WriteFile(configFile, text.Bytes(), 0o600)); err != nil {
		return nil, err
	}
	p, err := startProxy(ctx, "", addr, cmd)
	if err != nil {
		return nil, err
	}
	if p.workers = name == nginx; serves {
		p.tls, p.token, p.http2 = trusting(e.origin.ca), clientToken, name == haproxyHTTP2
	}
	return p, nil
}
