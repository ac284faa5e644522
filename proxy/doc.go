// Package proxy is the data path: a [Handler] serves the requests of one listener. It is part
// of kuberelay's implementation; to embed kuberelay, use package daemon.
//
// A request passes through three parts, which are packages in internal/proxy:
//
//   - admission finds out who the client is and whether it may make the request, and serves
//     kuberelay's own endpoints. Its result is the admitted request.
//   - forward takes that request to an API server, to another one if need be, and the
//     response back.
//   - resume does the same for watches and followed logs, which outlive their API server.
//
// This package connects the three, and records what becomes of each request: for metrics and
// the access log through a [Recorder], and as spans through [Tracing].
//
// # Programs written for v0.0.1
//
// Such programs may need the changes below. Names that have only moved, such as auth.As and
// proxy.Target, still compile and are marked deprecated.
//
//   - admin.Client.Drain, Undrain and admin.Operations.Drain return (DrainEffect, error).
//   - admin.Client.Unrevoke and admin.Operations.Unrevoke return (lifted bool, err error).
//   - balancer.Pool.Retry(exempt) is Retry(exempt, nil).
//   - auth.CredentialOptions.Post is a source.Post, with the same signature.
//   - In place of gossip.Options.Knows, call Mesh.Know with the upstreams' IDs.
//   - proxy.Flight is flight.Flight[*proxy.Caller], and its End is Done.
//   - proxy.Registry.Review is Revoke.
//   - Registry.Abandon, Cut and Leave are End(ctx, flight.AtUpstream(cluster, id), how) with
//     flight.Abandon, flight.Cut and flight.Drain(why); cluster is the *proxy.Cluster.
//   - Registry.LeaveCluster and EndCluster are End(ctx, flight.To(cluster), how) with
//     flight.Drain(why) and flight.Refuse(why).
//   - Registry.EndAnonymous is End(ctx, flight.Anonymous(listener), flight.Refuse(why)).
//   - Registry.Drain and Abort are End(ctx, flight.Match{}, how) with flight.Stop and flight.Abort.
//   - proxy.Cluster.Retry is Cluster.Pool.Config().Retry.
//   - proxy.Grant{Cluster: …} is proxy.Grant{Terms: proxy.Terms{Cluster: …}}.
//   - Convert an auth.AllowedImpersonation for proxy.Client.Allowed with header.Allowed(allowed).
//   - An implementation of proxy.Groups needs the method Own.
//   - admin.ConfigStatus, proxy.Handler, proxy.Options and proxy.Record cannot be compared with ==;
//     compare their fields.
//   - The numbers of health.Reset to health.WrongCluster and the text of config.StatelessWarning
//     have changed; use the names.
package proxy
