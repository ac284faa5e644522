package admin

import "github.com/kuberelay/kuberelay/internal/cred/secret"

// operatorInput is a request body with fields that an operator has typed. Any of them may contain a
// secret by mistake.
type operatorInput interface{ texts() []*string }

func (r *drainRequest) texts() []*string    { return []*string{&r.Cluster, &r.Upstream} }
func (r *revokeRequest) texts() []*string   { return []*string{&r.Client, &r.For, &r.Reason} }
func (r *unrevokeRequest) texts() []*string { return []*string{&r.Client} }
func (r *approveRequest) texts() []*string  { return []*string{&r.Request} }
func (r *denyRequest) texts() []*string     { return []*string{&r.Request, &r.Reason} }
func (r *levelRequest) texts() []*string    { return []*string{&r.Level} }

func (r *checkNamesRequest) texts() (all []*string) {
	for i := range r.Clients {
		all = append(all, &r.Clients[i])
	}
	return all
}

func textsOf(request any) []*string {
	if t, ok := request.(operatorInput); ok {
		return t.texts()
	}
	return nil
}

// scrub removes secrets from a request before anything else reads it. A token to be revoked is
// replaced by its name.
func (c *Control) scrub(request any) {
	switch r := request.(type) {
	case *revokeRequest:
		r.holder = c.replaceToken(&r.Client)
	case *checkNamesRequest:
		for _, name := range r.texts() {
			r.holders = append(r.holders, c.replaceToken(name))
		}
	case *unrevokeRequest:
		r.holder = c.replaceToken(&r.Client)
	case *approveRequest: // audited before the ID is looked up; a real ID is too short to be scrubbed
		r.Request = secret.ScrubTyped(r.Request, r.Request)
	}
	for _, text := range textsOf(request) {
		*text = c.options.Scrub(*text)
	}
}

// scrubRefused scrubs a refused request more strictly: it also removes values that may be secrets of
// an unknown format. It returns a function that removes the same values from the error text.
func scrubRefused(request any) func(string) string {
	var names []string
	for _, text := range textsOf(request) {
		names = append(names, *text)
		*text = secret.ScrubTyped(*text, *text)
	}
	return func(text string) string { return secret.ScrubTyped(text, names...) }
}
