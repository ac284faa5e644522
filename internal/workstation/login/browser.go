package login

import (
	"context"
	"os"
	"os/exec"
	"runtime"
)

// Browser returns a function that opens a URL in the local browser, or nil if there is no browser, as in
// an SSH session. The variable BROWSER overrides the program.
func Browser() func(ctx context.Context, url string) error {
	return browser(runtime.GOOS, os.Getenv, exec.LookPath)
}

// UnderWSL reports whether this is Windows Subsystem for Linux. The browser then usually runs on Windows,
// and a process of another user relays its connections, so the callback refuses them.
func UnderWSL() bool { return os.Getenv("WSL_DISTRO_NAME")+os.Getenv("WSL_INTEROP") != "" }

func browser(
	system string, env func(string) string, look func(string) (string, error),
) func(ctx context.Context, url string) error {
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
		// The browser outlives the login, and must not write to this process's output.
		cmd := exec.CommandContext(context.WithoutCancel(ctx), command[0], append(command[1:], url)...)
		if err := cmd.Start(); err != nil {
			return err
		}
		return cmd.Process.Release()
	}
}
