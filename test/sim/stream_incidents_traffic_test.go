//go:build slow && !race

package sim

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
)

// streamTraffic lists what a [streamClient] can read.
var streamTraffic = []string{
	"watch",       // a watch from a resource version
	"versionless", // a watch without one
	"initial",     // a streaming list, which the fault hits during its initial events
	"log",         // a followed log
	"list",        // one large list after another
	"pages",       // an endless paginated list
}

// numberedObject is a ConfigMap whose name is a number, or a Status.
type numberedObject struct {
	Code     int
	Metadata struct {
		Name            int `json:"name,string"`
		ResourceVersion int `json:"resourceVersion,string"`
	}
}

// read sends one request of the cell's traffic, and checks the sequence of what arrives.
func (c *streamClient) read() error {
	switch c.incident.traffic {
	case "log":
		return c.readLog()
	case "list":
		return c.readList(collection, 0, listItems)
	case "pages":
		return c.readPage()
	default:
		return c.readWatch()
	}
}

func (c *streamClient) follow(target string, handle func(line []byte) error) error {
	return c.readLines(c.incident.ctx, c.url+target, c.token, handle)
}

func (c *streamClient) watchTarget() string {
	const informer = collection + "?watch=true&allowWatchBookmarks=true&timeoutSeconds=400"
	switch {
	case c.position > 0:
		return informer + "&resourceVersion=" + strconv.Itoa(c.position)
	case c.incident.traffic == "initial":
		return informer + "&sendInitialEvents=true&resourceVersionMatch=NotOlderThan"
	default:
		return collection + "?watch=true"
	}
}

func (c *streamClient) readWatch() error {
	added := 0
	return c.follow(c.watchTarget(), func(line []byte) error {
		var e struct {
			Type   string
			Object numberedObject
		}
		err := json.Unmarshal(line, &e)
		version := e.Object.Metadata.ResourceVersion
		switch {
		case err != nil:
			c.receive("the error of decoding an event", err, nil)
		case e.Type == "ERROR":
			return fmt.Errorf("an ERROR event with code %d", e.Object.Code)
		case e.Type == "ADDED":
			c.receive("the resource version before an initial event", c.position, 0)
			c.receive("an initial event", e.Object.Metadata.Name, added)
			added++
			if c.incident.traffic == "versionless" {
				c.position = version
			}
		case e.Type == "MODIFIED":
			c.receive("an event's resource version", version, c.position+1)
			c.position = version
		case e.Type == "BOOKMARK" && c.position == 0:
			c.receive("the number of initial events", added, listItems)
			c.position = version
		}
		return nil
	})
}

func (c *streamClient) readLog() error {
	lines := 0
	return c.follow(stageLog.target, func(line []byte) error {
		lines++
		c.receive("a log line", string(bytes.TrimSpace(line)), strconv.Itoa(lines))
		return nil
	})
}

func (c *streamClient) readPage() error {
	err := c.readList(collection+"?limit=500&continue="+strconv.Itoa(c.position), c.position, 1)
	if err == nil {
		c.position++
	}
	return err
}

// readList expects count items, numbered from first.
func (c *streamClient) readList(target string, first, count int) error {
	items := 0
	err := c.follow(target, func(line []byte) error {
		var item numberedObject
		err := json.Unmarshal(bytes.TrimRight(line, ",\n"), &item)
		if err == nil { // the other lines open and close the list
			c.receive("an item", item.Metadata.Name, first+items)
			items++
		}
		return nil
	})
	if !errors.Is(err, errCleanEnd) {
		return err
	}
	c.receive("the number of items", items, count)
	return nil
}
