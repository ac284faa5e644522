package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"time"
)

const (
	teamSize = 500
	// teamRestTime includes one of the lookups that serve makes every 30 s.
	teamRestTime = 35 * time.Second
	// teamRounds replaces a larger -rounds for work that includes teamRestTime.
	teamRounds = 3
)

// directoryGetent is the getent of a directory that has the users member0, member1 and so on.
const directoryGetent = `#!/bin/sh
shift
for key; do echo "$key:*:$((700000 + ${key#member})):100::/:/bin/sh"; done
`

func reportUsersRemove(ctx context.Context, e environment, out io.Writer) error {
	users := func(want string, args ...string) func(context.Context) (time.Duration, error) {
		return func(ctx context.Context) (time.Duration, error) {
			path, err := clientsWithSharedGrants(1000, 30).save(e)
			if err != nil {
				return 0, err
			}
			return e.runCommand(ctx, want, append(args, "--config="+path)...)
		}
	}
	return compareWork(ctx, out, "1000 clients with 30 grants each", 2*e.rounds,
		work{"users list", unlimited, users("u999", "users", "list")},
		work{"users remove", 2, users("Removed u1", "users", "remove", "u1")})
}

func reportDirectoryUsers(ctx context.Context, e environment, out io.Writer) error {
	if err := os.WriteFile(filepath.Join(e.dir, "getent"), []byte(directoryGetent), 0o700); err != nil {
		return err
	}
	e.variables = []string{"PATH=" + e.dir}
	matchedBy := func(match func(i int) string) func(context.Context) (time.Duration, error) {
		clients := entries(teamSize, func(i int) string {
			return fmt.Sprintf("{name: u%d, match: [%s], grants: [%s]}", i, match(i), plainGrant)
		})
		const listener = `{name: local, address: "127.0.0.1:0", mode: shared, cluster: c0, identify: [uid]}`
		team := installation{clusters: 1, rules: []string{readRule}, clients: clients, listeners: []string{listener}}
		return func(ctx context.Context) (time.Duration, error) { return e.startReloadAndRest(ctx, team) }
	}
	return compareWork(ctx, out, fmt.Sprintf("start, reload and %v with %d directory users", teamRestTime, teamSize), min(e.rounds, teamRounds),
		work{"by uid", unlimited, matchedBy(func(i int) string { return fmt.Sprintf("{uid: %d}", 700000+i) })},
		work{"by name", 2, matchedBy(func(i int) string { return fmt.Sprintf("{unixUser: member%d}", i) })})
}

// startReloadAndRest returns the CPU time of serve, of reload, and of the programs that they start.
func (e environment) startReloadAndRest(ctx context.Context, n installation) (time.Duration, error) {
	p, err := e.serveInstallation(ctx, n)
	if err != nil {
		return 0, err
	}
	defer p.stop()
	reload, err := e.runCommand(ctx, "", "reload", "--config="+e.scaleConfig())
	if err != nil {
		return 0, err
	}
	pause(ctx, teamRestTime)
	if log, err := os.ReadFile(p.log); err != nil || unknownUser.Match(log) {
		return 0, errors.Join(err, fmt.Errorf("serve has not found all users: %.2000s", log))
	}
	if err := p.process.Stop(startTimeout); err != nil {
		return 0, err
	}
	return reload + usedBy(p.process.Cmd), ctx.Err()
}

var unknownUser = regexp.MustCompile(`until this system knows the user|no longer has uid`)

// reportStoredCredentials compares the CPU time and the memory at rest with those of the earlier kuberelay.
func reportStoredCredentials(ctx context.Context, e environment, out io.Writer) error {
	team, err := e.usersWithCredentials(teamSize, tokenMatch)
	if err != nil {
		return err
	}
	live := make(map[string][]float64) // resident memory depends on the moment of the last garbage collection
	atRest := func(program string) func(context.Context) (time.Duration, error) {
		e := e
		e.kuberelay = program
		return func(ctx context.Context) (time.Duration, error) {
			p, err := e.serveInstallation(ctx, team)
			if err != nil {
				return 0, err
			}
			defer p.stop()
			used, _, err := measureRest(ctx, p)
			if err != nil {
				return 0, err
			}
			memory, _, err := (&daemon{shared: p, control: controlCaller(e.scaleSocket())}).usage(ctx)
			live[program] = append(live[program], memory.live)
			return used, err
		}
	}
	title := fmt.Sprintf("%v at rest with %d stored credentials", idleTime, teamSize)
	err = compareWork(ctx, out, title, min(e.rounds, teamRounds),
		work{earlier, unlimited, atRest(e.before)}, work{"now", unlimited, atRest(e.kuberelay)})
	if err != nil {
		return err
	}
	before := spreadOf(live[e.before]).median
	now := spreadOf(live[e.kuberelay]).median
	fmt.Fprintf(out, "%s: %.1f MiB of live heap and stacks, and %.1f MiB before: %.2f times\n", title, now, before, now/before)
	return nil
}
