package setupcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// compare prints what a reload would do if a file replaced the one in effect.
func compare(ctx context.Context, s command.Streams, client *admin.Client, file string) error {
	content, err := strictyaml.ReadFile(file)
	if err != nil {
		return err
	}
	changes, err := client.Compare(ctx, content)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(s.Out, comparisonText("A reload", changes))
	return err
}

// comparisonText arranges the lines of [configdiff.Plan.Preview]. subject is what makes the changes.
func comparisonText(subject string, changes []string) string {
	var permissions, access, remarks string
	for _, change := range changes {
		switch {
		case strings.HasPrefix(change, configdiff.AboutRejection):
			return "A reload would be rejected, and apply none of the changes:\n  " +
				strings.TrimPrefix(change, configdiff.AboutRejection)
		case strings.HasPrefix(change, configdiff.AboutAccess):
			access += "\n  " + message.OneLine(strings.TrimPrefix(change, configdiff.AboutAccess))
		case strings.HasPrefix(change, configdiff.AboutWaiting):
			remarks += "\nThese fields take effect only at the next restart: " +
				strings.TrimPrefix(change, configdiff.AboutWaiting)
		case strings.HasPrefix(change, configdiff.AboutRecordings):
			remarks += "\nAfter a reload, " + change + "."
		default:
			permissions += "\n  " + message.OneLine(change) // names in rules may have any character
		}
	}
	var lists []string
	if permissions != "" {
		lists = append(lists, subject+" changes permissions:"+permissions)
	}
	if access != "" {
		lists = append(lists, subject+" changes settings that can affect access:"+access)
	}
	if len(lists) == 0 {
		return subject + " changes nobody's permissions." + remarks
	}
	return strings.Join(lists, "\n") + remarks
}
