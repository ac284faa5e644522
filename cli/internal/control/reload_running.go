package control

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// ReloadIfRunning reloads the process that uses a configuration file, and waits for the result. The
// process would notice the change by itself, but would report a failure only in its log.
func ReloadIfRunning(ctx context.Context, s command.Streams, file string) error {
	socket, unreachable := SocketOf(file)
	if unreachable != nil {
		fmt.Fprintln(s.Err, "If kuberelay is running, it reloads the configuration within seconds.")
		return nil
	}
	client := NewClient(socket)
	defer client.Close()
	switch _, err := client.Reload(ctx, false); {
	case errors.Is(err, admin.ErrNotRunning):
		return nil
	case err != nil && needsRestart(ctx, client):
		return fmt.Errorf("the files are written, but the running kuberelay does not use them yet: %w", err)
	case err != nil:
		return fmt.Errorf("the files are written, but the running kuberelay does not use them yet: %w\nCorrect that, and run kuberelay reload%s",
			err, configfile.Flag(file))
	}
	fmt.Fprintln(s.Err, "The running kuberelay has reloaded the configuration.")
	status, _ := client.Status(ctx) // the reload has succeeded in any case
	for _, f := range status.Files {
		fmt.Fprintln(s.Err, message.OneLine("warning: the "+f.What+" "+f.Path+" cannot be used: "+f.Error))
	}
	if status.Config != nil && len(status.Config.NeedRestart) > 0 {
		fmt.Fprintf(s.Err, "These changes wait for a restart: %s. To apply them: %s\n",
			message.OneLine(strings.Join(status.Config.NeedRestart, ", ")), configfile.RestartCommand(file))
	}
	return nil
}

// needsRestart reports whether only a restart applies the file that the process has just rejected.
func needsRestart(ctx context.Context, client *admin.Client) bool {
	status, err := client.Status(ctx)
	return err == nil && status.Config != nil && status.Config.LastReload.OnlyByRestart()
}
