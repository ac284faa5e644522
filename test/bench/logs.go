package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"
)

const (
	// loggingPods is followed by a pod's name, which is the number of lines in its log.
	loggingPods   = "/api/v1/namespaces/logs/pods/"
	longLogLines  = 100_000
	shortLogLines = 20
	logLine       = `{"level":"info","message":"served a request","method":"GET","path":"/api/orders","status":200}` + "\n"
	logStamp      = "2006-01-02T15:04:05.000000000Z "

	longLogCPU  = "CPU µs/MiB"
	shortLogCPU = "CPU µs/short log"
)

func logsPart() part {
	return part{
		name: "logs", title: fmt.Sprintf("a followed log that ends after %d lines, or after %d", longLogLines, shortLogLines),
		proxies: []string{relay}, measure: measureLogs, figures: []string{longLogCPU, shortLogCPU},
	}
}

func measureLogs(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	long, err := followLogs(ctx, env, p, longLogLines)
	if err != nil {
		return nil, err
	}
	short, err := followLogs(ctx, env, p, shortLogLines)
	return []float64{long / mebibytes(int64(longLogLines*len(logLine))), short}, err
}

// followLogs follows one log after another, and returns the proxy's CPU time for each, in µs.
func followLogs(ctx context.Context, env environment, p *proxy, lines int) (float64, error) {
	c := p.caller()
	defer c.close()
	before, err := total(p, cpuTime)
	if err != nil {
		return 0, err
	}
	logs := 0
	for began := time.Now(); time.Since(began) < env.duration; logs++ {
		body, err := c.open(ctx, http.MethodGet, loggingPods+strconv.Itoa(lines)+"/log?follow=true", nil)
		if err != nil {
			return 0, err
		}
		n, err := io.Copy(io.Discard, body)
		_ = body.Close()
		if err != nil {
			return 0, err
		}
		if n != int64(lines*len(logLine)) {
			return 0, fmt.Errorf("a log of %d lines has ended after %d bytes", lines, n)
		}
	}
	after, err := total(p, cpuTime)
	return float64((after - before).Microseconds()) / float64(logs), err
}

// longLogs returns the longest log without time stamps, and with them.
var longLogs = sync.OnceValues(func() (plain, stamped []byte) {
	for i := range longLogLines {
		stamped = time.Unix(1e9, int64(i)*1e6).UTC().AppendFormat(stamped, logStamp)
		stamped = append(stamped, logLine...)
	}
	return bytes.Repeat([]byte(logLine), longLogLines), stamped
})

// serveLog responds as a kubelet does for a container that has ended.
func serveLog(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	log, stamped := longLogs()
	if query.Has("timestamps") {
		log = stamped
	}
	lineSize := len(log) / longLogLines
	lines, _ := strconv.Atoi(r.PathValue("name")) // the client would miss the lines
	log = log[:lines*lineSize]
	if tail, err := strconv.Atoi(query.Get("tailLines")); err == nil {
		log = log[max(lines-tail, 0)*lineSize:]
	}
	if limit, err := strconv.Atoi(query.Get("limitBytes")); err == nil {
		log = log[:min(limit, len(log))]
	}
	w.Header().Set("Content-Type", "text/plain")
	_ = http.NewResponseController(w).Flush() // so that the response has no length
	_, _ = w.Write(log)
}

func serveEndedPod(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, `{"kind":"Pod","status":{"containerStatuses":[{"name":"main","state":{"terminated":{}}}]}}`)
}
