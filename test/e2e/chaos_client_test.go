package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// role is a client's behavior during the chaos test.
type role struct {
	name   string
	groups []string
	step   func(*chaosClient, context.Context)
}

var (
	// writers increment counters in their own objects, and create other
	// objects.
	writers = role{"writer", []string{"ops"}, (*chaosClient).write}
	// intruders have read access only, and send large bodies that are refused
	// before they have been read.
	intruders = role{"intruder", []string{"dev"}, (*chaosClient).intrude}
	// crowd shares a single API Priority and Fairness seat on each API server.
	crowd = role{"crowd", []string{"ops", crowdGroup}, (*chaosClient).jostle}
)

// chaosClient is one client with its own identity. It sends one request at a
// time and checks each response.
type chaosClient struct {
	chaos   *chaos
	name    string
	role    role
	address func() string // of the listener
	wire    wire
	sign    func(http.Header) // sets the caller's identity

	counter counter
	made    int // number of counters so far
	creates int
}

// counter is a ConfigMap that only one client writes, always with the last
// resourceVersion it knows, so that a write that is applied twice is noticed.
type counter struct {
	name    string
	version string // resourceVersion; empty: not created yet
	count   int
}

// configMapObject contains the fields of a ConfigMap that the clients check.
type configMapObject struct {
	APIVersion string            `json:"apiVersion,omitempty"`
	Kind       string            `json:"kind,omitempty"`
	Metadata   objectMeta        `json:"metadata"`
	Data       map[string]string `json:"data,omitempty"`
}

type objectMeta struct {
	Name            string            `json:"name,omitempty"`
	GenerateName    string            `json:"generateName,omitempty"`
	ResourceVersion string            `json:"resourceVersion,omitempty"`
	Labels          map[string]string `json:"labels,omitempty"`
}

// run sends requests until ctx ends.
func (c *chaosClient) run(ctx context.Context) {
	defer c.wire.close()
	for ctx.Err() == nil {
		c.role.step(c, ctx)
		pause(ctx, rand.N(c.chaos.thinkTime))
	}
}

// fate is what a client knows about the outcome of its request.
type fate string

const (
	answered    fate = "answered"
	unprocessed fate = "unprocessed" // 429, and 503 with Retry-After
	unknown     fate = "unknown"     // 502, 504: it may have been processed
	over        fate = "over"        // the run ended in the meantime
)

// send sends a request and returns its fate.
func (c *chaosClient) send(ctx context.Context, method, path string, body []byte) (fate, reply) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.address()+path, nil)
	if err != nil {
		c.chaos.found("%s: %v", c.name, err)
		return over, reply{}
	}
	c.sign(req.Header)
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
		slow := []time.Duration{0, 2 * time.Second}[rand.N(2)]
		req.Body = &pieces{ctx: ctx, rest: body, slowUntil: time.Now().Add(slow)}
		if req.ContentLength = int64(len(body)); rand.N(2) == 0 {
			req.ContentLength = -1 // chunked
		}
	}
	begin := time.Now()
	r, err := c.wire.exchange(ctx, req)
	if ctx.Err() != nil {
		return over, r
	}
	what := fmt.Sprintf("%s: %s %s with %d bytes (length %d, writes first: %t), after %v",
		c.name, method, path, len(body), req.ContentLength, c.wire.writesFirst, time.Since(begin).Round(time.Millisecond))
	if err != nil {
		c.chaos.found("%s: %v", what, err)
		return unknown, r
	}
	f := c.fate(what, r)
	c.chaos.tally.add(c.role.name, r.code, f)
	return f, r
}

func (c *chaosClient) fate(what string, r reply) fate {
	retry := r.header.Get("Retry-After") != ""
	switch {
	case r.cut != nil: // like the API server's own response
		return unknown
	case r.code < 500 && r.code != http.StatusTooManyRequests:
		return answered
	case !strings.Contains(string(r.body), `"kind":"Status"`) && r.code != http.StatusTooManyRequests:
		c.chaos.found("%s: HTTP %d without a Status: %.300s", what, r.code, r.body)
	case r.code == http.StatusTooManyRequests, r.code == http.StatusServiceUnavailable && retry:
		return unprocessed
	}
	return unknown
}

// wrong reports a response that does not belong to the request.
func (c *chaosClient) wrong(what string, r reply) {
	c.chaos.found("%s: %s: HTTP %d %.400s", c.name, what, r.code, r.body)
}

const configMaps = "/configmaps"

func (c *chaosClient) write(ctx context.Context) {
	switch n := rand.N(100); {
	case c.counter.version == "":
		c.begin(ctx)
	case n < 45:
		c.look(ctx)
	case n < 75:
		c.count(ctx)
	case n < 90:
		c.create(ctx)
	default:
		c.askWho(ctx)
	}
}

// begin creates the next counter.
func (c *chaosClient) begin(ctx context.Context) {
	c.made++
	c.counter = counter{name: fmt.Sprintf("%s-%d", c.name, c.made)}
	f, r := c.send(ctx, http.MethodPost, c.chaos.path+configMaps, c.object(c.counter, 0))
	c.settle(f, r, http.StatusCreated, 0)
}

// count increments the counter.
func (c *chaosClient) count(ctx context.Context) {
	size := 0
	switch n := rand.N(100); {
	case n < 3:
		size = rand.N(900 << 10)
	case n < 20:
		size = rand.N(64 << 10)
	}
	next := c.counter.count + 1
	f, r := c.send(ctx, http.MethodPut, c.chaos.path+configMaps+"/"+c.counter.name,
		c.object(counter{c.counter.name, c.counter.version, next}, size))
	c.settle(f, r, http.StatusOK, next)
}

