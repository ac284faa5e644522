package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// verbSet is a set of verbs, a bit for each.
type verbSet uint32

// verbNames lists the verbs for resources first, then the verbs that only non-resource URLs have, and
// last the verbs of [SecondVerb].
var verbNames = [...]string{
	"get", "list", "watch", create, "update", "patch", "delete", "deletecollection",
	"head", "post", "put", "options",
	"escalate", "bind", "approve", "sign", "attest",
	"arbitrary-node:update", "arbitrary-node:patch", "unsafe-delete-ignore-read-errors",
}

const (
	// otherVerbs are all verbs without a name here. Only "*" allows them.
	otherVerbs verbSet = 1 << len(verbNames)
	// everyVerb is what "*" stands for.
	everyVerb = otherVerbs<<1 - 1
)

// SecondVerb reports whether a verb is one like escalate or bind. No request has such a verb, but
// the API server requires it for some writes.
func SecondVerb(verb string) bool {
	return slices.Contains(verbNames[slices.Index(verbNames[:], "escalate"):], verb)
}

// verbBit is the set of one verb, or of all for "*".
func verbBit(verb string) verbSet {
	for i := range verbNames {
		if verbNames[i] == verb {
			return 1 << i
		}
	}
	if verb == every {
		return everyVerb
	}
	return otherVerbs
}

// requestVerb reports whether a request can have the verb. forResources chooses between requests
// for resources and requests for other paths.
func requestVerb(verb string, forResources bool) bool {
	switch verb {
	case "get", "patch", "delete":
		return true
	case "list", "watch", create, "update", "deletecollection":
		return forResources
	case "head", "post", "put", "options":
		return !forResources
	}
	return false
}

// verbOf reads a verb of a rule.
func verbOf(verb string, forResources bool) (verbSet, error) {
	// For a non-resource URL, create stands for an upgrade.
	if verb == every || verb == create || knownVerb(verb, forResources) {
		return verbBit(verb), nil
	}
	lower := strings.ToLower(strings.TrimSpace(verb))
	switch lower {
	case "":
		return 0, errors.New("an empty verb")
	case "use":
		return 0, errors.New("use is not a request verb: the API server checks it internally, against the cluster's RBAC")
	case "impersonate":
		return 0, errors.New("impersonate is not a verb of policies: the client's allowImpersonation lists whom it may impersonate")
	case "proxy":
		return 0, errors.New("proxy is not a verb: use the verb create on the resource pods/proxy, services/proxy or nodes/proxy")
	case "connect", "exec":
		return 0, fmt.Errorf("%s is not a verb: use the verb create on the resource pods/exec, pods/attach or pods/portforward", lower)
	}
	meant := nearest(lower, forResources)
	if meant == "" {
		return 0, fmt.Errorf("unknown verb %s: the verbs are %s", quote(verb), strings.Join(verbsOf(forResources), ", "))
	}
	return 0, fmt.Errorf("unknown verb %s: did you mean %s?", quote(verb), meant)
}

// verbsOf are the verbs that a rule may have.
func verbsOf(forResources bool) []string {
	var verbs []string
	for _, verb := range verbNames {
		if requestVerb(verb, forResources) {
			verbs = append(verbs, verb)
		}
	}
	return append(verbs, "*")
}

// nearest returns the verb that was probably meant by a wrong one, or "" if none is similar.
func nearest(wrong string, forResources bool) string {
	synonyms := map[string]string{
		"read": "get", "edit": "update", "modify": "update", "remove": "delete", "all": "*", "any": "*",
	}
	if forResources {
		synonyms["post"] = create
		synonyms["add"] = create
		synonyms["put"] = "update"
		synonyms["head"] = "get"
	} else {
		synonyms["update"] = "put"
		synonyms["list"] = "get"
		synonyms["watch"] = "get"
	}
	if verb, found := synonyms[wrong]; found {
		return verb
	}
	best := ""
	least := 3
	for _, verb := range verbsOf(forResources) {
		if d := message.EditDistance(wrong, verb, least); d < least && d < len(verb) {
			best = verb
			least = d
		}
	}
	return best
}
