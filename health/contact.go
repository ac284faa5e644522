package health

import "time"

// Contact returns when a target's probe under way began, and when a request last passed there,
// to a tenth of a second. Each is zero if there is none. They show silence before a probe's
// timeout does.
func (g *Group) Contact(id string) (probing, passed time.Time) {
	w := g.targetSet.Load().byID[id]
	if w == nil {
		return probing, passed
	}
	if at := w.probing.Load(); at != nil {
		probing = *at
	}
	if at := w.lastPass.Load(); at != 0 {
		passed = time.Unix(0, at)
	}
	return probing, passed
}
