package apigroups

import "testing"

func TestATablePassesOnWhoServesEachGroup(t *testing.T) {
	host, client := New(), New()
	if list := host.APIServices(); list != nil {
		t.Errorf("before the cluster's list was read: %s", list)
	}
	list := []byte(`{"kind":"APIServiceList","items":[{"spec":{"group":"own.example.org","version":"v1"}},
		{"spec":{"group":"far.example.org","version":"v1","service":{"name":"private"}}}]}`)
	for _, table := range []*Table{host, client} {
		s, err := ParseAPIServices(list)
		if err != nil {
			t.Fatal(err)
		}
		table.SetAggregated(s)
		list = table.APIServices()
	}
	if !client.Own("own.example.org", "v1") || !client.Aggregated("far.example.org", "v1") {
		t.Errorf("the client has %s", list)
	}
}
