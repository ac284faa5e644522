package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// TestMeshPeople has three hosts, at which up to 200 users of the system and as
// many people of an issuer are two clients. Each reaches the cluster as themselves,
// and one of each can be revoked.
func TestMeshPeople(t *testing.T) {
	each := sized(40, 200)
	users := newUnixTeam(t, each)
	accounts := make([]*account, each)
	for i := range accounts {
		name := fmt.Sprintf("ann-%03d", i)
		accounts[i] = &account{groups: []string{"partners", fmt.Sprint("team-", i%3), "hobby"}}
		accounts[i].ID, accounts[i].Username, accounts[i].Password = fmt.Sprint("id-", i), name, "secret of "+name
		accounts[i].Email, accounts[i].EmailVerified = name+"@example.org", true
	}
	issuer := startProvider(t, accounts...)
	clients := []string{fmt.Sprintf(`{name: partners, people: {claim: email, prefix: "idp:"}, `+
		`match: [{oidc: {issuer: %q, caFile: %s, audience: kuberelay, claim: groups, value: partners}}], `+
		`grants: [{cluster: lab, credential: broker, policy: reader, `+
		`impersonate: {user: "{person}", groups: [dev], groupsFrom: {claim: groups, prefix: "idp:", allow: ["team-*"]}}}]}`, issuer.URL, issuer.caFile)}
	if users != nil {
		clients = append(clients, users.client())
	}
	m := startMesh(t, &meshNetwork{t: t, servers: serverIDs()}, meshOptions{clients: clients, edit: func(n *meshNode) {
		n.setup.listeners = append(n.setup.listeners,
			fmt.Sprintf(`{name: sock, address: "unix://%s", socketMode: "0666", mode: shared, cluster: lab, identify: [uid]}`, n.socket))
		n.setup.listeners[0] = strings.Replace(n.setup.listeners[0], "identify: [bearer]", "identify: [oidc]", 1)
		n.setup.launcher = users.launcher()
	}})

	begun := time.Now()
	all := append(loggedIn(t, issuer, accounts), users.people()...)
	t.Logf("%d people have logged in within %v", len(accounts), time.Since(begun).Round(time.Millisecond))

	t.Run("each is known by name and groups", func(t *testing.T) {
		tail, err := cluster.TailAudit()
		check(t, err)
		begun := time.Now()
		m.callAll(t, all, func(*member) int { return http.StatusOK })
		t.Logf("%d people have called within %v", len(all), time.Since(begun).Round(time.Millisecond))
		want, got := make(map[string]string), make(map[string]string)
		for _, p := range all {
			want[p.user] = strings.Join(p.groups, " ")
		}
		await(t, "event of everybody", func() bool {
			events, err := tail.Next()
			check(t, err)
			for _, e := range events {
				if e.ImpersonatedUser != nil && want[e.ImpersonatedUser.Username] != "" {
					groups := slices.DeleteFunc(e.ImpersonatedUser.Groups, func(g string) bool { return g == "system:authenticated" })
					got[e.ImpersonatedUser.Username] = strings.Join(slices.Sorted(slices.Values(groups)), " ")
				}
			}
			return len(got) == len(want)
		})
		for user, groups := range want {
			if got[user] != groups {
				t.Errorf("the API servers have %s in the groups %q, want %q", user, got[user], groups)
			}
		}
	})

	t.Run("one of them is revoked", func(t *testing.T) {
		const namespace = "mesh-people"
		check(t, cluster.Create(t.Context(), "/api/v1/namespaces", map[string]any{"metadata": map[string]any{"name": namespace}}))
		for _, lost := range []*member{all[17], all[len(all)-17]} {
			next := all[(slices.Index(all, lost)+1)%len(all)]
			var ends, goesOn []*openWatch
			for _, n := range m.nodes {
				ends, goesOn = append(ends, n.watchAs(t, lost, namespace)), append(goesOn, n.watchAs(t, next, namespace))
			}
			cause := time.Now()
			m.nodes[0].must("revoke", lost.name, "--reason=laptop stolen")
			for i, w := range ends {
				w.endsWithin(t, fmt.Sprintf("the watch of %s on %s", lost.name, nodeName(i)), cause)
			}
			name := strings.ReplaceAll("after-"+lost.user, ":", "-")
			name, _, _ = strings.Cut(name, "@")
			check(t, cluster.Create(t.Context(), "/api/v1/namespaces/"+namespace+"/configmaps", map[string]any{"metadata": map[string]any{"name": name}}))
			for _, w := range goesOn {
				w.expect(t, name)
			}
			lost.revoked = true
		}
		m.callAll(t, all, func(p *member) int {
			if p.revoked {
				return http.StatusUnauthorized
			}
			return http.StatusOK
		})
	})
}

