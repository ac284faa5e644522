package docs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// What to do with commands that do not end by themselves. A daemon keeps
// running until the reader starts another one, or the document ends if it is a
// user's own; then it is stopped with Ctrl-C. A command that only shows changes
// is stopped after its first output.
var (
	daemon = regexp.MustCompile(`^(\S*/)?kuberelay (proxy|serve)\b|^kubectl relay\b`)
	shows  = regexp.MustCompile(` --watch\b`)
	behind = regexp.MustCompile(`&\s*(#.*)?$`) // goes on by itself
)

// status matches what the sandbox's curl prints after each response, because
// curl itself also succeeds if the request is refused.
var status = regexp.MustCompile(`(?m)^HTTP ([0-9]{3})$`)

var requestID = regexp.MustCompile(`\b[0-9a-f]{10}\b`)

// reader follows the instructions in the documents.
type reader struct {
	box       *sandbox
	terminals map[string]*shell // by user or machine; for the current document
	machines  *machines         // nil unless the document takes place on several
	daemon    *command
	last      []*command // of the previous block
}

func TestDocumentedCommands(t *testing.T) {
	all := documents(t)
	if inside == nil {
		var unread []string
		for _, d := range all {
			for _, b := range d.blocks {
				if b.runs() {
					unread = append(unread, b.String())
				}
			}
		}
		t.Skipf("%s: not run are the commands at %s", whyNot, strings.Join(unread, ", "))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	check(t, inside.start(ctx))
	r := &reader{box: inside}
	for _, d := range all {
		t.Run(strings.NewReplacer("docs/", "", ".md", "").Replace(d.file), func(t *testing.T) { r.read(ctx, t, d) })
		if t.Failed() {
			return // later documents depend on it
		}
	}
	if r.daemon == nil || r.daemon.interrupt() != nil {
		t.Error("there is no daemon at the end")
	}
}

// read follows a whole document, in new terminals.
func (r *reader) read(ctx context.Context, t *testing.T, d document) {
	r.terminals, r.machines = map[string]*shell{}, nil
	if d.file == service || d.file == recoveryPage {
		r.machines = &machines{box: r.box}
		defer func() { check(t, r.machines.stop(ctx)) }()
		check(t, r.machines.start(ctx))
	}
	if d.file == usersPage {
		check(t, r.box.giveKubeconfigs(ctx))
	}
	var changed *changes
	if d.file == recoveryPage {
		changed = startChanges(ctx, t, r)
		defer changed.finish(t)
	}
	for _, b := range d.blocks {
		if t.Failed() {
			break
		}
		err := r.do(ctx, t, b)
		if err == nil && d.file == usersPage {
			err = r.checkUsers(ctx, t, b)
		}
		if err == nil && changed != nil {
			err = changed.after(ctx, t, b)
		}
		if err != nil {
			t.Errorf("%s: %v", b, err)
		}
	}
	if d.file == tutorial {
		if files, err := r.box.withAdministratorsKey(); files != "" || err != nil {
			t.Errorf("the administrator's key is left in %s: %v", files, err)
		}
	}
	for user, s := range r.terminals {
		if r.daemon != nil && r.daemon.s == s && strings.Contains(r.daemon.text, "kuberelay serve") {
			continue
		}
		if r.daemon != nil && r.daemon.s == s {
			r.daemon = nil
		}
		if err := s.close(); err != nil {
			t.Errorf("the terminal of %s: %v", user, err)
		}
	}
	check(t, r.box.restore(ctx))
}

// do runs or applies a block.
func (r *reader) do(ctx context.Context, t *testing.T, b block) error {
	if _, output := b.marks["output"]; output {
		return compare(b.lines, r.last)
	}
	user, root := cmp.Or(b.marks["as"], "root"), "/"
	if r.machines != nil {
		user = cmp.Or(b.marks["on"], machineNames[0])
		root = r.machines.path(user, "root")
	}
	for _, how := range []string{"file", "append", "add"} {
		if path := b.marks[how]; path != "" {
			return edit(how, filepath.Join(root, path), b.lines)
		}
	}
	if !b.runs() {
		return nil
	}
	s := r.terminals[user]
	if s == nil {
		var err error
		if r.machines != nil {
			s, err = r.machines.terminal(user)
		} else {
			s, err = r.box.terminal(user, b.file)
		}
		if err != nil {
			return err
		}
		r.terminals[user] = s
	}
	r.last = nil
	for _, text := range b.commands() {
		began := time.Now()
		switch {
		case isAct(text):
			if err := r.act(ctx, text); err != nil {
				return fmt.Errorf("%s: %w", text, err)
			}
			continue
		case b.excepted(text):
			t.Logf("%s: not run: %s", b, text)
			continue
		case strings.HasPrefix(text, "kuberelay approve "): // the reader copies the ID from the list before
			text = requestID.ReplaceAllString(text, requestID.FindString(r.last[len(r.last)-1].printed().stdout))
		}
		c, err := r.enter(ctx, s, text)
		if c != nil {
			r.last = append(r.last, c)
		}
		if err != nil {
			return fmt.Errorf("%s typed:\n\t%s\n%w%s", user, text, err, r.after(c))
		}
		t.Logf("%s: %s typed, for %v: %s", b, user, time.Since(began).Round(10*time.Millisecond), text)
		t.Log(c.printed().clipped(200))
	}
	return nil
}

// edit puts a block's lines into a file, in the way that its mark says.
func edit(how, path string, lines []string) error {
	text := strings.Join(lines, "\n") + "\n"
	if how == "file" {
		return os.WriteFile(path, []byte(text), 0o644)
	}
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if how == "append" {
		return os.WriteFile(path, append(old, text...), 0o644)
	}
	at := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(lines[0]) + `( +#.*)?\n(  .*\n)*`).FindIndex(old)
	if at == nil {
		return fmt.Errorf("%s has no line %q", path, lines[0])
	}
	return os.WriteFile(path, slices.Concat(old[:at[0]], []byte(text), old[at[1]:]), 0o644)
}

