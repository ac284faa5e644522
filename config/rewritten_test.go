package config

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

func TestASocketModeThatAToolHasWrittenInDecimal(t *testing.T) {
	for text, c := range map[string]struct {
		mode   SocketMode
		advice string // what to write in quotes
	}{
		"432": {0o660, "0660"}, `"432"`: {0o660, "0660"}, "416": {0o640, "0640"}, "436": {0o664, "0664"},
		"504": {0o504, "0770"}, "420": {0o420, "0644"}, "400": {0o400, "0620"}, "500": {0o500, "0764"},
		"384": {0, "0600"}, "448": {0, "0700"}, "438": {0, "0666"},
		"0432": {0o432, ""}, "660": {0o660, ""}, "0660": {0o660, ""}, `"0660"`: {0o660, ""}, "66": {0o066, ""},
	} {
		var mode SocketMode
		cfg, err := Parse([]byte(`{apiVersion: kuberelay/v1alpha1, kind: Configuration, clusters: [{name: prod, kubeconfig: {path: /k}}],
listeners: [{name: me, mode: single, cluster: prod, address: "unix:///s", socketMode: `+text+`}]}`), "config.yaml")
		said := fmt.Sprint(err)
		if err == nil {
			mode, said = cfg.Listeners[0].SocketMode, fmt.Sprint(cfg.Warnings(time.Now()))
		}
		if mode != c.mode || strings.Contains(said, `write "`+c.advice) != (c.advice != "") {
			t.Errorf("%s: mode %s, want %s, and %s", text, mode, c.mode, said)
		}
	}
}

func TestAUTF16FileHasItsPlaceholdersReplaced(t *testing.T) {
	text := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(withHostFile, "\n", "\r\n"))) {
		text = binary.LittleEndian.AppendUint16(text, unit)
	}
	want, _ := ParseShared([]byte(withHostFile), "config.yaml")
	if got, err := ParseShared(text, "config.yaml"); err != nil || got.Hash() != want.Hash() {
		t.Error(err)
	}
}
