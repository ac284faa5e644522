package setupcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// compare prints what a reload would do if a file replaced the one in effect.
func compare(ctx context.Context, s command.Streams, client *admin.Client, file string) error {
	content, err := strictyaml.ReadFile(file)
	if err != nil {
		return err
	}
	preview, err := client.Compare(ctx, content)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(s.Out, comparisonText("A reload", preview))
	return err
}

// comparisonText formats a preview. subject is what makes the changes.
func comparisonText(subject string, p admin.Preview) string {
	if p.Rejection != "" {
		return "A reload would be rejected, and apply none of the changes:\n  " + p.Rejection
	}
	var permissions, access, remarks string
	for _, change := range p.Permissions {
		permissions += "\n  " + message.OneLine(change) // names in rules may have any character
	}
	for _, setting := range p.Access {
		access += "\n  " + message.OneLine(setting)
	}
	for _, effect := range p.Recordings {
		remarks += "\nAfter a reload, " + effect + "."
	}
	if len(p.Waiting) > 0 {
		remarks += "\nThese fields take effect only at the next restart: " + strings.Join(p.Waiting, ", ")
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
