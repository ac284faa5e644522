package admin

import "go.uber.org/zap"

// loggedRequest is the body of a request to the control socket; fields describe it in
// the log.
type loggedRequest interface{ fields() []zap.Field }

// loggedResponse is the body of a response whose outcome is logged.
type loggedResponse interface{ outcome() []zap.Field }

type (
	reloadRequest struct {
		Force bool `json:"force,omitempty"` // see Operations.Reload
	}
	compareRequest struct {
		File string `json:"file"` // a configuration file's content
	}
	drainRequest struct {
		Cluster  string `json:"cluster"`
		Upstream string `json:"upstream"`
	}
	drainResponse struct {
		Cluster  string `json:"cluster"`
		Upstream string `json:"upstream"`
		Draining bool   `json:"draining"`
		DrainEffect
	}
	levelRequest struct {
		Level string `json:"level"`
	}
)

func (r reloadRequest) fields() []zap.Field {
	if r.Force {
		return []zap.Field{zap.Bool("force", true)}
	}
	return nil
}

func (compareRequest) fields() []zap.Field { return nil }

func (r drainRequest) fields() []zap.Field {
	return []zap.Field{zap.String("cluster", r.Cluster), zap.String("upstream", r.Upstream)}
}

func (r levelRequest) fields() []zap.Field { return []zap.Field{zap.String("level", r.Level)} }

func (a compareResponse) outcome() []zap.Field { return []zap.Field{zap.Strings("changed", a.Changed)} }

func (a Reloaded) outcome() []zap.Field { return []zap.Field{zap.Strings("changed", a.Changed)} }
