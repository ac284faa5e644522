package auth

import (
	"encoding/json"
	"errors"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// maxSavedLogin bounds the file of a saved login.
const maxSavedLogin = 4 << 20

var errLoggedOut = errors.New("the saved login is deleted or damaged: run kuberelay login")

// savedLogin is the file in which kuberelay login keeps its tokens, as it was last read. The zero value is for
// any other source. The file is not among the kubeconfig's, because a change of those ends the backoff of a failing
// plugin, and the plugin itself writes the file even when it fails.
type savedLogin struct {
	path  string
	token source.Identity // of the header with its ID token; zero if the file is missing or damaged
	ended bool            // the file has lost its token while this process ran
}

func readLogin(path string) savedLogin {
	login := savedLogin{path: path}
	var saved struct {
		IDToken string `json:"idToken"`
	}
	text, err := fileperm.ReadSecret(path, maxSavedLogin)
	if err == nil && json.Unmarshal(text, &saved) == nil && saved.IDToken != "" {
		login.token = source.Identify("Bearer " + saved.IDToken)
	}
	return login
}

// loginHolds reports whether the saved login, if there is one, is as followLogin last saw it. It takes no lock.
func (k *keeper) loginHolds() bool {
	seen := k.loginSeen.Load()
	return seen == nil || seen.Holds()
}

// followLogin drops the plugin's token once the saved login has another one, or none. The plugin then provides the new
// token when it is needed. A fetch that is still running may return the previous token, so its result is dropped
// too. The caller holds the lock for reading the files.
func (k *keeper) followLogin() {
	k.mu.Lock()
	s := k.loaded.source
	k.mu.Unlock()
	if s.login.path == "" {
		k.loginSeen.Store(nil)
		return
	}
	current := filestate.Look([]string{s.login.path})
	if seen := k.loginSeen.Load(); seen != nil && seen.Unchanged(&current) {
		return
	}
	defer k.loginSeen.Store(&current) // only once the change is in effect
	login := readLogin(s.login.path)
	if login.token == s.login.token || k.keepIfInUse(s, login) {
		return
	}
	login.ended = login.token == source.Identity{}
	if login.ended {
		k.log.Info("the saved login is deleted or damaged, so its token is no longer used")
	}
	k.publish(func() { k.loaded.source = &sourceState{Source: s.Source, login: login} })
}

// keepIfInUse records a saved login whose token the source has already, as after its own refresh. It reports whether
// that is so.
func (k *keeper) keepIfInUse(s *sourceState, login savedLogin) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if s.credential == nil || source.Identify(s.credential.Authorization.Reveal()) != login.token {
		return false
	}
	s.login = login
	return true
}
