package recording

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"
)

// Container is what a container runs. The JSON names are those of Kubernetes.
type Container struct {
	Name    string   `json:"name"`
	Image   string   `json:"image,omitempty"`
	Command []string `json:"command,omitempty"`
	Args    []string `json:"args,omitempty"`
}

// Pod is the part of a pod, or of a patch to one, that says what runs in it.
type Pod struct {
	Metadata struct {
		Name string `json:"name"`
	} `json:"metadata"`
	Spec struct {
		InitContainers      []Container `json:"initContainers"`
		Containers          []Container `json:"containers"`
		EphemeralContainers []Container `json:"ephemeralContainers"`
	} `json:"spec"`
}

var errUnknownBody = errors.New("the body's form is not known")

// ReadPod reads the body of a request that creates a pod or adds ephemeral containers to one: a pod
// in JSON, YAML or protobuf, or any kind of patch. As in the API server, names are case-sensitive.
func ReadPod(contentType string, body []byte) (pod Pod, err error) {
	kind, _, _ := strings.Cut(strings.ToLower(contentType), ";")
	kind = strings.TrimSpace(kind)
	switch {
	case kind == runtime.ContentTypeProtobuf:
		err = pod.readProtobuf(body)
	case kind == "application/json-patch+json":
		err = pod.readJSONPatch(body)
	case strings.HasSuffix(kind, "yaml"):
		if body, err = yaml.YAMLToJSON(body); err == nil {
			err = json.Unmarshal(body, &pod)
		}
	default:
		err = json.Unmarshal(body, &pod)
	}
	return pod, err
}

var ephemeralPath = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^/spec/ephemeralContainers(/(-|\d+))?$`)
})

// readJSONPatch understands only operations that add whole containers. Any other operation could
// change what the containers run.
func (p *Pod) readJSONPatch(body []byte) error {
	var operations []struct {
		Op    string               `json:"op"`
		Path  string               `json:"path"`
		Value runtime.RawExtension `json:"value"`
	}
	if err := json.Unmarshal(body, &operations); err != nil {
		return err
	}
	for _, o := range operations {
		path := ephemeralPath().FindStringSubmatch(o.Path)
		list := o.Value.Raw
		switch {
		case o.Op == "test":
			continue
		case path == nil, o.Op != "add" && o.Op != "replace":
			return errUnknownBody
		case path[1] != "":
			list = slices.Concat([]byte("["), list, []byte("]"))
		}
		var added []Container
		if err := json.Unmarshal(list, &added); err != nil {
			return err
		}
		p.Spec.EphemeralContainers = append(p.Spec.EphemeralContainers, added...)
	}
	return nil
}

// readProtobuf reads the fields by their numbers, because k8s.io/api is not linked.
//
// Source: k8s.io/api, core/v1/generated.proto.
func (p *Pod) readProtobuf(body []byte) error {
	envelope, found := bytes.CutPrefix(body, []byte("k8s\x00"))
	var object runtime.Unknown
	if !found || object.Unmarshal(envelope) != nil {
		return errUnknownBody
	}
	var m protobufReader
	pod := m.fields(object.Raw)
	p.Metadata.Name = lastOf(m.fields(pod[1]...)[1])
	spec := m.fields(pod[2]...)
	for _, c := range spec[20] {
		p.Spec.InitContainers = append(p.Spec.InitContainers, m.container(c))
	}
	for _, c := range spec[2] {
		p.Spec.Containers = append(p.Spec.Containers, m.container(c))
	}
	for _, c := range spec[34] {
		p.Spec.EphemeralContainers = append(p.Spec.EphemeralContainers, m.container(m.fields(c)[1]...))
	}
	return m.err
}

// protobufReader remembers the first error.
type protobufReader struct{ err error }

// fields returns the strings and messages in a message, by field number. A message that occurs in
// several parts is merged.
func (r *protobufReader) fields(parts ...[]byte) map[protowire.Number][][]byte {
	all := make(map[protowire.Number][][]byte)
	for _, data := range parts {
		for len(data) > 0 && r.err == nil {
			number, kind, size := protowire.ConsumeField(data)
			if r.err = protowire.ParseError(size); r.err != nil {
				break
			}
			if _, _, tag := protowire.ConsumeTag(data); kind == protowire.BytesType {
				value, _ := protowire.ConsumeBytes(data[tag:])
				all[number] = append(all[number], value)
			}
			data = data[size:]
		}
	}
	return all
}

func (r *protobufReader) container(parts ...[]byte) Container {
	f := r.fields(parts...)
	c := Container{Name: lastOf(f[1]), Image: lastOf(f[2])}
	for _, word := range f[3] {
		c.Command = append(c.Command, string(word))
	}
	for _, word := range f[4] {
		c.Args = append(c.Args, string(word))
	}
	return c
}

func lastOf(values [][]byte) string {
	if len(values) == 0 {
		return ""
	}
	return string(values[len(values)-1])
}

const (
	// maxStarted bounds the containers that a recorder remembers.
	maxStarted = 1024
	// startedTTL is how long a recorder remembers a container. Later, another pod may have the same
	// name.
	startedTTL = time.Hour
)

// started holds the containers that clients have recently started. Each is stored as the Session that an
// attach to it would have.
type started struct {
	mu       sync.Mutex
	sessions []Session // oldest first
}

// Started remembers containers that the cluster has accepted, so that an attach to one of them is
// listed with its image and command.
func (r *Recorder) Started(cluster, namespace, pod string, containers []Container) {
	r.started.mu.Lock()
	defer r.started.mu.Unlock()
	all := r.started.sessions
	for _, c := range containers[:min(len(containers), maxStarted)] {
		s := Session{
			Cluster: cluster, Namespace: namespace, Pod: pod, Container: c.Name, Image: c.Image,
			Command: slices.Concat(c.Command, c.Args), Started: time.Now(),
		}.shortened()
		all = append(all, s)
	}
	r.started.sessions = slices.Delete(all, 0, max(len(all)-maxStarted, 0))
}

// describe adds the image and the command to the session of an attach, if they are known.
func (s *started) describe(attach *Session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range slices.Backward(s.sessions) {
		samePod := c.Cluster == attach.Cluster && c.Namespace == attach.Namespace && c.Pod == attach.Pod
		if samePod && c.Container == attach.Container && time.Since(c.Started) < startedTTL {
			attach.Image = c.Image
			attach.Command = c.Command
			return
		}
	}
}
