//go:build slow

package sim

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// answerIn is the longest time that a response may take: the header timeout at a frozen API server, plus
	// the retries.
	answerIn = 40 * time.Second
	// patience is the clients' timeout. It is well above answerIn, so that a late response is noticed.
	waitLimit = 3 * time.Minute
	// cutIn is how soon a client that has lost its access must see its stream end.
	cutIn = 1500 * time.Millisecond
)

// roles are the clients' behaviours, by name. Each runs until the given time.
var roles = map[string]func(c *customer, ctx context.Context, till time.Time){
	"trade":       func(c *customer, _ context.Context, till time.Time) { c.trade(till) },
	"upload":      func(c *customer, _ context.Context, till time.Time) { c.upload(till) },
	"leave":       func(c *customer, _ context.Context, till time.Time) { c.leave(till) },
	"hurry":       func(c *customer, _ context.Context, till time.Time) { c.hurry(till) },
	"roll out":    func(c *customer, _ context.Context, till time.Time) { c.rollOut(till) },
	"list":        func(c *customer, _ context.Context, till time.Time) { c.listAll(till) },
	"tenant":      func(c *customer, _ context.Context, till time.Time) { c.tenant(till) },
	"bystander":   func(c *customer, _ context.Context, till time.Time) { c.bystander(till) },
	"burst":       func(c *customer, _ context.Context, _ time.Time) { c.burst() },
	"flood":       func(c *customer, _ context.Context, _ time.Time) { c.flood() },
	"watch":       func(c *customer, ctx context.Context, _ time.Time) { c.follow(ctx, 0) },
	"watch later": func(c *customer, ctx context.Context, _ time.Time) { c.followLater(ctx) },
	"twins":       func(c *customer, ctx context.Context, _ time.Time) { c.followTogether(ctx) },
}

// customer is one client of a relay. It sends its requests one after the other.
type customer struct {
	*world
	name    string
	label   string // differs from the name for one of many connections
	twin    bool   // its watches are identical to those of other connections
	relay   *relay
	random  *rand.Rand
	http    *http.Client
	asked   int      // requests
	history []string // what it did and got
	acked   []string // names of objects that it was told it has created
	unsure  int      // creates without a clear answer
	done    int      // requests with a good answer
}

func (w *world) newCustomer(n int) *customer {
	return w.newConnection(n, clientName(n))
}

// newConnection makes one of a client's connections.
func (w *world) newConnection(n int, label string) *customer {
	c := &customer{world: w, name: clientName(n), label: label, relay: cmp.Or(w.proxies[clientName(n)], w.relays[n%len(w.relays)])}
	h := fnv.New64a()
	_, _ = io.WriteString(h, label) // never fails
	c.random = rand.New(rand.NewPCG(w.Seed, h.Sum64()))
	dial := w.net.dialFrom(newProcess(label, "127.0.0.1"))
	dialChecked := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return checkedConn{conn, c}, nil
	}
	c.http = &http.Client{Timeout: waitLimit, Transport: &http.Transport{DialContext: dialChecked, DisableCompression: true}}
	return c
}

// checkedConn notices that a relay has taken the rest of a body for the next request. The transport hides
// that: the error arrives on an idle connection, which it just closes.
type checkedConn struct {
	net.Conn
	client *customer
}

func (c checkedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if bytes.Contains(p[:n], []byte("malformed request line")) {
		c.client.finding("a body read as a request", "%s got %.200q", c.client.label, p[:n])
	}
	return n, err
}

// connections makes further connections of the client.
func (c *customer) connections(count int) []*customer {
	n, _ := strconv.Atoi(c.name[1:])
	connections := make([]*customer, count)
	for i := range connections {
		connections[i] = c.newConnection(n, fmt.Sprintf("%s%c", c.name, 'a'+i))
	}
	return connections
}