// member is one of many people.
type member struct {
	name    string   // in kuberelay, CLIENT/PERSON
	user    string   // in the cluster, as are the groups
	groups  []string // sorted
	token   string
	uid     uint32 // if there is no token
	revoked bool
}

// loggedIn has everybody log in at the issuer.
func loggedIn(t *testing.T, issuer *provider, accounts []*account) []*member {
	t.Helper()
	all := make([]*member, len(accounts))
	atOnce(t, len(accounts), func(i int) error {
		a := accounts[i]
		token, err := issuer.idToken(a)
		all[i] = &member{name: "partners/idp:" + a.Email, user: "idp:" + a.Email, groups: []string{"dev", "idp:" + a.groups[1]}, token: token}
		return err
	})
	return all
}

// atOnce does something for each index, a few at a time, and fails the test if
// one of them fails.
func atOnce(t *testing.T, n int, do func(i int) error) {
	t.Helper()
	var work sync.WaitGroup
	slots, failures := make(chan struct{}, 8), make([]error, n)
	for i := range n {
		slots <- struct{}{}
		work.Go(func() {
			defer func() { <-slots }()
			failures[i] = do(i)
		})
	}
	work.Wait()
	check(t, errors.Join(failures...))
}

// callAll has each of the people call each node, and compares the answers'
// codes.
func (m *mesh) callAll(t *testing.T, all []*member, want func(*member) int) {
	t.Helper()
	atOnce(t, len(all), func(i int) error {
		for _, n := range m.nodes {
			code, _, body, err := n.as(t, all[i]).request(http.MethodGet, "/api/v1/namespaces/default/pods", "")
			if err != nil {
				return fmt.Errorf("%s at %s: %w", all[i].name, nodeName(n.index), err)
			}
			if code != want(all[i]) {
				t.Errorf("%s answers %s with HTTP %d %s, want %d", nodeName(n.index), all[i].name, code, body, want(all[i]))
			}
		}
		return nil
	})
}

// as returns a relay that calls the node as one of many people: with the ID
// token, or else from the Unix socket.
func (n *meshNode) as(t *testing.T, p *member) *relay {
	t.Helper()
	r := *n.relay
	config := cluster.TLSConfig()
	config.Certificates = nil
	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
	r.URL, r.as = n.team, &caller{token: p.token, http: &http.Client{Transport: transport}}
	if p.token == "" {
		r.URL = "http://localhost"
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return dialAs(ctx, p.uid, n.socket) }
	}
	return &r
}

// openWatch is a watch of configmaps.
type openWatch struct {
	lines chan string // closed at its end
	ended time.Time   // set before that
	err   error
}

func (n *meshNode) watchAs(t *testing.T, p *member, namespace string) *openWatch {
	t.Helper()
	r := n.as(t, p)
	q, err := http.NewRequestWithContext(t.Context(), http.MethodGet, r.URL+"/api/v1/namespaces/"+namespace+"/configmaps?watch=1", http.NoBody)
	check(t, err)
	answer, err := r.do(q)
	check(t, err)
	if answer.StatusCode != http.StatusOK {
		t.Fatalf("%s's watch on %s: %s", p.name, nodeName(n.index), answer.Status)
	}
	w := &openWatch{lines: make(chan string, 100)}
	var reading sync.WaitGroup
	reading.Go(func() {
		defer close(w.lines)
		events := bufio.NewReader(answer.Body)
		for {
			line, err := events.ReadString('\n')
			if err != nil {
				w.ended, w.err = time.Now(), err
				return
			}
			w.lines <- line
		}
	})
	t.Cleanup(func() {
		answer.Body.Close()
		reading.Wait()
	})
	return w
}

// endsWithin fails the test unless the watch ends cleanly, and in time.
func (w *openWatch) endsWithin(t *testing.T, what string, cause time.Time) {
	t.Helper()
	limit := time.NewTimer(waitLimit)
	defer limit.Stop()
	for open := true; open; {
		select {
		case _, open = <-w.lines:
		case <-limit.C:
			t.Fatalf("%s does not end", what)
		}
	}
	took := w.ended.Sub(cause)
	t.Logf("%s ended after %v", what, took.Round(time.Millisecond))
	if took > cutWithin || took < 0 || !errors.Is(w.err, io.EOF) {
		t.Errorf("%s ended %v after its cause with %v, want a clean end within %v", what, took, w.err, cutWithin)
	}
}

