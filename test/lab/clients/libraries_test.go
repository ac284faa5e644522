package clients

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Its exec, attach and port-forward are tested in test/e2e.
func TestClientPython(t *testing.T) {
	bothWays(t, func(t *testing.T, r *relay) {
		r.write("main.py", r.recipe("from kubernetes import")+read(t, "testdata/watch.py"))
		r.checkWatcher("/usr/bin/python3 main.py")
	})
}

func TestClientJavaScript(t *testing.T) {
	modules := nodeModules(t, "javascript")
	bothWays(t, func(t *testing.T, r *relay) {
		check(t, os.Symlink(modules, r.path("node_modules")))
		if r.tls == "" {
			r.run("kubectl config set-cluster relay " + r.recipe("--insecure-skip-tls-verify"))
		} else {
			r.write("relay.kubeconfig", strings.Replace(r.recipe("tokenFile: relay.token"), "tokenFile: relay.token", r.recipe("token-file:"), 1))
		}
		r.write("package.json", "{}") // or Node takes one from the folders above
		r.write("main.mjs", r.recipe("import { KubeConfig")+read(t, "testdata/javascript/watch.js"))
		r.checkWatcher("node main.mjs")
	})
}

// checkWatcher runs a program that lists the pods, and then creates a Secret for
// each new ConfigMap. It retries neither its watch nor a request.
func (r *relay) checkWatcher(command string) {
	r.t.Helper()
	p := r.start(command)
	p.until(r.streaming)
	r.create("configmaps", named("first"))
	p.await(`'web'.*\nADDED first\n`)
	r.kill()
	r.create("configmaps", named("second"))
	p.await(`'web'.*\nADDED first\nADDED second\n`)
	check(r.t, r.has("secrets", "first", "second")())
}

// The informer of test/oldclient is compiled with the client-go of three
// modules. It must neither list nor watch again when its API server is killed.
func TestClientGo(t *testing.T) {
	source, err := filepath.Abs("../../oldclient/main.go")
	check(t, err)
	if line, _, _ := strings.Cut(recipe(t, "clientcmd."), "  "); !strings.Contains(read(t, source), line) {
		t.Fatalf("%s does not follow the recipe: %s", source, line)
	}
	for i, module := range []string{"../components", "../../oldclient", "gitops"} {
		version := regexp.MustCompile(`k8s.io/client-go (v0\.[1-9]\d*)`).FindStringSubmatch(read(t, module+"/go.mod"))[1]
		t.Run(version, func(t *testing.T) {
			if i > 0 {
				long(t)
			}
			build(t, "informer-"+version, module, source)
			bothWays(t, func(t *testing.T, r *relay) {
				informer := r.start("informer-" + version + " $NAMESPACE")
				informer.await("synced\n")
				r.create("configmaps", named("first"))
				before := callsAt(informer, 1)
				r.kill()
				r.create("configmaps", named("second"))
				if after := callsAt(informer, 2); after != before {
					t.Errorf("lists and watches: %s before the kill, %s after it", before, after)
				}
			})
		})
	}
}

// callsAt waits until the informer knows so many objects, and returns its numbers
// of lists and watches.
func callsAt(informer *process, objects int) string {
	informer.t.Helper()
	pattern := fmt.Sprintf(`(?m)^(\d+ \d+) %d$`, objects)
	informer.until(func() error {
		fmt.Fprintln(informer.stdin)
		if !regexp.MustCompile(pattern).MatchString(informer.output()) {
			return fmt.Errorf("the informer does not know %d objects", objects)
		}
		return nil
	})
	return informer.await(pattern)
}