// merge closes further connections, and counts what they did as the client's.
func (c *customer) merge(connections []*customer) {
	for _, one := range connections {
		one.http.CloseIdleConnections()
		c.done, c.unsure, c.history = c.done+one.done, c.unsure+one.unsure, append(c.history, one.history...)
	}
}

// think pauses for a random time, so that no two clients act in the same instant.
func (c *customer) think(most time.Duration) {
	time.Sleep(time.Duration(c.random.Int64N(int64(most))))
}

func (c *customer) note(format string, args ...any) {
	c.history = append(c.history, fmt.Sprintf("%12d %s ", c.now(), c.label)+fmt.Sprintf(format, args...))
}

// trade creates and reads objects.
func (c *customer) trade(till time.Time) {
	for n := 0; time.Now().Before(till); n++ {
		c.think(400 * time.Millisecond)
		if len(c.acked) == 0 || c.random.IntN(2) == 0 {
			c.create(fmt.Sprintf("%s-%d", c.label, n), 0)
		} else {
			c.read(c.acked[c.random.IntN(len(c.acked))])
		}
	}
}

// upload creates large objects, half of which are refused before they are complete.
func (c *customer) upload(till time.Time) {
	for n := 0; time.Now().Before(till); n++ {
		c.think(time.Second)
		c.create(fmt.Sprintf("%s-%d", c.label, n), 1<<(12+c.random.IntN(8)))
	}
}

// hurry reads on many connections at once.
func (c *customer) hurry(till time.Time) {
	var all sync.WaitGroup
	connections := c.connections(8)
	for _, one := range connections {
		all.Go(func() { one.reread(till) })
	}
	all.Wait()
	c.merge(connections)
}

// reread creates an object, and then reads it repeatedly.
func (c *customer) reread(till time.Time) {
	for n := 0; time.Now().Before(till); n++ {
		c.think(400 * time.Millisecond)
		if len(c.acked) == 0 {
			c.create(fmt.Sprintf("%s-%d", c.label, n), 0)
		} else {
			c.read(c.acked[0])
		}
	}
}

// leave sends requests, and often cancels them before the response.
func (c *customer) leave(till time.Time) {
	for n := 0; time.Now().Before(till); n++ {
		c.think(300 * time.Millisecond)
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(c.random.Int64N(int64(20*time.Millisecond))))
		name := fmt.Sprintf("%s-%d", c.label, n)
		c.created(name)
		c.ask(ctx, http.MethodPost, collection, fmt.Sprintf(`{"metadata":{"name":%q}}`, name))
		cancel()
	}
}

// answer is the result of a request.
type answer struct {
	code    int
	header  http.Header
	name    string // of the object
	version int    // its resource version
	request string // the ID that the API server has echoed; "": the relay itself responded
	err     error
}

