package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
)

// Change is a change of an object, as a watch reports it.
type Change struct {
	Type    string // ADDED, MODIFIED or DELETED
	Version int    // the resource version
}

// History returns the changes of a collection, such as configmaps/default, after one
// resource version and up to another, which must be that of such a change. It reads
// etcd's own history, which reaches back five minutes or more, and involves no API server.
func (l *Lab) History(ctx context.Context, collection string, after, last int) ([]Change, error) {
	// The range ends before the next prefix: "0" follows "/".
	key := "/registry/" + collection
	body, err := json.Marshal(object{"create_request": object{"key": encode(key + "/"), "range_end": encode(key + "0"), "start_revision": after + 1}})
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, l.etcdURL+"/v3/watch", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := l.prober.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var changes []Change
	for in := json.NewDecoder(resp.Body); ; {
		var message struct {
			Result struct {
				Canceled bool
				Events   []struct {
					Type string // empty for a PUT
					KV   struct {
						Created  int `json:"create_revision,string"`
						Modified int `json:"mod_revision,string"`
					}
				}
			}
		}
		if err := in.Decode(&message); err != nil {
			return nil, fmt.Errorf("read the history of %s from etcd: %w", collection, err)
		}
		if message.Result.Canceled {
			return nil, fmt.Errorf("etcd no longer has the history of %s after version %d", collection, after)
		}
		for _, e := range message.Result.Events {
			change := Change{"MODIFIED", e.KV.Modified}
			if e.Type == "DELETE" {
				change.Type = "DELETED"
			} else if e.KV.Created == e.KV.Modified {
				change.Type = "ADDED"
			}
			if changes = append(changes, change); change.Version >= last {
				return changes, nil
			}
		}
	}
}
