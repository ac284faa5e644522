package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// personAnswer is the answer for some of a person's client credentials.
type personAnswer struct {
	canIAnswer
	client      string   // as CLIENT or CLIENT/PERSON; empty if the credentials are refused
	credentials []string // see [identify.Attempt]
	passedOver  []string // the other clients that match
}

// askForPerson answers for the client that the daemon would choose. If the person can authenticate in several
// ways, it prints each answer, and gives a verdict only if they agree.
func (f *canIFlags) askForPerson(ctx context.Context, s command.Streams, q *canIQuestion) error {
	cluster, err := f.clusterOfPerson(q.cfg)
	if err != nil {
		return err
	}
	simulation, err := identify.Simulate(ctx, q.cfg.Identities(), q.cfg.Issuers, acceptedAnywhere(q.cfg), f.person)
	if err != nil {
		return err
	}
	var answers []personAnswer
	for _, attempt := range simulation.Attempts {
		var a personAnswer
		if attempt.Refusal != nil {
			a.canIAnswer = denied("%s", attempt.Refusal.Error())
		} else if a, err = f.answerIdentity(ctx, q, simulation.Directory, attempt.Identity, cluster); err != nil {
			return err
		}
		a.credentials = []string{attempt.Credential}
		answers = mergeAnswer(answers, a)
	}
	if len(answers) == 0 {
		answers = []personAnswer{{canIAnswer: denied("no client matches %s in the groups %q", f.person.Name, f.person.Groups)}}
		if clientNamed(q.cfg, f.person.Name) != nil { // it may have only a static token
			answers[0].hints = fmt.Sprintf("To ask for the client %s, give its name in place of --as.\n", f.person.Name)
		}
	}
	for _, a := range answers {
		if err := a.print(s); err != nil {
			return err
		}
	}
	if len(simulation.Undecided) > 0 {
		fmt.Fprintf(s.Err, "This assumes that %s is none of the clients that match a uid or another claim (%s). "+
			"Otherwise add --as-uid, or ask for that client.\n", f.person.Name, message.List(simulation.Undecided))
	}
	if slices.ContainsFunc(answers, func(a personAnswer) bool { return a.allowed != answers[0].allowed }) {
		return fmt.Errorf("the answer depends on how %s authenticates: "+
			"for one answer, ask for one of these clients", f.person.Name)
	}
	return answers[0].result()
}

func (f *canIFlags) clusterOfPerson(cfg *config.Configuration) (string, error) {
	names := setup.ClusterNames(cfg)
	switch {
	case f.cluster == "" && len(names) == 1:
		return names[0], nil
	case f.cluster == "":
		return "", errors.New("there are several clusters: add --cluster, one of " + strings.Join(names, ", "))
	case !slices.Contains(names, f.cluster):
		return "", fmt.Errorf("--cluster: %s has no cluster %q: it has %s", f.file, f.cluster, strings.Join(names, ", "))
	}
	return f.cluster, nil
}

// acceptedAnywhere returns the authentication methods of all listeners. Each shared listener serves every cluster.
func acceptedAnywhere(cfg *config.Configuration) identify.Accepted {
	var methods []identify.Method
	for i := range cfg.Listeners {
		methods = append(methods, cfg.Listeners[i].Identify...)
	}
	return identify.NewAccepted(methods)
}

func (f *canIFlags) answerIdentity(
	ctx context.Context, q *canIQuestion, clients *identify.Directory, identity identify.Identity, cluster string,
) (a personAnswer, err error) {
	who := clients.For(ctx, identity, cluster)
	a.client = who.Name()
	a.passedOver = slices.DeleteFunc(who.Names(clients), func(name string) bool { return name == a.client })
	grants := grantsFor(clientNamed(q.cfg, who.Client), cluster)
	if len(grants) == 0 {
		a.canIAnswer = denied("client %s has no grant for cluster %s", who.Client, cluster)
		return a, nil
	}
	if refusal := f.checkUserName(q.cfg, grants[0], &who); refusal != nil {
		a.canIAnswer = denied("%v", refusal)
	} else {
		a.canIAnswer, err = q.answer(grants, who.Person)
	}
	return a, err
}

// checkUserName returns an error if the daemon would not impersonate the person, as for a reserved user name.
func (f *canIFlags) checkUserName(cfg *config.Configuration, g *config.Grant, who *identify.Identity) error {
	if !g.Impersonate.ForPeople() {
		return nil
	}
	as, err := g.Impersonate.Template().For(who.Person, f.person.Groups)
	if err != nil || !strings.Contains(g.Impersonate.User, header.PersonMark) {
		return err
	}
	return cfg.UserNameCheck()(who, g.Cluster, as.User())
}

// mergeAnswer adds an answer, or only its credential if an earlier one has the same result.
func mergeAnswer(all []personAnswer, a personAnswer) []personAnswer {
	i := slices.IndexFunc(all, func(other personAnswer) bool {
		return other.client == a.client && other.canIAnswer == a.canIAnswer && slices.Equal(other.passedOver, a.passedOver)
	})
	if i < 0 {
		return append(all, a)
	}
	all[i].credentials = append(all[i].credentials, a.credentials...)
	return all
}

func (a personAnswer) print(s command.Streams) error {
	credentials := strings.Join(a.credentials, ", or ")
	switch {
	case a.client != "":
		a.text += fmt.Sprintf("Client %s applies, %s.\n", a.client, credentials)
	case credentials != "":
		a.text += fmt.Sprintf("No client applies %s.\n", credentials)
	}
	if len(a.passedOver) > 0 {
		a.text += fmt.Sprintf("Only one client applies at a cluster, so these matches do not count: %s.\n", message.List(a.passedOver))
	}
	return a.canIAnswer.print(s)
}
