package login

import (
	"bufio"
	"fmt"
	"net/url"
	"strings"
)

// A browser in Windows under WSL, outside a container or on another machine cannot deliver the issuer's
// response, or does so as another user. The person can then paste the URL from the browser's address bar.

// offerPaste returns instructions for passing the browser's final URL to this login, and starts reading
// the keyboard. A login that the browser completes by itself never reads the keyboard.
func (c *callback) offerPaste() string {
	if c.Keyboard == nil {
		return "copy its address, and run here as the same user: curl 'ADDRESS'"
	}
	c.reading.Do(func() { callbackGuard.Go(c.readPasted, func() {}) })
	return "paste its address into the terminal where you started the login"
}

// readPasted takes responses from the keyboard. A read cannot be interrupted, so it ends with the next
// line after the login, or with the process.
func (c *callback) readPasted() {
	for lines := bufio.NewScanner(c.Keyboard); lines.Scan() && c.ctx.Err() == nil; {
		text := strings.TrimSpace(lines.Text())
		u, err := url.Parse(text)
		switch {
		case text == "":
			continue
		case err != nil || !u.Query().Has("state") || u.Path != callbackPath:
			fmt.Fprintf(c.Terminal, "That is not the issuer's response. Log in first, and then paste the address that begins with %s?\n",
				c.redirectURI())
			continue
		}
		v := c.current.Load()
		if why := c.mismatch(v, u.Query()); why != "" {
			fmt.Fprintf(c.Terminal, "That address belongs to another login: %s. Log in at this page:\n\n  %s\n\n", why, v.page)
			continue
		}
		if !v.answered.CompareAndSwap(false, true) {
			return
		}
		e, err := c.exchange(v, u.Query())
		next, again := v.reduced(err)
		if !again {
			c.finish(e, err)
			return
		}
		fmt.Fprintf(c.Terminal, "The issuer needs another request. Open this page, and paste the address at which it ends:\n\n  %s\n\n",
			c.begin(next).page)
	}
}
