package main

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/admin"
)

func TestTheManualIsInSync(t *testing.T) {
	for _, part := range generatedParts {
		page, err := os.ReadFile(filepath.Join(root, part.page))
		if err != nil {
			t.Fatal(err)
		}
		want, err := part.update(page, root)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(string(want), string(page)); diff != "" {
			t.Errorf("%s is not what the source says: run go generate ./config (-source +page):\n%s", part.page, diff)
		}
	}
}

// The generator infers names, types and labels from the source. Prometheus' registry knows them.
func TestMetricsAreListedAsTheyAreServed(t *testing.T) {
	metrics := admin.NewMetrics(admin.Build{})
	metrics.SetUpstreams("prod", []string{"10.0.0.1:6443"})
	metrics.Gauges(func() admin.GaugeState {
		return admin.GaugeState{Clusters: []admin.ClusterStatus{{Name: "prod", Upstreams: []admin.UpstreamStatus{{ID: "10.0.0.1:6443"}}}}}
	})
	families, err := metrics.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	list := written(t, listMetrics)
	for _, family := range families {
		if !strings.HasPrefix(family.GetName(), "kuberelay_") {
			continue
		}
		item := regexp.MustCompile("`" + family.GetName() + `(?:\{(.*)\})?` + "` .([a-z]+).: ").FindStringSubmatch(list)
		if item == nil || !strings.EqualFold(item[2], family.GetType().String()) ||
			len(strings.Fields(strings.ReplaceAll(item[1], ",", " "))) != len(family.GetMetric()[0].GetLabel()) {
			t.Errorf("the %s %s with the labels %v is listed as %q", family.GetType(), family.GetName(), family.GetMetric()[0].GetLabel(), item)
		}
	}
}

func TestListsSayWhatTheSourceSays(t *testing.T) {
	text := written(t, listMetrics) + written(t, listAnnotations) + written(t, listStatusFields)
	for name, line := range map[string]string{
		"labels in a variable":    "- `kuberelay_file_failing{what,path}` (gauge): ",
		"a label in a closure":    "- `kuberelay_passthrough_bytes_total{listener,direction}` (counter): ",
		"a subsystem":             "- `kuberelay_gossip_propagation_seconds` (histogram): ",
		"an exported annotation":  "- `kuberelay/recording-sha256`: ",
		"a field of a field":      "\n    - `weight`: ",
		"fields without comments": "\n- `version`, `startedAt`, `uptimeSeconds`\n",
		"a comment above a field": "\n  - `apiVersion`: the version of the upstreams",
	} {
		if !strings.Contains(text, line) {
			t.Errorf("%s: there is no %q", name, line)
		}
	}
}

func TestAnAnnotationNeedsADescription(t *testing.T) {
	for name, code := range map[string]string{
		"a constant without a comment": `const annotationColor = "kuberelay/color"`,
		"a literal":                    `var a = audit.Annotation{Key: "kuberelay/color"}`,
	} {
		source := t.TempDir()
		writeFile(t, filepath.Join(source, "a.go"), "package a\n"+code)
		if err := listAnnotations(io.Discard, source); err == nil || !strings.Contains(err.Error(), "kuberelay/color") {
			t.Errorf("%s: got the error %v, want one that names the key", name, err)
		}
	}
}

func TestUpdateKeepsWhatIsWrittenByHand(t *testing.T) {
	source, all := t.TempDir(), generatedParts
	t.Cleanup(func() { generatedParts = all })
	generatedParts = []generatedPart{{"audit.md", "\n## Annotations\n", listAnnotations}}
	page := filepath.Join(source, "audit.md")
	writeFile(t, filepath.Join(source, "a.go"), "package a\nconst annotationColor = \"kuberelay/color\" // red or green")

	writeFile(t, page, "# Audit\n")
	if err := updateManual(source); err == nil || !strings.Contains(err.Error(), "## Annotations") {
		t.Errorf("got the error %v, want one that names the missing heading", err)
	}

	writeFile(t, page, "# Audit\n\n## Annotations\n\n- `kuberelay/gone`: stale\n")
	if err := updateManual(source); err != nil {
		t.Fatal(err)
	}
	const want = "# Audit\n\n## Annotations\n\nThis list is generated from the source.\n\n- `kuberelay/color`: red or green\n"
	if got, err := os.ReadFile(page); err != nil || string(got) != want {
		t.Errorf("got %q and the error %v, want %q", got, err, want)
	}
}

func written(t *testing.T, write func(io.Writer, string) error) string {
	t.Helper()
	var b strings.Builder
	if err := write(&b, root); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
