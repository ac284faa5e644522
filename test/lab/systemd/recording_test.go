package systemd

import (
	"testing"
	"time"
)

func shellsAreRecorded(t *testing.T, h *host) {
	must(t, cluster.CreatePod(t.Context(), "recorded"))
	h.run(`sed -i 's/policy: everything}/policy: everything, record: true}/' /etc/kuberelay/config.yaml &&
		echo 'recording: {directory: /var/log/kuberelay/sessions}' >> /etc/kuberelay/config.yaml && systemctl reload kuberelay`)
	h.recordShell("/run/kuberelay/api.sock", "/var/log/kuberelay/sessions")
}

// recordShell runs a command in a pod as alice, and waits for its recording.
func (h *host) recordShell(socket, directory string) {
	h.t.Helper()
	// What curl makes of the WebSocket's frames does not matter.
	said, _ := h.try(`runuser -u alice -- curl -sS -i --max-time 20 --unix-socket ` + socket + ` -H 'Connection: Upgrade' -H 'Upgrade: websocket' \
		-H 'Sec-WebSocket-Version: 13' -H 'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==' -H 'Sec-WebSocket-Protocol: v5.channel.k8s.io' \
		'http://localhost/api/v1/namespaces/default/pods/recorded/exec?command=echo&command=hello&stdout=true'`)
	h.await("the recording", time.Minute, func() string {
		out, err := h.try(`cd ` + directory + ` && grep '"o", *"hello' *.cast && grep -q "$(sha256sum *.cast | cut -c-64)" index/*.jsonl`)
		if err != nil {
			return said + "\n" + out + " " + err.Error()
		}
		return ""
	})
	if got := h.run("stat --format='%U %a' " + directory + "/*.cast"); got != "kuberelay 600" {
		h.t.Errorf("owner and mode of the recording: %s, want kuberelay 600", got)
	}
}

// recordings returns the names and hashes of the files in both instances' directories of recordings.
func (h *host) recordings() string {
	return h.run("find /var/log/kuberelay/sessions /var/log/kuberelay/two/sessions -type f -exec sha256sum {} + | sort")
}
