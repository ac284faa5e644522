package daemonuser

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
)

// Do calls f while the whole process acts as the user, and returns f's error. Root remains the
// saved user ID, which execve(2) discards, so programs that f starts cannot get it back. A nil
// User changes nothing.
func (u *User) Do(f func() error) (err error) {
	if u == nil {
		return f()
	}
	uid := os.Getuid()
	gid := os.Getgid()
	egid := os.Getegid()
	environment := os.Environ()
	groups, err := os.Getgroups()
	if err != nil {
		return err
	}
	defer func() {
		setEnvironment(environment)
		restoreErr := errors.Join(syscall.Setresuid(uid, 0, 0), syscall.Setresgid(gid, egid, egid), syscall.Setgroups(groups))
		if err == nil {
			err = restoreErr
		}
	}()
	if err := u.become(); err != nil {
		return fmt.Errorf("cannot switch to the user %s: %w: run this command as that user", u.Name, err)
	}
	setEnvironment(u.environment(environment))
	return f()
}

func (u *User) become() error {
	if err := syscall.Setgroups(u.Groups); err != nil {
		return err
	}
	if err := syscall.Setresgid(u.GID, u.GID, u.GID); err != nil {
		return err
	}
	return syscall.Setresuid(u.UID, u.UID, 0)
}

// inherited are the prefixes of the variables that are kept, to find programs and reach the network.
// Root's other variables may hold credentials, which the daemon does not have and its user must not get.
var inherited = []string{
	"PATH=", "LANG=", "LC_", "TZ=", "SSL_CERT_", "HTTP_PROXY=", "HTTPS_PROXY=", "NO_PROXY=", "KUBERNETES_SERVICE_",
	"CREDENTIALS_DIRECTORY=",
}

// environment returns the user's environment, given root's.
func (u *User) environment(root []string) []string {
	own := []string{"HOME=" + u.Home, "USER=" + u.Name, "LOGNAME=" + u.Name}
	for _, variable := range root {
		for _, prefix := range inherited {
			if strings.HasPrefix(strings.ToUpper(variable), prefix) {
				own = append(own, variable)
			}
		}
	}
	return own
}

func setEnvironment(variables []string) {
	os.Clearenv()
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		_ = os.Setenv(name, value) // it fails only for an empty name
	}
}
