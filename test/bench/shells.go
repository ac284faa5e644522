package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"filippo.io/age"
	"k8s.io/client-go/rest"
)

// The candidates of the part "shells": one shared listener, with another grant and other clients.
const (
	webSocket          = "websocket"
	webSocketRecorded  = "websocket-recorded"
	webSocketEncrypted = "websocket-encrypted"
	overSPDY           = "spdy"
	overSPDYRecorded   = "spdy-recorded"
)

const (
	keystrokeCPU = "CPU µs/keystroke"
	outputCPU    = "CPU µs/MiB of output"
	shellMemory  = "KiB/shell"
	burstMemory  = "KiB/shell after output"
)

const (
	shellsAtOnce = 500
	// keyInterval is the pace of a fast typist.
	keyInterval = 100 * time.Millisecond
	// opensAtOnce keeps the garbage of handshakes from counting as the shells' memory.
	opensAtOnce = 20
)

func shellsPart() part {
	figures := []string{keystrokeCPU, outputCPU, shellMemory, burstMemory}
	p := part{
		name: "shells", title: fmt.Sprintf("%d shells at once, recorded or not", shellsAtOnce),
		proxies: []string{webSocket, webSocketRecorded, webSocketEncrypted, overSPDY, overSPDYRecorded},
		fresh:   true, variants: true, leastRounds: 3, measure: measureShells, figures: figures, published: figures,
	}
	const cpuGoal = 1.5
	for _, c := range [][2]string{{webSocketRecorded, webSocket}, {webSocketEncrypted, webSocket}, {overSPDYRecorded, overSPDY}} {
		p.limits = append(p.limits,
			limit{keystrokeCPU, c[0], over, c[1], cpuGoal, recorded},
			limit{outputCPU, c[0], over, c[1], cpuGoal, recorded},
			limit{shellMemory, c[0], over, c[1], unlimited, recorded},
			limit{burstMemory, c[0], over, c[1], unlimited, recorded})
	}
	return p
}

// shellSetup is what a candidate of the part "shells" is besides a proxy.
type shellSetup struct {
	spdy, recorded bool
	directory      string
	identity       *age.X25519Identity // nil: recordings are not encrypted
}

const shellsConfig = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: bench, kubeconfig: {path: %[1]q}}
credentials:
- {name: broker, kubeconfig: {path: %[1]q}}
policies:
- {name: exec, rules: [{verbs: [create], apiGroups: [""], resources: [pods/exec]}]}
clients:
- name: bench
  match: [{uid: %[2]d}]
  grants: [{cluster: bench, credential: broker, impersonate: {user: bench}, policy: exec, record: %[3]t}]
  limits: {requestsPerSecond: 0, burst: 0, maxInFlight: 0, maxUpgrades: 0}
listeners:
- {name: local, address: "127.0.0.1:0", mode: shared, cluster: bench, identify: [uid], tls: {certFile: %[4]q, keyFile: %[4]q}}
audit: {file: %[5]q}
recording: {directory: %[6]q%[7]s}
log: {format: json}
`

func (e environment) startForShells(ctx context.Context, name string) (*proxy, error) {
	dir, err := os.MkdirTemp(e.dir, "shells-")
	if err != nil {
		return nil, err
	}
	setup := &shellSetup{
		spdy:      name == overSPDY || name == overSPDYRecorded,
		recorded:  name != webSocket && name != overSPDY,
		directory: filepath.Join(dir, "sessions"),
	}
	recipients := ""
	if name == webSocketEncrypted {
		if setup.identity, err = age.GenerateX25519Identity(); err != nil {
			return nil, err
		}
		recipients = ", recipients: [" + setup.identity.Recipient().String() + "]"
	}
	file := filepath.Join(dir, "config.yaml")
	text := fmt.Sprintf(shellsConfig, e.kubeconfig, os.Getuid(), setup.recorded, e.origin.certFile, filepath.Join(dir, "audit.jsonl"), setup.directory, recipients)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return nil, err
	}
	p, err := startProxy(ctx, announceServe, "", e.serveCommand(ctx, file))
	if err == nil {
		p.shells = setup
	}
	return p, err
}

// measureShells opens the shells, types a command into each, and has each print bulk text. It
// returns the CPU time of the typing and of the bulk, and the resident memory that a shell has
// added after each, garbage included.
func measureShells(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel() // ends the shells that an error has left open
	empty, err := currentRSS(p.pid)
	if err != nil {
		return nil, err
	}
	config := &rest.Config{Host: "https://" + p.addr, CAData: env.origin.ca}
	shells, opening := make([]*shell, shellsAtOnce), make(chan struct{}, opensAtOnce)
	if err := inEach(shells, func(i int, _ *shell) (err error) {
		opening <- struct{}{}
		defer func() { <-opening }()
		if shells[i], err = openShell(ctx, config, p.shells.spdy); err != nil {
			return err
		}
		return shells[i].press(firstKey[0])
	}); err != nil {
		return nil, err
	}
	// phase returns the µs and KiB for each shell.
	phase := func(do func(int, *shell) error) (cpu, memory float64, _ error) {
		began, beganErr := cpuTime(p.pid)
		err := inEach(shells, do)
		ended, endedErr := cpuTime(p.pid)
		resident, residentErr := currentRSS(p.pid)
		return float64((ended - began).Microseconds()) / shellsAtOnce, float64(resident-empty) / 1024 / shellsAtOnce, errors.Join(err, beganErr, endedErr, residentErr)
	}
	start := time.Now()
	typing, afterTyping, err := phase(func(i int, s *shell) error {
		for n, key := range []byte(typedLine) {
			pause(ctx, time.Until(start.Add(time.Duration(n*shellsAtOnce+i)*keyInterval/shellsAtOnce)))
			if err := s.press(key); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	bulk, afterBulk, err := phase(func(_ int, s *shell) error { return s.press(keyBulk) })
	if err != nil {
		return nil, err
	}
	if err := inEach(shells, func(_ int, s *shell) error { return s.exit() }); err != nil {
		return nil, err
	}
	return []float64{typing / float64(len(typedLine)), bulk / mebibytes(bulkSize), afterTyping, afterBulk},
		errors.Join(p.shells.checkRecordings(ctx), p.checkLog())
}
