package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// nginxOriginConfig serves files, with nginx's usual header fields. Like an API server, it does not
// close a connection after a number of requests. The own origin runs in one process as well. For the
// temp paths, see [nginxConfig].
const nginxOriginConfig = `worker_processes 1;
master_process off;
daemon off;
error_log stderr error;
pid %[1]s/origin.pid;
events { worker_connections 8192; }
http {
    access_log off;
    client_body_temp_path %[1]s/nginx;
    proxy_temp_path %[1]s/nginx;
    fastcgi_temp_path %[1]s/nginx;
    uwsgi_temp_path %[1]s/nginx;
    scgi_temp_path %[1]s/nginx;
    keepalive_requests 100000000;
    open_file_cache max=16;
    default_type application/json;
    server {
        listen %[2]s ssl http2;
        ssl_protocols TLSv1.3;
        ssl_certificate %[3]s;
        ssl_certificate_key %[3]s;
        root %[1]s/files;
        if ($http_authorization != "Bearer %[4]s") { return 401; }
    }
}
`

// behindNginx returns an environment whose origins are one nginx, which serves no watches.
// The caller stops the origins.
func (e environment) behindNginx(ctx context.Context) (environment, error) {
	program, err := findReference(nginx)
	if err != nil {
		return e, err
	}
	if e.dir, err = os.MkdirTemp(e.dir, "nginx-origin-"); err != nil {
		return e, err
	}
	for path, body := range documents() {
		file := filepath.Join(e.dir, "files", path)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return e, err
		}
		if err := os.WriteFile(file, body, 0o600); err != nil {
			return e, err
		}
	}
	o := &origins{ca: e.origin.ca, certFile: e.origin.certFile}
	for range e.origin.addrs {
		addr, err := launch.FreeAddress("127.0.0.1:0")
		if err != nil {
			return e, err
		}
		o.addrs = append(o.addrs, addr)
	}
	configFile := filepath.Join(e.dir, "origin.conf")
	text := fmt.Appendf(nil, nginxOriginConfig, e.dir, strings.Join(o.addrs, " ssl http2;\n        listen "), o.certFile, token)
	if err := os.WriteFile(configFile, text, 0o600); err != nil {
		return e, err
	}
	e.origin, e.kubeconfig = o, filepath.Join(e.dir, "kubeconfig")
	if err := e.writeKubeconfig(); err != nil {
		return e, err
	}
	p, err := startProxy(ctx, "", o.addrs[len(o.addrs)-1], exec.CommandContext(ctx, program, "-p", e.dir, "-e", "stderr", "-c", configFile))
	if err != nil {
		return e, fmt.Errorf("start nginx as the origin: %w", err)
	}
	o.pid, o.stop = p.pid, p.stop
	return e, nil
}
