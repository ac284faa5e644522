package silence

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const second = time.Second

// A history returns the health data of a server whose client began to wait at the given time.
type history func(began time.Time) HealthData

func unknown(time.Time) HealthData    { return HealthData{} }
func vanished(t time.Time) HealthData { return HealthData{SilentSince: t} }
func responding(t time.Time) HealthData {
	return HealthData{AnsweringSince: t.Add(-time.Hour), LastProbe: time.Now()}
}

// notProbedSince has responded to its latest probe, which was before the wait.
func notProbedSince(t time.Time) HealthData {
	return HealthData{AnsweringSince: t.Add(-time.Hour), LastProbe: t.Add(-second)}
}

func backAfter(outage time.Duration) history {
	return func(t time.Time) HealthData {
		if time.Since(t) < outage {
			return vanished(t)
		}
		return HealthData{AnsweringSince: t.Add(outage), LastProbe: time.Now()}
	}
}

func replacedAfter(d time.Duration) history {
	return func(t time.Time) HealthData { return HealthData{SilentSince: t, Alternative: time.Since(t) >= d} }
}

func unresponsiveBefore(d time.Duration) history {
	return func(t time.Time) HealthData { return vanished(t.Add(-d)) }
}

type waitCase struct {
	server history
	want   time.Duration
}

func measure(t *testing.T, cases map[string]waitCase, wait func(*testing.T, time.Time, Source)) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				wait(t, began, func() HealthData { return c.server(began) })
				if took := time.Since(began); took != c.want {
					t.Errorf("given up after %v, want %v", took, c.want)
				}
			})
		})
	}
}

func TestPingTimeout(t *testing.T) {
	measure(t, map[string]waitCase{
		"the server is silent":                     {vanished, Limit - PingAfter},
		"the server answers on other connections":  {responding, 5 * second},
		"the server was not probed since the ping": {notProbedSince, Limit - PingAfter},
		"the server is back after a moment":        {backAfter(2 * second), 7 * second},
		"TCP may still retransmit after an outage": {backAfter(13 * second), 26 * second},
	}, func(_ *testing.T, began time.Time, s Source) {
		for wait := PingAfter; wait > 0; wait = s().PingWait(began) {
			time.Sleep(wait)
		}
	})
}

func TestHTTP1ConnectionTimeout(t *testing.T) {
	measure(t, map[string]waitCase{
		"the server is silent":                     {vanished, Limit},
		"the server was silent before the request": {unresponsiveBefore(time.Minute), Limit},
		"the server answers probes for an hour": {func(t time.Time) HealthData {
			if time.Since(t) < time.Hour {
				return responding(t)
			}
			return vanished(t.Add(time.Hour))
		}, time.Hour + Limit},
	}, func(_ *testing.T, began time.Time, s Source) {
		for wait := s().ConnectionWait(began); wait > 0; wait = s().ConnectionWait(began) {
			time.Sleep(wait)
		}
	})
}

func TestHandshakeTimeout(t *testing.T) {
	measure(t, map[string]waitCase{
		"the caller is impatient":                  {func(time.Time) HealthData { return FailFast() }, 3 * second},
		"another server is READY":                  {replacedAfter(0), 3 * second},
		"another server is READY only later":       {replacedAfter(20 * second), Limit},
		"the server answers on other connections":  {responding, 3 * second},
		"nothing is known":                         {unknown, 10 * second},
		"the server is silent":                     {vanished, Limit},
		"the server has been silent for a while":   {unresponsiveBefore(20 * second), Limit - 20*second},
		"the server has been silent for long":      {unresponsiveBefore(time.Hour), 10 * second},
		"the end of a pause does not end the wait": {backAfter(13 * second), 26 * second},
	}, func(t *testing.T, _ time.Time, s Source) {
		client, server := net.Pipe()
		defer server.Close()
		go io.Copy(io.Discard, server)
		err := s.Handshake(t.Context(), tls.Client(client, &tls.Config{ServerName: "a"}), QuickHandshake)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v, want a timeout", err)
		}
	})
}

func TestAHandshakeEndsIfItsTimerPanics(t *testing.T) {
	client, server := net.Pipe()
	defer server.Close()
	plant.At(t, "connection timeout")
	err := Source(FailFast).Handshake(t.Context(), tls.Client(client, &tls.Config{ServerName: "a"}), time.Hour)
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("error %v, want a timeout", err)
	}
}

func TestAFailedHandshakeKeepsItsError(t *testing.T) {
	client, server := net.Pipe()
	server.Close()
	err := Source(FailFast).Handshake(t.Context(), tls.Client(client, &tls.Config{ServerName: "a"}), time.Hour)
	if !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("error %v, want that of the connection", err)
	}
}
