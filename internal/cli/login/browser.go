package login

import (
	"context"
	"os"
	"os/exec"
	"runtime"
)

// Browser returns how to open a page in the browser of the person at this
// machine. It returns nil if there is none, as in an SSH session. The variable
// BROWSER names another program.
func Browser() func(ctx context.Context, url string) error {
	return browser(runtime.GOOS, os.Getenv, exec.LookPath)
}

// UnderWSL reports whether this is Linux under Windows. A browser there is usually Windows', and
// its connections are relayed by another user's process, which a login refuses.
func UnderWSL() bool { return os.Getenv("WSL_DISTRO_NAME")+os.Getenv("WSL_INTEROP") != "" }

func browser(system string, env func(string) string, look func(string) (string, error)) func(ctx context.Context, url string) error {
	var command []string
	switch {
	case env("BROWSER") != "":
		command = []string{env("BROWSER")}
	case system == "windows":
		command = []string{"rundll32", "url.dll,FileProtocolHandler"}
	case system == "darwin" && env("SSH_CONNECTION") == "":
		command = []string{"open"}
	case env("DISPLAY") != "" || env("WAYLAND_DISPLAY") != "":
		command = []string{"xdg-open"}
	default:
		return nil
	}
	if _, err := look(command[0]); err != nil {
		return nil
	}
	return func(ctx context.Context, url string) error {
		// It outlives the login, and none of its output may get into this process's.
		cmd := exec.CommandContext(context.WithoutCancel(ctx), command[0], append(command[1:], url)...)
		if err := cmd.Start(); err != nil {
			return err
		}
		return cmd.Process.Release()
	}
}
