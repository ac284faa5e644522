//go:build slow

package sim

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// follow watches everything that is created after a version: nothing may be missing, come
// twice or out of order.
func (c *customer) follow(ctx context.Context, version int) {
	for ctx.Err() == nil {
		c.note("watches from %d", version)
		version = c.watch(ctx, version)
		select {
		case <-time.After(time.Duration(c.random.Int64N(int64(time.Second)))):
		case <-ctx.Done():
		}
	}
}

// followLater follows from a recent version. A watch from version 0 is neither shared nor resumed.
func (c *customer) followLater(ctx context.Context) {
	c.think(5 * time.Second)
	c.follow(ctx, max(1, c.etcd.versionAt(c.now()-time.Second)))
}

// followTogether follows on several connections, whose watches the relay shares. They begin
// at different times, so that each joins when the others are ahead.
func (c *customer) followTogether(ctx context.Context) {
	var all sync.WaitGroup
	connections := c.connections(3)
	for _, one := range connections {
		one.twin = true
		all.Go(func() { one.followLater(ctx) })
	}
	all.Wait()
	c.merge(connections)
}

func (c *customer) watch(ctx context.Context, version int) (last int) {
	r, id := c.request(ctx, c.relay, http.MethodGet, fmt.Sprintf("%s?watch=true&timeoutSeconds=20&resourceVersion=%d", collection, version), "")
	if c.twin {
		r.Header.Set(requestHeader, c.name+"/twins") // another name would make it another watch
	}
	resp, err := c.http.Do(r)
	if err != nil {
		return version
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		c.note("watch: %d", resp.StatusCode)
		return version
	}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		var event struct {
			Type   string
			Object struct {
				Code     int
				Metadata struct{ Name, ResourceVersion string }
			}
		}
		if err := json.Unmarshal(lines.Bytes(), &event); err != nil {
			if lines.Scan(); lines.Err() == nil { // half an event is fine only before an error
				c.finding("half an event", "%q: %v", lines.Text(), err)
			}
			return version
		}
		if event.Type == "ERROR" && event.Object.Code != http.StatusGone { // the client has lost its access
			c.note("watch ends with %d", event.Object.Code)
			return version
		}
		got := event.Object.Metadata
		c.note("event %s %s", got.ResourceVersion, got.Name)
		if since, barred := c.bars.barred(c.relay.n, c.name, c.now()); barred && c.now() > since+cutIn {
			c.finding("stream without a right", "%s got an event, and the relay had to refuse %s since %v", id, c.name, since)
			return version
		}
		names, _ := c.etcd.since(version)
		version++
		if len(names) == 0 || got.ResourceVersion != strconv.Itoa(version) || got.Name != names[0] {
			c.finding("event lost, doubled or out of order", "%s: after version %d came %s %s", id, version-1, got.ResourceVersion, got.Name)
			return version
		}
		c.done++
	}
	if err := lines.Err(); err != nil && !errors.Is(err, context.Canceled) {
		c.note("the watch broke")
	}
	return version
}
