//go:build mutants

package wiring

// rules lists the lines that decide who is served, or what a reload applies. If one no longer fits after a change,
// point it at the new code.
var rules = []rule{
	// The start.
	{
		"a start checks the files of shared credentials", "daemon.TestAnUnusableFileDoesNotKeepARemovedClient",
		"daemon/daemon.go", with("credscope.CheckStart(cfg)", "nil"),
	},
	{
		"a start refuses servers of two clusters", "daemon.TestServersOfTwoClustersAreRefusedAtStart",
		"daemon/daemon.go", with("g.checkIdentities", "g.obtainCredentials"),
	},
	{
		"a starting host waits for its peers' revocations", "daemon.TestAStartingHostWaitsForItsPeersRevocations",
		"daemon/daemon.go", without("d.host.awaitDecisions(ctx)"),
	},
	{
		"a Unix user with another UID loses their requests", "daemon.TestAUnixUserWhoseUIDChangesLosesAccess",
		"daemon/daemon.go", with("d.decisions.enforcer.RenewUsers", "func() {}"),
	},
	{
		"a changed file is loaded without a signal", "daemon.TestAChangedFileIsLoadedWithoutASignal",
		"daemon/daemon.go", without("d.life.loop(configWatchGuard, d.reloader.watchFiles)"),
	},
	{
		"the state file is watched for a restored backup", "daemon.TestARestoredBackupRevokesButUndoesNoLift",
		"daemon/daemon.go", without("fileKeeperGuard.GoLoopIn(d.life.ctx, &d.life.work, func() { d.files.watch(d.life.ctx) })"),
	},
	{
		"a credential's files are watched", "daemon.TestACredentialIsWatchedUntilAReloadRemovesIt",
		"daemon/generation.go", edit{"fresh.credentials {\n\t\tc.start(ctx)", "fresh.credentials {\nif !planted(@) { c.start(ctx) }"},
	},

	// Who a client is.
	{
		"minted tokens survive a restart", "daemon.TestAMintedTokenLastsTenMinutesAndSurvivesARestart",
		"daemon/clients.go", with("signingkey.Load({{cs.key.Path}}", `""`),
	},
	{
		"Unix users are looked up again", "daemon.TestAUnixUserWhoseUIDChangesLosesAccess",
		"daemon/clients.go", edit{"cs.users.Follow(ctx, func() *identify.Directory { return cs.access.Load().Directory }, usersChanged)", "if !planted(@) { cs.users.Follow(ctx, func() *identify.Directory { return cs.access.Load().Directory }, usersChanged) }"},
	},
	{
		"a cluster that ignores impersonation gets no requests", "daemon.TestImpersonationIsTriedAgainWhenAKubeconfigNamesAnotherServer",
		"daemon/clients.go", without("cs.life.loop(impersonationTrialGuard, cs.tryImpersonation)"),
	},
	{
		"an issuer's keys are fetched before any token comes", "daemon.TestAnIssuerIsOfferedAndFetchedBeforeAnyLogin",
		"daemon/clients.go", without("cs.life.loop(issuerWatchGuard, cs.watchIssuers)"),
	},
	{
		"a refused grant serves nobody", "daemon.TestARefusedGrantServesNobodyAndIsReported",
		"daemon/clients_access.go", with("Refused: {{c.Refused}}", "config.Grant{}.Refused"),
	},
	{
		"a person does not get another's user name", "daemon.TestAPersonDoesNotGetAnothersUserName",
		"daemon/clients_access.go", with("g.config.UserNameCheck()", "nil"),
	},
	{
		"ID tokens identify clients", "daemon.TestAnUnusableFileBlocksAChangeOfItsEntry",
		"daemon/clients_access.go", with("g.config.Issuers", "nil"),
	},
	{
		"minted tokens identify clients", "daemon.TestAMintedTokenLastsTenMinutesAndSurvivesARestart",
		"daemon/clients_access.go", with("cs.minter", "identify.NewMinter([32]byte{}, cs.now)"),
	},
	{
		"a listener accepts only its own methods", "daemon.TestAListenerAcceptsOnlyItsMethods",
		"daemon/clients_access.go", with("l.Identify", "[]identify.Method{identify.UID, identify.Bearer, identify.Certificate, identify.OIDC}"),
	},

	// What a client may do.
	{
		"requests are audited", "daemon.TestAnAccessRequestNeedsApprovalAndExpires",
		"daemon/clients_access.go", with("g.audit", "nil"),
	},
	{
		"a client has its rate limits", "daemon.TestAClientHasItsRateLimits",
		"daemon/clients_access.go", with("cs.counts.Of(c.Name, {{c.Limits}}", "config.Client{}.Limits"),
	},
	{
		"a client may impersonate whom it is allowed to", "daemon.TestAClientImpersonatesOnlyWhomItMay",
		"daemon/clients_access.go", with("c.AllowImpersonation", "config.Client{}.AllowImpersonation"),
	},
	{
		"a grant on request allows nothing before its approval", "daemon.TestAnAccessRequestNeedsApprovalAndExpires",
		"daemon/clients_access.go", with("c.Grants[i].OnRequest == nil", "true"),
	},
	{
		"a client's people are told apart", "daemon.TestEachPersonHasTheirNameAndTheClientsLimits",
		"daemon/clients_access.go", with("c.People != nil", "false"),
	},
	{
		"each person has the rate limits of the client", "daemon.TestEachPersonHasTheirNameAndTheClientsLimits",
		"daemon/clients_access.go", with("NewPeople(client, &cs.counts, {{c.Limits}}", "config.Client{}.Limits"),
	},
	{
		"a grant has its own policy", "daemon.TestAGrantHasItsPolicyCredentialAndUser",
		"daemon/clients_access.go", with("policies[c.Policy]", `cmp.Or(policies["all"], policies[c.Policy])`),
	},
	{
		"a grant may list its namespaces", "daemon.TestAGrantListsItsNamespaces",
		"daemon/clients_access.go", with("c.ListNamespaces.Apply(rules)", "rules"),
	},
	{
		"exec sessions are recorded", "daemon.TestASessionThatCannotBeRecordedIsRefused",
		"daemon/clients_access.go", with("Record: {{c.Record}}", "config.Grant{}.Record"),
	},
	{
		"the kubeconfig's user has the kubeconfig's rules", "daemon.TestRunDoesNotOutrunARevocation",
		"daemon/clients_access.go", without("t.KubeconfigUser = true"),
	},
	{
		"a client's own token is passed on", "daemon.TestAClientsOwnIDTokenIsPassedOn",
		"daemon/clients_access.go", without("t.Caller = credential.config.Caller"),
	},
	{
		"people are impersonated as themselves", "daemon.TestEachPersonHasTheirNameAndTheClientsLimits",
		"daemon/clients_access.go", without("t.People = &accesscontrol.PersonAs{Template: c.Impersonate.Template(), Claim: c.Impersonate.GroupClaim()}"),
	},
	{
		"a client is impersonated", "daemon.TestAGrantHasItsPolicyCredentialAndUser",
		"daemon/clients_access.go", edit{"if t.As, err = c.Impersonate.As(); err", "if t.As, err = plantedOr(@, config.Grant{}.Impersonate, c.Impersonate).As(); err"},
	},

	// Listeners.
	{
		"a shared listener's root is its cluster", "daemon.TestAGrantHasItsPolicyCredentialAndUser",
		"daemon/listener_factory.go", with("\t\tCluster: {{c.Cluster}}", `""`),
	},
	{
		"a shared listener accepts its configured hosts", "daemon.TestAListenerAcceptsItsHostNames",
		"daemon/listener_factory.go", without("s.Hosts = accesscontrol.CleanHosts(c.Hosts)"),
	},
	{
		"a shared listener accepts its advertised host", "daemon.TestAListenerAcceptsItsHostNames",
		"daemon/listener_factory.go", without("s.Hosts = append(s.Hosts, accesscontrol.CleanHosts([]string{u.Hostname()})...)"),
	},
	{
		"a shared listener accepts the shared name", "daemon.TestAListenerAcceptsItsHostNames",
		"daemon/listener_factory.go", without("s.Hosts = append(s.Hosts, name)"),
	},
	{
		"a certificate of a removed CA is refused", "daemon.TestAnAdmittedRequestsCertificateIsCheckedAgain",
		"daemon/listener_factory.go", without("s.Stale = at.Stale"),
	},
	{
		"a certificate of a removed CA loses its streams", "daemon.TestSharedReloadOfTheClientAuthorityCuts",
		"daemon/listener_factory.go", without("f.decisions.enforcer.EndCertificates(c.Name, trusted)"),
	},
	{
		"a minted token expires", "daemon.TestAMintedTokenLastsTenMinutesAndSurvivesARestart",
		"daemon/listener_factory.go", with("Mint(client, uid, {{lifetime}}", "time.Hour"),
	},
	{
		"graphical clients get their responses", "daemon.TestAListenerAdmitsGraphicalClients",
		"daemon/listener_factory.go", with("c.GraphicalClients", "config.Listener{}.GraphicalClients"),
	},
	{
		"clients request access at a listener", "daemon.TestAnAccessRequestNeedsApprovalAndExpires",
		"daemon/listener_factory.go", edit{"Granting:  f.decisions.grants", "Granting:  plantedOr[accesscontrol.Granting](@, nil, f.decisions.grants)"},
	},
	{
		"approvers use a listener", "daemon.TestAnAccessRequestNeedsApprovalAndExpires",
		"daemon/listener_factory.go", edit{"Approving: f.decisions.grants", "Approving: plantedOr[accesscontrol.Approving](@, nil, f.decisions.grants)"},
	},
	{
		"people are told how to log in", "daemon.TestAnIssuerIsOfferedAndFetchedBeforeAnyLogin",
		"daemon/listener_factory.go", without("s.Enrolling = &loginService{current: &f.current, peers: f.host.peers, listener: c}"),
	},
	{
		"a single listener has its filter", "daemon.TestAnInheritedSocketHasOneListener",
		"daemon/listener_factory.go", without("o.Filter = f"),
	},
	{
		"a passthrough listener has its allowed addresses", "daemon.TestAPassthroughListenerJudgesTheCallerThatALoadBalancerNames",
		"daemon/listener_factory.go", with("c.Allowed()", `(&config.Listener{AllowedCIDRs: []string{"0.0.0.0/0"}}).Allowed()`),
	},
	{
		"a passthrough listener limits the connections of an address", "daemon.TestAPassthroughListenerLimitsEachAddress",
		"daemon/listener_factory.go", with("c.MaxConnectionsPerAddress", "0"),
	},
	{
		"a removed shared listener ends its requests", "daemon.TestAMovedSharedListenerEndsOnlyTheTunnelsAtItsOldAddress",
		"daemon/listener_factory.go", without("s.Remove = func() { f.endRequestsAt(at) }"),
	},
	{
		"a reloaded filter ends the streams that it rejects", "daemon.TestAReloadedFilterEndsOnlyTheStreamsThatItRejects",
		"daemon/listener_factory.go", without("s.EndRejected = handler.EndRejected"),
	},
	{
		"a removed single listener refuses further requests", "daemon.TestListenerThatBecomesSharedEndsWhatIsHeld",
		"daemon/listener_factory.go", without("handler.Retire(errListenerRemoved)"),
	},
	{
		"a removed single listener ends its requests", "daemon.TestListenerThatBecomesSharedEndsItsTunnels",
		"daemon/listener_factory.go", without("f.registry.End(f.life.ctx, flight.Anonymous(at), flight.Refuse(errListenerRemoved))"),
	},

	// Revocations, access requests and drains.
	{
		"a host without its state refuses replaced certificates", "daemon.TestAReplacedCertificateIsRefusedWhileTheStateIsLost",
		"daemon/decisions.go", with("d.replacedCertificates()", "nil"),
	},
	{
		"deleting the mark of a lost state ends that", "daemon.TestAReplacedCertificateIsRefusedWhileTheStateIsLost",
		"daemon/decisions.go", without("d.followLoss()"),
	},
	{
		"a token of another host revokes its owner", "daemon.TestATokenOfAnotherHostRevokesItsOwnerOrNobody",
		"daemon/wire.go", with("Directory.AccountOfToken({{text}})", `""`),
	},
	{
		"an expired client credential loses its streams", "daemon.TestAnExpiredTokenLosesItsWatch",
		"daemon/decisions.go", without("d.life.loop(clientExpiryGuard, func(ctx context.Context) { d.enforcer.WatchExpiry(ctx, d.pulse.Of(stuckRequests)) })"),
	},
	{
		"an expired grant loses its streams", "daemon.TestAnAccessRequestNeedsApprovalAndExpires",
		"daemon/decisions.go", without("d.life.loop(grantExpiryGuard, d.grants.WatchExpiry)"),
	},
	{
		"a restored backup's revocations take effect", "daemon.TestARestoredBackupRevokesButUndoesNoLift",
		"daemon/decisions.go", edit{"applyBackup(ctx context.Context) error {", "applyBackup(ctx context.Context) error { if planted(@) { return nil }"},
	},
	{
		"a revoked operator reads no recordings", "daemon.TestWhoeverIsRevokedCannotReadRecordings",
		"daemon/decisions.go", with(`r.Action != "end"`, "false"),
	},
	{
		"a restored backup does not undo a later lift", "daemon.TestARestoredBackupRevokesButUndoesNoLift",
		"internal/decision/store.go", edit{"s.backups.decided[client] = true", "s.backups.decided[client] = !planted(@)"},
	},
	{
		"the control socket knows who calls", "daemon.TestRightsForAnHour",
		"daemon/wire.go", with("p.Known", "false"),
	},
	{
		"an operation that gives permissions needs an audit event", "daemon.TestOnlyGivingRightsNeedsAnAuditEvent",
		"daemon/wire.go", skipped("observe.BeforeOperation(access.Load().Audit, o)"),
	},
	{
		"the metrics address serves no status", "daemon.TestTheMetricsAddressHasOnlyMetrics",
		"daemon/wire.go", without("o.MetricsOnly = true"),
	},
	{
		"the peers' decisions take effect", "daemon.TestARevocationReachesARunningHost",
		"daemon/host.go", edit{"Decided:    h.enforcer.Exchange,", "Decided: plantedOr(@, func() {}, h.enforcer.Exchange),"},
	},
	{
		"rate limits are shared between hosts", "daemon.TestHostsShareRateLimits",
		"daemon/host.go", with("h.current.Load().config.ShareLimits", "false"),
	},
	{
		"a host that has not heard its peers says that it is starting", "daemon.TestAHostThatHasNotHeardItsPeersSaysSo",
		"daemon/host.go", with("h.hasPeers() && h.peers.Uninformed(*h.life.started.Load())", "false"),
	},
	{
		"clients learn of removed hosts", "daemon.TestAProxyLeavesARemovedHostWithItsWatches",
		"daemon/host.go", without("r.Removed = h.peers.RemovedURLs(listener)"),
	},
	{
		"a decision names an added host that has not joined", "daemon.TestAHostThatWasAddedSinceTheLastReloadIsSilentUntilItIsRemoved",
		"daemon/host.go", with("enforce.AddedHosts({{h.current.Load().config.Host}}", "nil"),
	},
	{
		"a removed host refuses requests", "daemon.TestARemovedHostServesNobody",
		"daemon/listener_factory.go", without("o.HostRemoved = f.host.peers.IsRemoved"),
	},
	{
		"a removed host passes no connection", "daemon.TestARemovedHostServesNobody",
		"daemon/listener_factory.go", edit{"HostRemoved: f.host.peers.IsRemoved,", "HostRemoved: plantedOr(@, nil, f.host.peers.IsRemoved),"},
	},
	{
		"a removed host ends its open requests", "daemon.TestARemovedHostEndsOpenRequestsAfterTheGracePeriod",
		"daemon/host.go", without("h.life.loop(removalGuard, h.watchRemoval)"),
	},
	{
		"a removed host says so to probes", "daemon.TestARemovedHostSaysSoAndNamesTheOthers",
		"daemon/host.go", without("r.Problem = hosts.Removed"),
	},
	{
		"a new cluster has the stored drains", "daemon.TestAStateFileOfAnEarlierReleaseOpensWhole",
		"daemon/cluster_factory.go", with("f.store.Drained(name)", "nil"),
	},
	{
		"a cluster's tokens are dropped when its kubeconfig changes", "daemon.TestSharedServiceAccountTokenStaysWithItsKubeconfig",
		"daemon/cluster_factory.go", without("f.current.Load().dropTokensOf(name)"),
	},
	{
		"a CA that two clusters share verifies no server", "daemon.TestACAVerifiesNoServerIfAnotherClusterHasThatCA",
		"daemon/cluster_factory.go", with("cluster.SharesCA(made, other)", "false"),
	},
	{
		"a pinned cluster does not follow its kubeconfig", "daemon.TestAPinnedClusterStaysWhenAnotherKubeconfigIsCopiedOver",
		"daemon/cluster_factory.go", with("!c.Connection.Pinned", "true"),
	},
	{
		"a removed server ends its streams", "daemon.TestAReloadMovesWatchesOffARemovedServer",
		"daemon/cluster_factory.go", without("f.retireServer(ctx, at(upstream).Path(path))"),
	},

	// What a reload applies.
	{
		"a reload replaces a cluster whose connection has changed", "daemon.TestARejectedReloadLeavesEverythingAsItWas",
		"daemon/builder.go", with("cluster.Fits(kept.Config(), c)", "true"),
	},
	{
		"a reload replaces a changed credential", "daemon.TestGaugesEndWithWhatTheyDescribe",
		"daemon/builder.go", with("kept.config.Equal(c)", "true"),
	},
	{
		"a reload replaces a replaced cluster's tokens", "daemon.TestSharedServiceAccountTokenStaysInItsCluster",
		"daemon/builder.go", with("b.sameSource(c)", "true"),
	},
	{
		"a reload replaces a changed audit log", "daemon.TestAConfigurationIsAppliedOnceItLoads",
		"daemon/builder.go", with("b.old.config.Audit == b.next.config.Audit", "true"),
	},
	{
		"a reload keeps TLS on a listener that the network reaches", "daemon.TestSharedReloadKeepsTLSOnTheNetwork",
		"daemon/builder.go", with("l.CheckBound(c)", "nil"),
	},
	{
		"a reload gives an inherited socket to its new listener", "daemon.TestAnInheritedSocketHasOneListener",
		"daemon/builder.go", with("b.listeners.losesSocket(b.next.config, l)", "false"),
	},
	{
		"a reload reopens the audit log", "daemon.TestSharedReloadWithoutAnAuditFileSaysWhatItDid",
		"daemon/reload.go", skipped("old.audit.Reopen()"),
	},
	{
		"a reload reads certificates again", "daemon.TestAReloadReadsFilesAtOnce",
		"daemon/reload.go", without("r.refreshCertificates()"),
	},
	{
		"a reload reads credentials' files again", "daemon.TestAReloadReadsFilesAtOnce",
		"daemon/reload.go", without("kept.live.Refresh(ctx)"),
	},
	{
		"a reload checks the files of changed entries", "daemon.TestAConfigurationIsAppliedOnceItLoads",
		"daemon/reload.go", without("err = credscope.CheckReload(r.current.Load().config, cfg)"),
	},
	{
		"a reload rejects what needs a restart", "daemon.TestAReloadThatNeedsARestartSaysSo",
		"daemon/reload.go", without("err = plan.Rejection"),
	},
	{
		"a reload applies gossip keys and peers", "daemon.TestAReloadAppliesNewPeers",
		"daemon/reload.go", without("err = r.host.peers.Reload(cfg.Gossip, force)"),
	},
	{
		"a reload renews the relay's certificate", "daemon.TestAReloadUsesTheRelaysNewFiles",
		"daemon/reload.go", edit{"\trenewRelay()", "if !planted(@) { renewRelay() }"},
	},
	{
		"a reload starts new clusters and credentials", "daemon.TestGaugesEndWithWhatTheyDescribe",
		"daemon/reload.go", without("next.start(r.life.ctx)"),
	},
	{
		"a reload applies the settings of a kept cluster", "daemon.TestSharedReloadNamesServersAndWhatWaitsForARestart",
		"daemon/reload.go", without("c.Apply()"),
	},
	{
		"a reload ends relayed connections to removed servers", "daemon.TestAReloadEndsRelayedConnectionsToWhatItRemoves",
		"daemon/reload.go", without("r.host.relay.EndRemoved()"),
	},
	{
		"a reload applies the peers' decisions to new clients and servers", "daemon.TestAReloadRevokesANewClientByItsHash",
		"daemon/reload.go", without("r.enforcer.UpdatePeers()"),
	},
	{
		"a reload updates kept listeners", "daemon.TestSharedAStaleCertificateIsRefusedBesideAToken",
		"daemon/reload.go", skipped("u.listener.Update(u.service)"),
	},
	{
		"a reload serves new listeners", "daemon.TestAMovedSharedListenerEndsOnlyTheTunnelsAtItsOldAddress",
		"daemon/reload.go", without("l.Serve(r.life.ctx, &r.life.work)"),
	},
	{
		"a reload applies changed rate limits", "daemon.TestAReloadAppliesRateLimits",
		"daemon/reload.go", without("r.clients.counts.Limit(limits)"),
	},
	{
		"a reload applies the log level", "daemon.TestAReloadAppliesTheLogLevelRecordingsAndKeyFile",
		"daemon/reload.go", without("_ = r.setLogLevel(cfg.Log.Level)"),
	},
	{
		"a reload saves the signing key at its new path", "daemon.TestAReloadAppliesTheLogLevelRecordingsAndKeyFile",
		"daemon/reload.go", without("r.clients.key.SaveAs(r.options.signingKeyFile(cfg), r.log)"),
	},
	{
		"a reload applies the settings of recordings", "daemon.TestAReloadAppliesTheLogLevelRecordingsAndKeyFile",
		"daemon/reload.go", with("g.config.Recording", "r.initial.Recording"),
	},
	{
		"a reload applies changed clients", "daemon.TestAChangedFileIsLoadedWithoutASignal",
		"daemon/reload.go", edit{"r.enforcer.Adopt(g.config, g.access, g.clusters)", "if !planted(@) || g.config == r.initial { r.enforcer.Adopt(g.config, g.access, g.clusters) }"},
	},
	{
		"a reload tells the peers the host's new URLs", "daemon.TestAReloadTellsThePeersANewURL",
		"daemon/reload.go", without("r.host.advertise()"),
	},
	{
		"a reload closes removed listeners", "daemon.TestReloadChangesAListenersAddressOnTheSamePort",
		"daemon/retire.go", without("l.Retire(r.life.ctx, &r.life.work, next.config.Grace)"),
	},
	{
		"a reload moves or ends a retired cluster's watches", "daemon.TestSharedReplacedClusterEndsItsWatchesForTheReload",
		"daemon/retire.go", without("r.registry.End(ctx, all, flight.Drain(why))"),
	},
	{
		"a retired cluster gets no further attempts", "daemon.TestARemovedClusterGetsNoLateRequest",
		"daemon/retire.go", without("c.Route().Retire(why)"),
	},
	{
		"a retired cluster's requests end after the grace period", "daemon.TestClusterThatIsReplacedEndsItsTunnels",
		"daemon/retire.go", without("r.registry.End(r.life.ctx, all, flight.Refuse(why))"),
	},
	{
		"a reload closes removed credentials", "daemon.TestACredentialIsWatchedUntilAReloadRemovesIt",
		"daemon/retire.go", without("r.life.loop(retiredCredentialGuard, func(context.Context) { c.close() })"),
	},
}
