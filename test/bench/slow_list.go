package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"sync"
)

const (
	compressibleSize = 8 << 20
	compressiblePath = "/api/v1/namespaces/compressible/configmaps"
)

var (
	// compressibleList shrinks to about an eighth, as lists of real objects do.
	compressibleList = sync.OnceValue(func() []byte {
		list := []byte(`{"kind":"ConfigMapList","apiVersion":"v1","items":[`)
		for n := 0; len(list) < compressibleSize; n++ {
			list = fmt.Appendf(list, `{"metadata":{"name":"c%d","uid":"%x"},"data":{"key":"%s"}},`,
				n, sha256.Sum256(fmt.Append(nil, n)), strings.Repeat("value ", 50))
		}
		return append(list, "{}]}"...)
	})
	compressedList = sync.OnceValue(func() []byte {
		var packed bytes.Buffer
		z, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // the API server's level
		_, _ = z.Write(compressibleList())                   // writes to a buffer do not fail
		_ = z.Close()
		return packed.Bytes()
	})
)

// serveCompressible responds with compressibleList, in gzip if the request allows that.
func serveCompressible(w http.ResponseWriter, r *http.Request) {
	body := compressibleList
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		w.Header().Set("Content-Encoding", "gzip")
		body = compressedList
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body())
}

func slowListPart() part {
	figures := []string{"list ms"}
	return part{
		name:    "slow-list",
		title:   fmt.Sprintf("a list of %d MiB for a client without Accept-Encoding, at 16 Mbit/s and 100ms", compressibleSize>>20),
		proxies: []string{relay, kubectl}, variants: true, leastRounds: 3, fixed: true,
		link: true, linkRate: 2_000_000, origins: environment.overLink,
		measure: measureSlowList, figures: figures, published: figures,
		limits: []limit{{figures[0], relay, over, kubectl, 1.05, 1.15}},
	}
}

func measureSlowList(ctx context.Context, _ environment, p *proxy) ([]float64, error) {
	c := p.caller()
	defer c.close()
	list := transfer{method: http.MethodGet, path: compressiblePath, answer: compressibleList}
	took, err := list.best(ctx, c)
	return []float64{took.Seconds() * 1000}, err
}
