package setupcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// announceNewAuthority says what a new CA breaks, before anything is changed.
func announceNewAuthority(ctx context.Context, out io.Writer, file string, fromBundle bool) error {
	cfg, err := configfile.Read(file)
	if err != nil {
		return err
	}
	text := "This replaces the installation's CA immediately. Every kubeconfig for it must then be replaced,\n" +
		"even one with a token or a login, because it trusts the old CA. Users' certificates stop working.\n"
	if configfile.LacksCAKey(file) && fromBundle { // the sender has listed the certificates
		_, err = io.WriteString(out, text+"\n")
		return err
	}
	if configfile.LacksCAKey(file) {
		text += "This host does not have the old CA key. From now on, it is the one that issues certificates and bundles.\n"
	}
	all, readErr := control.RecordedCertificates(ctx, cfg, file)
	if readErr != nil {
		text += "warning: " + message.OneLine(readErr.Error()) + "\n"
	}
	// Keep untrusted certificates in the list: after an interrupted rotation, their users still need a
	// new kubeconfig.
	all = slices.DeleteFunc(all, func(c issued.Certificate) bool {
		return c.State == issued.Expired || c.State == issued.Revoked
	})
	if len(all) > 0 {
		text += "These certificates are on record:\n\n" + control.CertificatesTable(all)
	}
	_, err = io.WriteString(out, text+"\n")
	return err
}

// confirmNewAuthority asks the person at a terminal.
func confirmNewAuthority(in io.Reader, out io.Writer) error {
	fmt.Fprint(out, "Type yes to replace the CA: ")
	if answer, _ := bufio.NewReader(in).ReadString('\n'); strings.TrimSpace(answer) != "yes" {
		return errors.New("not confirmed: nothing was changed")
	}
	return nil
}

// afterNewAuthority says what is left to do on the host that has created the CA.
func afterNewAuthority(file string) string {
	text := "\nLeft to do:\n"
	if cfg, err := configfile.Read(file); err == nil && cfg.Host != nil {
		text += "- Give every other host the new CA. Until then, it accepts the old certificates:\n" +
			"    kuberelay hosts update --new-authority" + configfile.Flag(file) + "\n"
	}
	return text + "- Give every user a new kubeconfig. The second command is for those with a token:\n" +
		"    kuberelay kubeconfig --client=NAME" + configfile.Flag(file) + "\n" +
		"    kuberelay users reissue NAME --write-kubeconfig=FILE" + configfile.Flag(file) + "\n"
}
