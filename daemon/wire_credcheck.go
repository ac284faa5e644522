package daemon

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/daemon/credcheck"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var checkingCredentials = guard.At("check of refused credentials")

// checkCredentials begins to check the credentials that a cluster has refused for some request.
func checkCredentials(d *Daemon) {
	o := credcheck.Options{Log: d.log.Named("credential"), Event: d.events.Add}
	o.Check = func(ctx context.Context, use credcheck.Use) (bool, error) {
		return checkCredential(ctx, d.current.Load(), use)
	}
	checkingCredentials.Loop(d.background, &d.work, func() { d.refusals.Run(d.background, o) })
}

// checkCredential is [credcheck.Options].Check.
func checkCredential(ctx context.Context, g *generation, use credcheck.Use) (refused bool, err error) {
	granted := slices.ContainsFunc(g.config.Clients, func(c config.Client) bool {
		return slices.ContainsFunc(c.Grants, func(g config.Grant) bool { return g.Credential == use.Credential && g.Cluster == use.Cluster })
	})
	if !granted { // a reload has removed the last grant
		return false, nil
	}
	status, err := g.cluster(use.Cluster).Route().Authenticate(auth.Unattended(ctx), g.credentials[use.Credential].live)
	if err == nil && status >= http.StatusInternalServerError {
		err = errors.New(http.StatusText(status))
	}
	return status == http.StatusUnauthorized, err
}
