package auth

import (
	"encoding/json"
	"errors"
	"io/fs"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// savedLogin is the file in which kuberelay login keeps its tokens, as it was last read. The zero value is for
// any other source. The file is not among the kubeconfig's, because a change of those ends the backoff of a failing
// plugin, and the plugin itself writes the file even when it fails.
type savedLogin struct {
	path    string
	since   string          // when the person logged in, which a refresh keeps; a file may lack it
	token   source.Identity // of the header with its ID token
	problem string          // why the file has no login; "" if it has one
}

func readLogin(path string) savedLogin {
	var saved struct {
		Since        string `json:"since"`
		IDToken      string `json:"idToken"`
		RefreshToken string `json:"refreshToken"`
	}
	text, err := fileperm.ReadSecret(path, bounded.File)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return savedLogin{path: path, problem: "you have logged out"}
	case err != nil, json.Unmarshal(text, &saved) != nil, saved.IDToken == "" && saved.RefreshToken == "":
		return savedLogin{path: path, problem: "the saved login cannot be used"}
	}
	return savedLogin{path: path, since: saved.Since, token: source.Identify("Bearer " + saved.IDToken)}
}

// isRefreshOf reports whether only the tokens of an earlier login are new.
func (l savedLogin) isRefreshOf(earlier savedLogin) bool {
	return l.since != "" && l.since == earlier.since
}

// loginHolds reports whether the saved login, if there is one, is as followLogin last saw it. It takes no lock.
func (k *keeper) loginHolds() bool {
	seen := k.loginSeen.Load()
	return seen == nil || seen.Holds()
}

// followLogin drops the plugin's token after a login or a logout. A fetch that is still running may return the previous
// token, so its result is dropped too. After a logout, the plugin does not run until the next login, because it would
// start one by itself, in a terminal that nobody looks at. The caller holds the lock for reading the files.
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
	if login == s.login || login.isRefreshOf(s.login) || k.keepIfInUse(s, login) {
		return
	}
	next := &sourceState{Source: s.Source, login: login}
	if login.problem == "" {
		k.log.Info("using a new login")
	} else {
		k.log.Warn("requests fail until you run kuberelay login", zap.String("reason", login.problem))
		advice := login.problem + ": " + k.howToLogIn()
		next.unusable = permanentError{unavailable.LoggedOut.Wrap(errors.New(advice)), advice}
	}
	k.publish(func() { k.loaded.source = next })
}

// howToLogIn returns the advice for a person whose saved login has ended.
func (k *keeper) howToLogIn() string { return "run " + k.login() + " in a terminal, then try again" }

// keepIfInUse records a saved login whose token the source has already, as after its plugin has logged in. It reports
// whether that is so.
func (k *keeper) keepIfInUse(s *sourceState, login savedLogin) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if s.credential == nil || source.Identify(s.credential.Authorization.Reveal()) != login.token {
		return false
	}
	s.login = login
	return true
}
