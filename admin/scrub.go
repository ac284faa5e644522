package admin

import "github.com/kuberelay/kuberelay/internal/cred/secret"

// operatorInput is the body of a request with texts that an operator has typed, any of which may be a
// secret by mistake.
type operatorInput interface{ texts() []*string }

func (r *drainRequest) texts() []*string    { return []*string{&r.Cluster, &r.Upstream} }
func (r *revokeRequest) texts() []*string   { return []*string{&r.Client, &r.For, &r.Reason} }
func (r *unrevokeRequest) texts() []*string { return []*string{&r.Client} }
func (r *approveRequest) texts() []*string  { return []*string{&r.Request} }
func (r *denyRequest) texts() []*string     { return []*string{&r.Request, &r.Reason} }
func (r *levelRequest) texts() []*string    { return []*string{&r.Level} }

func textsOf(request any) []*string {
	if t, ok := request.(operatorInput); ok {
		return t.texts()
	}
	return nil
}

// scrub takes the secrets out of a request before anything else reads it. A token that is to be
// revoked becomes its name.
func (c *Control) scrub(request any) {
	switch r := request.(type) {
	case *revokeRequest:
		r.Client = c.options.NameOfToken(r.Client)
	case *unrevokeRequest:
		r.Client = c.options.NameOfToken(r.Client)
	case *approveRequest: // it is recorded before it can be refused, and no ID is that long
		r.Request = secret.ScrubTyped(r.Request, r.Request)
	}
	for _, text := range textsOf(request) {
		*text = c.options.Scrub(*text)
	}
}

// scrubRefused takes what may be secrets of an unknown form out of a request that was refused.
// The result does the same for the texts of its error.
func scrubRefused(request any) func(string) string {
	var names []string
	for _, text := range textsOf(request) {
		names = append(names, *text)
		*text = secret.ScrubTyped(*text, *text)
	}
	return func(text string) string { return secret.ScrubTyped(text, names...) }
}