// expect reads events until one contains the text.
func (w *openWatch) expect(t *testing.T, text string) {
	t.Helper()
	limit := time.NewTimer(waitLimit)
	defer limit.Stop()
	for {
		select {
		case line, open := <-w.lines:
			if !open {
				t.Fatalf("the watch ended before %s: %v", text, w.err)
			}
			if strings.Contains(line, text) {
				return
			}
		case <-limit.C:
			t.Fatalf("no event of %s", text)
		}
	}
}

// unixTeam is users of a system that only the nodes see: their /etc/passwd and
// /etc/group are others than this machine's.
type unixTeam struct {
	passwd, group string // files
	members       []*member
}

// newUnixTeam returns n users in three groups; nil if the tests may not have
// processes of other users.
func newUnixTeam(t *testing.T, n int) *unixTeam {
	t.Helper()
	if os.Getuid() != 0 {
		t.Log("without root, there are only the people of the issuer")
		return nil
	}
	const firstID = 30_000
	colours := []string{"red", "green", "blue"}
	team := &unixTeam{passwd: filepath.Join(t.TempDir(), "passwd"), group: filepath.Join(t.TempDir(), "group")}
	passwd, inGroup := "root:x:0:0:root:/root:/bin/sh\n", make(map[string][]string)
	for i := range n {
		name, primary := fmt.Sprintf("user-%03d", i), i%len(colours)
		passwd += fmt.Sprintf("%s:x:%d:%d::/:/bin/sh\n", name, firstID+i, firstID+primary)
		groups := []string{"dev", "unix:" + colours[primary]}
		if i%10 == 0 { // and in another one
			second := colours[(primary+1)%len(colours)]
			inGroup[second] = append(inGroup[second], name)
			groups = append(groups, "unix:"+second)
		}
		slices.Sort(groups)
		team.members = append(team.members, &member{name: "staff/unix:" + name, user: "unix:" + name, groups: groups, uid: uint32(firstID + i)})
	}
	group := "root:x:0:\n"
	for i, colour := range colours {
		group += fmt.Sprintf("%s:x:%d:%s\n", colour, firstID+i, strings.Join(inGroup[colour], ","))
	}
	check(t, os.WriteFile(team.passwd, []byte(passwd), 0o644))
	check(t, os.WriteFile(team.group, []byte(group), 0o644))
	return team
}

func (u *unixTeam) client() string {
	return `{name: staff, people: {prefix: "unix:"}, match: [{unixGroup: red}, {unixGroup: green}, {unixGroup: blue}], ` +
		`grants: [{cluster: lab, credential: broker, policy: reader, ` +
		`impersonate: {user: "{person}", groups: [dev], groupsFrom: {prefix: "unix:", allow: ["*"]}}}]}`
}

func (u *unixTeam) people() []*member {
	if u == nil {
		return nil
	}
	return u.members
}

// launcher returns a command prefix that runs a command on the users' system.
func (u *unixTeam) launcher() []string {
	if u == nil {
		return nil
	}
	const script = `mount --bind "$1" /etc/passwd && mount --bind "$2" /etc/group && shift 2 && exec "$@"`
	return []string{"unshare", "--mount", "sh", "-c", script, "sh", u.passwd, u.group}
}

// dialAs connects to a Unix socket as another user, which only this thread
// becomes, and for only that long. It must not end: the processes that it has
// started would end with it (PR_SET_PDEATHSIG).
func dialAs(ctx context.Context, uid uint32, socket string) (net.Conn, error) {
	runtime.LockOSThread()
	if err := actAs(uid); err != nil {
		runtime.UnlockOSThread()
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err := actAs(0); err != nil {
		return nil, err // on a thread that stays locked
	}
	runtime.UnlockOSThread()
	return conn, err
}

// actAs changes the thread's effective user.
func actAs(uid uint32) error {
	const same = ^uintptr(0)
	if _, _, errno := syscall.RawSyscall(syscall.SYS_SETRESUID, same, uintptr(uid), same); errno != 0 {
		return fmt.Errorf("become user %d: %w", uid, errno)
	}
	return nil
}