// after returns the output of a command and of the daemon, for a failure
// message.
func (r *reader) after(c *command) (text string) {
	if c != nil {
		text += "\n" + c.printed().clipped(2000)
	}
	if r.daemon != nil && r.daemon != c {
		text += "\n" + r.daemon.text + ": " + r.daemon.printed().clipped(2000)
	}
	if r.machines != nil {
		text += r.machines.logs()
	}
	return text
}

// enter types a command and waits for as long as a person would.
func (r *reader) enter(ctx context.Context, s *shell, text string) (*command, error) {
	beside := behind.MatchString(text) && strings.Contains(text, " --port=") // a client of the daemon
	if daemon.MatchString(text) && r.daemon != nil && !beside {
		if err := r.daemon.interrupt(); err != nil {
			return nil, fmt.Errorf("end %s before: %w", r.daemon.text, err)
		}
		r.daemon = nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	switch {
	case behind.MatchString(text):
		return s.run(text)
	case daemon.MatchString(text):
		c, err := s.begin(ctx, text)
		if err == nil {
			r.daemon = c
		}
		return c, err
	case shows.MatchString(text):
		c, err := s.begin(ctx, text)
		if err == nil {
			err = c.interrupt()
		}
		return c, err
	}
	c, err := s.run(text)
	if err != nil {
		return c, err
	}
	return c, errors.Join(answered(text, c.printed().stderr), promised(text, c.printed().stdout))
}

// answered returns an error unless all of a curl's requests succeeded.
func answered(text, stderr string) error {
	if !strings.HasPrefix(text, "curl ") {
		return nil
	}
	codes := status.FindAllStringSubmatch(stderr, -1)
	if len(codes) == 0 {
		return errors.New("curl does not say how it was answered")
	}
	for _, code := range codes {
		if code[1][0] != '2' {
			return errors.New("it is answered with " + code[0])
		}
	}
	return nil
}

// promised compares a command's output with what the comment behind it
// promises.
func promised(text, stdout string) error {
	for comment, want := range map[string]string{
		"# its state is DOWN": `"DOWN"`,
		"# it is DOWN":        "DOWN",
	} {
		if strings.HasSuffix(text, comment) && !strings.Contains(stdout, want) {
			return fmt.Errorf("there is no %s in what it prints", want)
		}
	}
	return nil
}

// compare looks for lines in the commands' output; if a line ends in …, for its
// beginning.
func compare(lines []string, commands []*command) error {
	var all []string
	for _, c := range commands {
		for line := range strings.Lines(c.printed().stdout) {
			all = append(all, strings.Join(strings.Fields(line), " "))
		}
	}
	for _, want := range lines {
		beginning, open := strings.CutSuffix(strings.Join(strings.Fields(want), " "), "…")
		found := false
		for _, line := range all {
			found = found || line == beginning || open && strings.HasPrefix(line, beginning)
		}
		if !found {
			return fmt.Errorf("the line %q was not printed, but\n%s", want, clip(strings.Join(all, "\n"), 2000))
		}
	}
	return nil
}

// act performs an action that a reader does by other means than a command.
func (r *reader) act(ctx context.Context, text string) error {
	switch {
	case strings.HasPrefix(text, "# … now kill -9 one of the API servers: the dots go on, without an x."):
		return r.killWhileDotsAreMade(ctx)
	case strings.HasPrefix(text, "# … kill one of the API servers."):
		if err := r.box.kill(0); err != nil {
			return err
		}
		return r.awaitState(ctx, "DOWN")
	case text == "# … copy an administrator's kubeconfig here.":
		return r.machines.lendKubeconfig()
	case strings.HasPrefix(text, "# … replace the machine "):
		return r.machines.replace(ctx, strings.TrimSuffix(strings.Fields(text)[5], ","))
	case strings.HasPrefix(text, "# … rebuild staging,"):
		return bash(ctx, r.machines.path(machineNames[0], "home"), "mv rebuilt.kubeconfig staging-admin.kubeconfig")
	case text == "# … run kuberelay init with an administrator's kubeconfig.":
		return r.initAsAdministrator(ctx)
	case text == "# … check out the repository.":
		return bash(ctx, r.machines.path(machineNames[0]), "cp root/etc/kuberelay/config.yaml home")
	}
	return errors.New("the tests do not know how: add it to (*reader).act")
}

// killWhileDotsAreMade kills a server while the previous command prints a dot
// for each successful request.
func (r *reader) killWhileDotsAreMade(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	dots := r.last[len(r.last)-1]
	more := func(than string) error {
		return until(ctx, func() error {
			if got := dots.printed().stdout; strings.Count(got, ".") < strings.Count(than, ".")+10 {
				return fmt.Errorf("no dots are made: %q after %q", got, than)
			}
			return nil
		})
	}
	// Requests before kuberelay listens print an x.
	if err := more(""); err != nil {
		return err
	}
	before := dots.printed().stdout
	if err := errors.Join(r.box.kill(0), r.awaitState(ctx, "DOWN"), more(before)); err != nil {
		return err
	}
	if later := strings.TrimPrefix(dots.printed().stdout, before); strings.Contains(later, "x") {
		return fmt.Errorf("requests failed: %s", later)
	}
	return nil
}

// awaitState waits until one API server has the state.
func (r *reader) awaitState(ctx context.Context, state string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return until(ctx, func() error {
		resp, err := http.Get("http://127.0.0.1:9801/api/v1/status")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err == nil && !strings.Contains(string(body), `"`+state+`"`) {
			err = fmt.Errorf("no API server is %s: %s", state, body)
		}
		return err
	})
}
