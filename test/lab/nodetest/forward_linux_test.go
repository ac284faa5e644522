package nodetest

import (
	wire "encoding/binary"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// serverArgument makes the test's program the server in a pod.
const serverArgument = "serve-in-pod"

// servePodPorts writes a byte to /share/accepted for each connection. On a connection, it reads
// numbers, and sends that many bytes for each.
func servePodPorts() {
	listener, err := net.Listen("tcp", "127.0.0.1:80")
	if err != nil {
		log.Fatal(err)
	}
	accepted, err := os.OpenFile("/share/accepted", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		log.Fatal(err)
	}
	zeros := make([]byte, downloadSize)
	for {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		accepted.WriteString(".")
		go func() {
			defer conn.Close()
			for n := uint32(0); wire.Read(conn, wire.BigEndian, &n) == nil; {
				conn.Write(zeros[:n])
			}
		}()
	}
}

const downloadSize = 20_000_000

// connectMany opens connections, twenty at a time. Every fiftieth stays open until the test ends,
// and a few download more than the buffers hold, but begin to read only after three seconds.
func connectMany(t *testing.T, address string, count, downloads int) (answered int64) {
	var all sync.WaitGroup
	var good atomic.Int64
	slots := make(chan struct{}, 20)
	for i := range count {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			conn, err := net.Dial("tcp", address)
			if err != nil {
				return
			}
			if t.Cleanup(func() { conn.Close() }); i%50 != 0 {
				defer conn.Close()
			}
			conn.SetDeadline(time.Now().Add(waitLimit))
			size, wait := uint32(100), time.Duration(0)
			if i%(count/downloads) == 1 {
				size, wait = downloadSize, 3*time.Second
			}
			wire.Write(conn, wire.BigEndian, size)
			time.Sleep(wait)
			if _, err := io.CopyN(io.Discard, conn, int64(size)); err == nil {
				good.Add(1)
			}
		})
	}
	all.Wait()
	return good.Load()
}

func TestOneConnectionOfAClientIsOneAtThePod(t *testing.T) {
	t.Parallel()
	program, err := os.ReadFile("/proc/self/exe")
	check(t, err)
	check(t, os.WriteFile(shared("server"), program, 0o700))
	check(t, cluster.Node.Run(step(t), lab.Pod{Name: "web", Script: "exec /share/server " + serverArgument}))
	eventually(t, "the pod listens", func() bool { _, err := os.Stat(shared("accepted")); return err == nil })
	host := serve(t, "127.0.0.1:8442", "")
	count, downloads := sized(200, 1000), sized(2, 20)
	for _, program := range [][]string{
		slices.Concat([]string{*binary, "forward"}, host.flags),
		slices.Concat([]string{cluster.Paths.Kubectl, "port-forward"}, direct().flags),
	} {
		line, err := start(t, append(program, "--address=127.0.0.1", "web", ":80")...).Address(step(t), "Forwarding from ")
		check(t, err)
		before, began := sizeOf(shared("accepted")), time.Now()
		answered := connectMany(t, strings.Fields(line)[0], count, downloads)
		accepted := sizeOf(shared("accepted")) - before
		result := fmt.Sprintf("%s: of %d connections, %d were answered in %v, and the pod accepted %d", program[1], count, answered, time.Since(began).Round(time.Second), accepted)
		if t.Log(result); program[1] == "forward" {
			run(t, 0, host.kubectl(t, "exec", "web", "--", "true"))
			if answered != int64(count) || accepted != int64(count) {
				t.Errorf("%d connections were answered and the pod accepted %d, want %d of each", answered, accepted, count)
			}
		}
	}
}
