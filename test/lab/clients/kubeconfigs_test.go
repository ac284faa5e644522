package clients

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/launch"

	"github.com/kuberelay/kuberelay/test/lab"
)

// Libraries with their own parsers accept less than client-go. Fabric8 takes every PKCS #8 key for
// RSA, and kr8s requires a user in each context.
func TestClientKubeconfigsInStrictLibraries(t *testing.T) {
	long(t)
	revive(t)
	person := newIssuer(t, `"groups": ["engineering"]`)
	libraries := strictLibraries(person.shell)
	prefixes := map[string]string{"run": "kuberelay run --kubeconfig=" + cluster.Kubeconfig() + " --read-only --"}
	for _, file := range append(kubeconfigsOfAHost(person), kubeconfigOfAutostart(person.shell)) {
		prefixes[file] = "KUBECONFIG=" + person.path(file)
	}
	for kind, prefix := range prefixes {
		for library, command := range libraries {
			t.Run(kind+"/"+library, func(t *testing.T) {
				(&shell{t, person.dir, person.env}).run(prefix+" "+command, library+" lists web\n")
			})
		}
	}
}

// strictLibraries returns for each library a command that lists pods.
func strictLibraries(s *shell) map[string]string {
	kr8s, err := lab.Install(s.t.Context(), os.Stderr, "kr8s=0.20.14")
	check(s.t, err)
	spark, err := lab.Install(s.t.Context(), os.Stderr, "pyspark=4.1.2") // has Fabric8 7.4.1
	check(s.t, err)
	s.copy("libraries")
	s.export("CLASSPATH", "libraries:"+strings.TrimSpace(s.run("find "+filepath.Join(spark, "lib")+" -path '*/pyspark/jars' -print -quit"))+"/*")
	s.run("javac -proc:none libraries/ListPods.java")
	return map[string]string{
		"Fabric8": "java -XX:TieredStopAtLevel=1 ListPods",
		"kr8s":    filepath.Join(kr8s, "bin", "python") + " libraries/list_pods.py",
	}
}

// kubeconfigsOfAHost starts a host, and returns the files that init, kubeconfig and login write for it.
func kubeconfigsOfAHost(person *issuer) []string {
	host := fmt.Sprintf("127.%d.%d.1", 1+rand.IntN(250), rand.IntN(250)) // of its own, since init chooses the ports
	person.export("ADMIN", "--kubeconfig="+cluster.Kubeconfig())
	issuer := " --issuer=" + person.url + " --client-id=kuberelay"
	hash := person.start(`kuberelay init $ADMIN --dir=$PWD/etc --name=prod --users=daemon --groups=engineering --cluster-role=cluster-admin` +
		issuer + " --host=" + host + " --issuer-certificate-authority=" + cluster.CAFile() + ` >roles.yaml
sed -i "s/unixUser: [^}]*/uid: $(id -u)/" etc/config.yaml # init does not accept root as a user
kubectl $ADMIN apply -f roles.yaml
exec kuberelay serve --config=etc/config.yaml`).await(`--authority-sha256=(\w+)`)
	awaitReadiness(person.t, host, "prod", http.StatusOK)
	person.logIn("KUBECONFIG=login kuberelay login https://"+host+":8443 --authority-sha256="+hash+issuer, "ann").finish()
	person.run(`cp etc/kubeconfig init
print() { kuberelay kubeconfig --config=etc/config.yaml "$@"; }
print --listener=curl >uid
print --listener=kubectl --issuer=team >oidc
print --client=daemon >certificate
for part in certificate key; do sed -n "s/.*client-$part-data: //p" certificate | base64 -d >$part.pem; done
print --listener=kubectl --client-certificate=$PWD/certificate.pem --client-key=$PWD/key.pem >certificate-files`)
	return []string{"init", "login", "uid", "oidc", "certificate", "certificate-files"}
}

// kubeconfigOfAutostart returns a file that autostart has changed. A script stands in for systemctl, and
// the test passes the socket; test/lab/systemd/user has the real one.
func kubeconfigOfAutostart(s *shell) string {
	address, err := launch.FreeAddress("127.0.0.1:0")
	check(s.t, err)
	_, port, _ := net.SplitHostPort(address)
	s.write("autostart", read(s.t, cluster.Kubeconfig()))
	s.write("fake/systemctl", "#!/bin/sh\necho \"$HOME/.config/systemd/user/$5\"\n")
	s.run("chmod +x fake/systemctl; PATH=$PWD/fake:$PATH kuberelay autostart --kubeconfig=autostart --port="+port, "It is the current context")
	socket, err := net.Listen("tcp", address)
	check(s.t, err)
	defer socket.Close()
	inherited, err := socket.(*net.TCPListener).File()
	check(s.t, err)
	defer inherited.Close()
	s.start("LISTEN_PID=$$ LISTEN_FDS=1 exec "+proxyCommand()+" --socket-activation", inherited).await("Starting to serve")
	return "autostart"
}
