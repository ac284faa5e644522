package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"text/template"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// The candidates that serve metrics.
const (
	servedMetrics  = "serve-metrics"
	haproxyMetrics = "haproxy-metrics"
)

const (
	scrapeCPU    = "CPU ms/scrape"
	scrapeSize   = "KiB"
	scrapeSeries = "series"
)

const (
	scrapedClusters = 100
	// leastScrapes spreads the cost of a garbage collection over several scrapes.
	leastScrapes = 10
)

// exporterConfig has a backend in the place of each cluster.
var exporterConfig = template.Must(template.New(haproxyMetrics).Parse(`global
    maxconn 4096
    nbthread 2
defaults
    mode http
    timeout connect 60s
    timeout client 60s
    timeout server 60s
frontend f
    bind {{.Address}}
    compression algo gzip
    http-request use-service prometheus-exporter if { path /metrics }
{{- range $cluster := .Clusters}}
backend c{{$cluster}}
{{- range $i, $origin := $.Origins}}
    server s{{$i}} {{$origin}}
{{- end}}
{{- end}}
`))

// scraper has the header fields of its requests.
type scraper http.Header

// prometheus asks as Prometheus 3 does by default.
var prometheus = scraper{
	"Accept": {"application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.6,application/openmetrics-text;version=0.0.1;q=0.5," +
		"text/plain;version=1.0.0;escaping=allow-utf-8;q=0.4,text/plain;version=0.0.4;q=0.3,*/*;q=0.2"},
	"Accept-Encoding": {"gzip"},
}

func scrapeParts() []part {
	figures := []string{scrapeCPU, scrapeSize, scrapeSeries}
	scrape := func(name, title string, s scraper) part {
		return part{
			name: name, title: title, proxies: []string{servedMetrics, haproxyMetrics}, exporters: true,
			measure: s.measure, figures: figures, published: figures,
			limits: []limit{{scrapeCPU, servedMetrics, over, haproxyMetrics, 3, recorded}},
		}
	}
	return []part{
		scrape("scrape", fmt.Sprintf("the metrics of %d clusters", scrapedClusters), nil),
		scrape("scrape-gzip", "the same with gzip, as Prometheus asks", prometheus),
	}
}

// startForScrapes returns the metrics address of serve, each of whose clusters has served a request.
func (e environment) startForScrapes(ctx context.Context) (_ *proxy, err error) {
	if e.dir, err = os.MkdirTemp(e.dir, "scrape-"); err != nil { // with -before, two run at once
		return nil, err
	}
	if e.metricsAddress, err = launch.FreeAddress("127.0.0.1:0"); err != nil {
		return nil, err
	}
	p, callers, err := e.serveClusters(ctx, scrapedClusters)
	if err != nil {
		return nil, err
	}
	for _, c := range callers {
		c.close()
	}
	p.addr = e.metricsAddress
	pause(ctx, quietTime) // for the first probes
	return p, nil
}

// measure returns the CPU time, the transferred size and the series of a scrape. The CPU time is
// without what the process uses in as much time at rest, such as for probes.
func (s scraper) measure(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, env.duration+startTimeout)
	defer cancel()
	c := p.caller()
	defer c.close()
	c.header = http.Header(s)
	body, err := c.fetch(ctx, http.MethodGet, "/metrics", nil)
	if err != nil {
		return nil, err
	}
	series, err := s.countSeries(body)
	if err != nil {
		return nil, err
	}
	atRest, err := cpuTimeDuring(p.pid, func() error {
		pause(ctx, quietTime)
		return ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	scrapes, began := 0, time.Now()
	used, err := cpuTimeDuring(p.pid, func() error {
		for ; scrapes < leastScrapes || time.Since(began) < env.duration; scrapes++ {
			if _, err := c.fetch(ctx, http.MethodGet, "/metrics", nil); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	seconds := used.Seconds() - atRest.Seconds()*time.Since(began).Seconds()/quietTime.Seconds()
	return []float64{1000 * seconds / float64(scrapes), float64(len(body) >> 10), float64(series)}, nil
}

// countSeries fails unless a response has the encoding that was asked for, and names the last cluster.
func (s scraper) countSeries(body []byte) (series int, _ error) {
	if s["Accept-Encoding"] != nil {
		z, err := gzip.NewReader(bytes.NewReader(body))
		if err == nil {
			body, err = io.ReadAll(z)
		}
		if err != nil {
			return 0, fmt.Errorf("decompress the metrics: %w", err)
		}
	}
	if !bytes.Contains(body, fmt.Appendf(nil, `="c%d"`, scrapedClusters-1)) {
		return 0, errors.New("the metrics lack the last cluster")
	}
	for line := range bytes.Lines(body) {
		if line[0] != '#' && line[0] != '\n' {
			series++
		}
	}
	return series, nil
}
