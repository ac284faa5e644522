package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// hostSteps show a host that goes through its peer, and then the loss of that host.
func (d *demo) hostSteps(program string) []step {
	var s *service
	started := func(run func(*service, context.Context) (string, error)) func(context.Context) (string, error) {
		return func(ctx context.Context) (string, error) {
			if s == nil {
				return "", errors.New("the hosts have not started")
			}
			return run(s, ctx)
		}
	}
	return []step{
		{"a client that knows bastion-1 learns of bastion-2", func(ctx context.Context) (_ string, err error) {
			s, err = startService(ctx, d.lab, program)
			return "", err
		}},
		{fmt.Sprintf("bastion-1 is cut off from the cluster under %d reads/s, and reconnected", readsPerSecond), started((*service).cutUnderLoad)},
		{fmt.Sprintf("kill -9 of bastion-1 under the client's %d reads/s", readsPerSecond), started((*service).killUnderLoad)},
		{"SIGTERM ends the client and bastion-2 with exit code 0", started(func(s *service, _ context.Context) (string, error) { return "", s.stop() })},
	}
}

// faultLasts is how long the load runs before a fault, and again with it.
const faultLasts = 2 * time.Second

func pause(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(faultLasts):
	}
}

func (s *service) cutUnderLoad(ctx context.Context) (string, error) {
	first, peer := s.hosts[0], s.hosts[1]
	return underLoad(first.url, func() (string, error) {
		pause(ctx)
		s.egress.cut(true)
		began := time.Now()
		err := first.wait(ctx, "a route through "+peer.name, func(u upstream) bool { return u.Through == peer.name && u.State == "READY" })
		relayed := time.Since(began)
		pause(ctx)
		s.egress.cut(false)
		if err != nil {
			return "", err
		}
		began = time.Now()
		err = first.wait(ctx, "a direct route", func(u upstream) bool { return u.Through == "" && u.State == "READY" })
		return fmt.Sprintf("through %s after %v, direct again after %v", peer.name, relayed.Round(time.Millisecond), time.Since(began).Round(time.Millisecond)), err
	})
}

func (s *service) killUnderLoad(ctx context.Context) (string, error) {
	first := s.hosts[0]
	if err := s.laptop.waitState(ctx, first.advertised, "READY"); err != nil {
		return "", err
	}
	return underLoad(s.laptop.url, func() (string, error) {
		pause(ctx)
		if err := first.Cmd.Process.Kill(); err != nil {
			return "", err
		}
		_ = first.stop() // it was killed
		err := s.laptop.waitState(ctx, first.advertised, "DOWN")
		pause(ctx)
		return "the client went on at " + s.hosts[1].name, err
	})
}
