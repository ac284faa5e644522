package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// The reference proxies run in one process with as many threads as a 2-core
// machine has use for, keep their upstream connections, verify the origin's
// certificate, and inject the same token.

const haproxyConfig = `global
    maxconn 4096
    nbthread 2
defaults
    mode http
    timeout connect 60s
    timeout client 60s
    timeout server 60s
    option abortonclose
    http-reuse always
frontend f
    bind %[1]s
    use_backend watches if { query -m beg watch= }
    default_backend b
backend watches
    option http-no-delay # or an event waits 200 ms for more
    http-request set-header Authorization "Bearer %[2]s"
    server s %[3]s ssl verify required verifyhost %[6]s ca-file %[4]s alpn h2
backend b
    http-request set-header Authorization "Bearer %[2]s"
    server s %[3]s ssl verify required verifyhost %[6]s ca-file %[4]s alpn http/1.1
`

// nginx, run by root, gives its temp paths to its workers' user. kuberelay would refuse
// a configuration below such a directory, so they have one of their own.
const nginxConfig = `worker_processes 1;
master_process off;
daemon off;
error_log stderr error;
pid %[5]s/nginx.pid;
events { worker_connections 8192; }
http {
    access_log off;
    client_body_temp_path %[5]s/nginx;
    proxy_temp_path %[5]s/nginx;
    fastcgi_temp_path %[5]s/nginx;
    uwsgi_temp_path %[5]s/nginx;
    scgi_temp_path %[5]s/nginx;
    keepalive_requests 100000000;
    upstream u { server %[3]s; keepalive 128; keepalive_requests 100000000; }
    server {
        listen %[1]s;
        location / {
            proxy_pass https://u;
            proxy_http_version 1.1;
            proxy_buffering off;
            proxy_set_header Connection "";
            proxy_set_header Authorization "Bearer %[2]s";
            proxy_ssl_verify on;
            proxy_ssl_name %[6]s;
            proxy_ssl_trusted_certificate %[4]s;
        }
    }
}
`

// references are the proxies that take part wherever they are installed.
var references = []string{haproxy, nginx}

// isMissing reports whether a candidate is one of them, and is not installed.
func isMissing(name string) bool {
	if name == haproxyTCP {
		name = haproxy
	}
	_, err := findReference(name)
	return err != nil && slices.Contains(references, name)
}

// install installs one of them if it can, and says what it does.
func install(ctx context.Context, name string) {
	progress("")
	if _, err := exec.LookPath("apt-get"); err == nil && os.Geteuid() == 0 {
		fmt.Fprintf(os.Stderr, "installing %s with apt-get, as it is missing (the package may start a service)\n", name)
		for _, args := range [][]string{{"update", "-qq"}, {"install", "-qq", "--no-install-recommends", name}} {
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
		return "", fmt.Errorf("%s: it is not installed (Debian: apt-get install %s)", name, name)
	}
	return program, nil
}

// reference prepares haproxy or nginx.
func reference(ctx context.Context, name string, env environment) (cmd *exec.Cmd, addr string, err error) {
	program, err := findReference(name)
	if err != nil {
		return nil, "", err
	}
	if addr, err = launch.FreeAddress("127.0.0.1:0"); err != nil {
		return nil, "", err
	}
	caFile := filepath.Join(env.dir, "ca.pem")
	if err := os.WriteFile(caFile, env.origin.ca, 0o644); err != nil {
		return nil, "", err
	}
	configFile := filepath.Join(env.dir, name+".conf")
	write := func(format string) error {
		return os.WriteFile(configFile, fmt.Appendf(nil, format, addr, token, env.origin.addrs[0], caFile, env.dir, originName), 0o600)
	}
	switch name {
	case haproxy:
		err = write(haproxyConfig)
		cmd = exec.CommandContext(ctx, program, "-db", "-f", configFile)
	case nginx:
		err = write(nginxConfig)
		cmd = exec.CommandContext(ctx, program, "-p", env.dir, "-e", "stderr", "-c", configFile)
	}
	return cmd, addr, err
}

// freeAddresses returns n such addresses, all different.
func freeAddresses(n int) (addrs []string, _ error) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer func() { _ = l.Close() }()
		addrs = append(addrs, l.Addr().String())
	}
	return addrs, nil
}