// settle evaluates the response to a write of the counter. A write with an
// unknown fate may still be applied later, so that counter is not used again.
func (c *chaosClient) settle(f fate, r reply, want, count int) {
	switch f {
	case answered:
		o, err := parseConfigMap(r)
		if r.code != want || err != nil || o.Metadata.Name != c.counter.name || o.Data["count"] != strconv.Itoa(count) {
			c.wrong(fmt.Sprintf("write %d of its own %s at version %q: want HTTP %d and that object (a conflict means that it was written twice)",
				count, c.counter.name, c.counter.version, want), r)
			c.counter = counter{}
			return
		}
		c.counter.version, c.counter.count = o.Metadata.ResourceVersion, count
		c.chaos.ledger.counted(c.counter.name, count, count)
	case unknown, over:
		least := count - 1 // -1: it may not exist
		c.chaos.ledger.counted(c.counter.name, least, count)
		c.counter = counter{}
	case unprocessed:
		if c.counter.version == "" {
			c.chaos.ledger.counted(c.counter.name, -1, -1)
			c.counter = counter{}
		}
	}
}

// look reads the counter, which must have the value that was written last.
func (c *chaosClient) look(ctx context.Context) {
	f, r := c.send(ctx, http.MethodGet, c.chaos.path+configMaps+"/"+c.counter.name, nil)
	if f != answered {
		return
	}
	o, err := parseConfigMap(r)
	if err != nil || r.code != http.StatusOK || o.Metadata.Name != c.counter.name || o.Data["count"] != strconv.Itoa(c.counter.count) {
		c.wrong(fmt.Sprintf("read of its own %s: want it with count %d", c.counter.name, c.counter.count), r)
	}
}

// create creates an object with generateName, so that a repeated request would
// create a second object.
func (c *chaosClient) create(ctx context.Context) {
	c.creates++
	id := fmt.Sprintf("%s.%d", c.name, c.creates)
	body := encode(configMapObject{
		APIVersion: "v1", Kind: "ConfigMap",
		Metadata: objectMeta{GenerateName: "once-", Labels: map[string]string{"once": id}},
		Data:     map[string]string{"pad": pad(rand.N(2) * rand.N(40<<10))},
	})
	f, r := c.send(ctx, http.MethodPost, c.chaos.path+configMaps, body)
	if f == answered {
		if o, err := parseConfigMap(r); err != nil || r.code != http.StatusCreated || o.Metadata.Labels["once"] != id {
			c.wrong("create "+id, r)
		}
	}
	c.chaos.ledger.created(id, f)
}

// askWho asks the API server for the caller's identity.
func (c *chaosClient) askWho(ctx context.Context) {
	f, r := c.send(ctx, http.MethodPost, "/apis/authentication.k8s.io/v1/selfsubjectreviews",
		[]byte(`{"apiVersion":"authentication.k8s.io/v1","kind":"SelfSubjectReview"}`))
	if f == answered && (r.code != http.StatusCreated || !strings.Contains(string(r.body), fmt.Sprintf("%q", c.name))) {
		c.wrong("who am I: want "+c.name, r)
	}
}

// intrude sends a request that the client is not allowed to make: the API
// server refuses it as soon as it has read the request's header.
func (c *chaosClient) intrude(ctx context.Context) {
	if rand.N(4) == 0 {
		c.askWho(ctx)
		return
	}
	f, r := c.send(ctx, http.MethodPost, "/api/v1/namespaces/kube-system/secrets", []byte(pad(20_000+rand.N(980_000))))
	if f == answered && (r.code != http.StatusForbidden || !strings.Contains(string(r.body), `User \"`+c.name+`\" cannot create resource`)) {
		c.wrong("create a secret: want its own 403", r)
	}
}

// jostle sends a request that occupies a seat for a while and changes nothing.
func (c *chaosClient) jostle(ctx context.Context) {
	if rand.N(3) == 0 {
		c.create(ctx)
		return
	}
	size := rand.N(900 << 10)
	name := fmt.Sprintf("dry-%s-%d", c.name, size)
	f, r := c.send(ctx, http.MethodPost, c.chaos.path+configMaps+"?dryRun=All", c.object(counter{name: name}, size))
	if f != answered {
		return
	}
	if o, err := parseConfigMap(r); err != nil || r.code != http.StatusCreated || o.Metadata.Name != name || len(o.Data["pad"]) != size {
		c.wrong("dry run of "+name, r)
	}
}

func (c *chaosClient) object(n counter, size int) []byte {
	return encode(configMapObject{
		APIVersion: "v1", Kind: "ConfigMap",
		Metadata: objectMeta{Name: n.name, ResourceVersion: n.version},
		Data:     map[string]string{"count": strconv.Itoa(n.count), "pad": pad(size)},
	})
}

func pad(size int) string { return strings.Repeat("a", size) }

func encode(o configMapObject) []byte {
	b, err := json.Marshal(o)
	if err != nil {
		panic(err) // strings always have a form in JSON
	}
	return b
}

func parseConfigMap(r reply) (o configMapObject, err error) {
	if err = json.Unmarshal(r.body, &o); err == nil && o.Kind != "ConfigMap" {
		err = errors.New("not a ConfigMap")
	}
	return o, err
}
