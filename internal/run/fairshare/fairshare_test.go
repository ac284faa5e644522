package fairshare

import "testing"

func TestEachClientLeavesRoomForTheNext(t *testing.T) {
	var u Usage
	clients := []struct {
		name string
		want int64
	}{{"a", 875}, {"b", 110}, {"", 15}, {"c", 0}}
	for _, c := range clients {
		var got int64
		for u.TryAcquire(c.name, 1, 1000) {
			got++
		}
		if got != c.want {
			t.Errorf("client %q got %d, want %d", c.name, got, c.want)
		}
	}
	for _, c := range clients {
		u.Release(c.name, c.want)
	}
	if u.Total() != 0 || len(u.byClient) != 0 {
		t.Errorf("after the release, %d units are held by %v", u.Total(), u.byClient)
	}
}
