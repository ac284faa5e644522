package identify

import (
	"container/list"
	"sync"
)

// tokenCache remembers the most recently used ID tokens that were verified, by their SHA-256. It is
// safe for concurrent use.
type tokenCache struct {
	limit int // in bytes

	mu     sync.Mutex
	bytes  int                      // guarded by mu: the size of all tokens, see [idToken.bytes]
	tokens map[digest]*list.Element // guarded by mu
	used   *list.List               // guarded by mu: holds cachedToken values, the most recently used first
}

type cachedToken struct {
	sum   digest
	token *idToken
}

func newTokenCache(limit int) *tokenCache {
	return &tokenCache{limit: limit, tokens: make(map[digest]*list.Element), used: list.New()}
}

// get returns the token with the digest, nil if it is not there.
func (c *tokenCache) get(sum digest) *idToken {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.tokens[sum]
	if e == nil {
		return nil
	}
	c.used.MoveToFront(e)
	return e.Value.(cachedToken).token
}

// put caches the token, replacing any with the same digest.
func (c *tokenCache) put(sum digest, token *idToken) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.tokens[sum]; e != nil {
		c.remove(e)
	}
	c.tokens[sum] = c.used.PushFront(cachedToken{sum, token})
	c.bytes += token.bytes()
	for c.bytes > c.limit && c.used.Len() > 1 {
		c.remove(c.used.Back())
	}
}

// remove forgets a token. c.mu is held.
func (c *tokenCache) remove(e *list.Element) {
	gone := c.used.Remove(e).(cachedToken)
	delete(c.tokens, gone.sum)
	c.bytes -= gone.token.bytes()
}
