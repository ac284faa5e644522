package apigroups

import (
	"encoding/json"
	"fmt"
)

// APIServices records which groups and versions are served by aggregated API servers. It is immutable.
type APIServices struct {
	aggregated map[groupVersion]struct{}
	own        map[groupVersion]struct{} // the kube-apiserver's, CRDs included
}

// ParseAPIServices reads an APIServiceList of apiregistration.k8s.io/v1. An
// APIService is aggregated when its spec.service is set; without one the
// kube-apiserver serves the group itself, CRDs included.
func ParseAPIServices(doc []byte) (*APIServices, error) {
	var list struct {
		Kind  string `json:"kind"`
		Items []struct {
			Spec struct {
				Group   string    `json:"group"`
				Version string    `json:"version"`
				Service *struct{} `json:"service"`
			} `json:"spec"`
		} `json:"items"`
	}
	if err := json.Unmarshal(doc, &list); err != nil {
		return nil, fmt.Errorf("parse APIService list: %w", err)
	}
	if list.Kind != "APIServiceList" {
		return nil, fmt.Errorf("parse APIService list: its kind is %.64q", list.Kind)
	}
	s := &APIServices{aggregated: map[groupVersion]struct{}{}, own: map[groupVersion]struct{}{}}
	for _, item := range list.Items {
		gv := groupVersion{item.Spec.Group, item.Spec.Version}
		if !validName(gv.group) || !validName(gv.version) || len(s.aggregated)+len(s.own) >= maxResources {
			continue
		}
		if item.Spec.Service == nil {
			s.own[gv] = struct{}{}
		} else {
			addAggregated(s.aggregated, gv)
		}
	}
	return s, nil
}

// APIServices returns a list for [ParseAPIServices] that has nothing but the groups, their versions
// and whether they are aggregated; nil if the cluster's own list was never read.
func (t *Table) APIServices() []byte {
	v := t.view.Load()
	if v.own == nil {
		return nil
	}
	var items []any
	add := func(gv groupVersion, service *struct{}) {
		items = append(items, map[string]any{"spec": map[string]any{
			"group": gv.group, "version": gv.version, "service": service,
		}})
	}
	for gv := range v.own {
		if !t.Aggregated(gv.group, gv.version) {
			add(gv, nil)
		}
	}
	for gv := range v.aggregated {
		if validName(gv.version) {
			add(gv, &struct{}{})
		}
	}
	list, _ := json.Marshal(map[string]any{"kind": "APIServiceList", "items": items}) // maps of strings always marshal
	return list
}
