package recording

import (
	"slices"
	"testing"
)

func TestTheNoticeComesBeforeTheFirstOutput(t *testing.T) {
	notice := func(r *Request) { r.Notice = "Recorded." }
	for _, w := range wires() {
		t.Run(w.name(), func(t *testing.T) {
			r := newRig(t, Config{})
			c := r.connect(w, notice)
			client, server := w.open()
			must(t, c.fromClient(client))
			output := slices.Concat(w.frame(stdout, "é$ "), w.frame(stdout, "ls"))
			must(t, c.fromServer(slices.Concat(server, output)))
			equal(t, c.received.Bytes(), slices.Concat(server, w.frame(stdout, "Recorded.\r\n"), output))
			c.wantEvents("o Recorded.\r\né$ ls")

			c = r.open(w, notice, withoutTerminal)
			c.send(stdout, "data")
			equal(t, c.received.Bytes(), w.frame(stdout, "data"))

			c = r.open(w, notice)
			c.send(status, "no such file")
			equal(t, c.received.Bytes(), w.frame(status, "no such file"))
		})
	}
}
