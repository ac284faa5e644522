package admin

import (
	"testing"
)

func TestDrainingThisHost(t *testing.T) {
	client := NewClient(newControlled(t, nil).socket)
	defer client.Close()
	if done, err := client.DrainHost(t.Context()); err != nil || done != (HostDrain{Unsaved: true}) {
		t.Errorf("DrainHost: %+v, %v", done, err)
	}
	if done, err := client.UndrainHost(t.Context()); err != nil || done != (HostDrain{}) {
		t.Errorf("UndrainHost: %+v, %v", done, err)
	}
}
