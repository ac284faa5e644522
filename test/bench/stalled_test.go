//go:build slow

package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestStalledClientsAreMeasuredWithTheShippedSettings(t *testing.T) {
	unit := []string{fmt.Sprintf("MemoryMax=%dG\n", unitMemoryMax>>10), "Environment=" + unitMemoryLimit + "\n"}
	for file, settings := range map[string][]string{
		"systemd/kuberelay.service":          unit,
		"systemd/kuberelay@.service":         unit,
		"deploy/kubernetes/statefulset.yaml": {fmt.Sprintf("limits: {memory: %dGi}", unitMemoryMax>>10), strings.Replace(unitMemoryLimit, "=", ", value: ", 1)},
	} {
		text, err := os.ReadFile("../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range settings {
			if !strings.Contains(string(text), want) {
				t.Errorf("%s lacks %q", file, want)
			}
		}
	}
}