// request builds a request to a relay, and gives it an ID.
func (c *customer) request(ctx context.Context, r *relay, method, path, body string) (*http.Request, string) {
	c.asked++
	id := fmt.Sprintf("%s/%s%d", c.name, strings.TrimPrefix(c.label, c.name), c.asked)
	made, err := http.NewRequestWithContext(ctx, method, r.url()+path, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	if len(body) > trickled {
		made.Body = &trickle{c.world, id, strings.NewReader(body)}
		if c.asked%2 == 0 {
			made.ContentLength = -1 // in chunks
		}
	}
	made.Header.Set(requestHeader, id)
	if !c.Single && r.owner == "" {
		made.Header.Set("Authorization", "Bearer "+tokenOf(c.name))
	}
	c.ledger.asked(r, id)
	return made, id
}

func (c *customer) ask(ctx context.Context, method, path, body string) answer {
	return c.askOf(ctx, c.relay, method, path, body)
}

// askOf sends one request, and checks the invariants of all requests.
func (c *customer) askOf(ctx context.Context, at *relay, method, path, body string) (a answer) {
	begin := time.Now()
	r, id := c.request(ctx, at, method, path, body)
	defer func() {
		took := time.Since(begin)
		c.note("%s %s %.60s: %d in %d, error %t", method, path, body, a.code, took, a.err != nil)
		if took > answerIn {
			c.finding("no answer in time", "%s %s %s took %v (%d %v)", id, method, path, took, a.code, a.err)
		}
	}()
	resp, err := c.http.Do(r)
	if err != nil {
		return answer{err: err}
	}
	defer resp.Body.Close()
	a.code, a.header = resp.StatusCode, resp.Header
	var object struct {
		Metadata struct{ Name, ResourceVersion, SelfLink string }
	}
	a.err = json.NewDecoder(resp.Body).Decode(&object)
	a.name, a.request = object.Metadata.Name, object.Metadata.SelfLink
	a.version, _ = strconv.Atoi(object.Metadata.ResourceVersion)
	if a.err == nil {
		_, a.err = io.Copy(io.Discard, resp.Body)
	}
	if a.err == nil && a.request != "" && a.request != id {
		c.finding("the answer of another request", "%s was answered with that of %s", id, a.request)
	}
	if a.code == http.StatusUnauthorized && a.request == "" && !c.bars.maybe(c.name) || a.code == http.StatusUnauthorized && a.request != "" {
		c.finding("good request refused", "%s %s %s got 401", id, method, path)
	}
	return a
}

// refused reports whether the relay has rightly refused a request because of the client's identity.
func (c *customer) refused(a answer) bool {
	return a.request == "" && (a.code == http.StatusForbidden || a.code == http.StatusUnauthorized) && c.bars.maybe(c.name)
}

func (c *customer) create(name string, size int) answer {
	body := fmt.Sprintf(`{"metadata":{"name":%q}}`, name)
	if size > 0 {
		body = fmt.Sprintf(`{"data":{"large":%q},%s`, strings.Repeat("x", size), body[1:])
	}
	c.created(name)
	a := c.ask(context.Background(), http.MethodPost, collection, body)
	applied := c.etcd.count(name)
	switch {
	case a.err != nil:
		c.unsure++
	case a.code == http.StatusCreated:
		c.done++
		c.acked = append(c.acked, name)
		if a.name != name {
			c.finding("the answer of another request", "the create of %s was answered with %s", name, a.name)
		}
		if applied == 0 {
			c.finding("unconfirmed write reported as confirmed", "%s was not created", name)
		}
	case a.code == http.StatusServiceUnavailable && a.header.Get("Retry-After") != "", c.refused(a),
		(a.code == http.StatusRequestEntityTooLarge || a.code == http.StatusTooManyRequests) && a.request != "":
		c.notProcessed(name)
	case a.code < http.StatusInternalServerError:
		c.finding("good request refused", "the create of %s got %d", name, a.code)
	default:
		c.unsure++
	}
	return a
}

func (c *customer) read(name string) answer {
	a := c.ask(context.Background(), http.MethodGet, collection+"/"+name, "")
	switch {
	case a.err != nil || a.code >= http.StatusInternalServerError || c.refused(a) || a.code == http.StatusTooManyRequests && a.request != "":
	case a.code == http.StatusNotFound:
		c.finding("acknowledged write lost", "%s is not there", name)
	case a.code != http.StatusOK:
		c.finding("good request refused", "the read of %s got %d", name, a.code)
	case a.name != name:
		c.finding("the answer of another request", "the read of %s was answered with %s", name, a.name)
	default:
		c.done++
	}
	return a
}

// trickled is how much of a body is sent at a time.
const trickled = 4 << 10

// trickle is a request body that arrives in pieces.
type trickle struct {
	*world
	request string
	rest    *strings.Reader
}

// Read implements [io.Reader].
func (t *trickle) Read(p []byte) (int, error) {
	time.Sleep(time.Duration(t.draw(t.request+strconv.Itoa(t.rest.Len())) * float64(2*time.Millisecond)))
	return t.rest.Read(p[:min(len(p), trickled)])
}

// Close implements [io.Closer].
func (t *trickle) Close() error { return nil }
