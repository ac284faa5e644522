// Package endpoints reads a cluster's API server addresses from the
// EndpointSlices of the Service default/kubernetes.
//
// Source: Kubernetes documentation, "EndpointSlices"; the slices are kept by
// the API servers themselves (pkg/controlplane/reconcilers).
package endpoints

import (
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
)

// Path is where the slices are listed.
const Path = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices?labelSelector=kubernetes.io%2Fservice-name%3Dkubernetes"

// portName is the name of the secure port in the slices.
const portName = "https"

// sliceList is the part of discovery.k8s.io/v1 EndpointSliceList that is read.
type sliceList struct {
	Kind  string `json:"kind"`
	Items []struct {
		Endpoints []struct {
			Addresses  []string `json:"addresses"`
			Conditions struct {
				Ready *bool `json:"ready"`
			} `json:"conditions"`
		} `json:"endpoints"`
		Ports []struct {
			Name *string `json:"name"`
			Port *int32  `json:"port"`
		} `json:"ports"`
	} `json:"items"`
}

// Parse returns the addresses in an EndpointSliceList, as host:port, sorted and
// each once. Endpoints that are not ready, addresses that are not IP addresses
// and ports of another name are left out. It fails if body is not such a list.
func Parse(body []byte) ([]string, error) {
	var list sliceList
	if json.Unmarshal(body, &list) != nil || list.Kind != "EndpointSliceList" {
		return nil, errors.New("the response is not an EndpointSliceList")
	}
	var addresses []string
	for _, slice := range list.Items {
		for _, port := range slice.Ports {
			validPort := port.Port != nil && *port.Port >= 1 && *port.Port <= 65535
			otherName := port.Name != nil && *port.Name != portName && *port.Name != ""
			if !validPort || otherName {
				continue
			}
			for _, endpoint := range slice.Endpoints {
				if endpoint.Conditions.Ready != nil && !*endpoint.Conditions.Ready {
					continue
				}
				for _, address := range endpoint.Addresses {
					ip, err := netip.ParseAddr(address)
					if err != nil || !ip.IsValid() || ip.IsUnspecified() || ip.IsMulticast() {
						continue
					}
					addresses = append(addresses, net.JoinHostPort(ip.String(), strconv.Itoa(int(*port.Port))))
				}
			}
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses), nil
}
