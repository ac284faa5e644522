package forward

import (
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/steering"
)

// applyActions passes what a comparison has shown on to the balancer.
func (x *exchange) applyActions(r steering.Result, do steering.Actions) {
	if do.Move {
		x.move(do.Failure, r.Upstream)
	}
	// A tenant can make custom resources, aggregated APIs and kubelets fail, and must not move other clients.
	builtinRead := x.isRead() && x.isBuiltin() && !x.Target.ReachesBeyond()
	if do.ManyLeft && (builtinRead || failedAdmission(do.Err)) {
		x.avoidFailing(r.First)
	}
	if do.Rescued && builtinRead {
		x.countRescue(do.Err)
	}
}

// countRescue reports a rescued read to the breaker of the server that has failed it.
func (x *exchange) countRescue(e steering.ServerError) {
	pool := x.Cluster.Pool
	first := x.retry.first
	if !x.retry.counted {
		failed := pool.Again(first, x.Kind)
		failed.Report(balancer.Failure)
		failed.Done()
	}
	if state, _ := pool.Breaker(first.ID()); state != balancer.BreakerOpen {
		return
	}
	if marked := x.Cluster.Steering.BreakerOpened(x.steeringRequest(), first.ID(), e); marked {
		x.avoidFailing(first.ID())
	}
}

// avoidFailing keeps sticky clients from returning to a server after repeated errors. Its mark lasts as long,
// because no client is left to renew it.
func (r *Request) avoidFailing(id string) {
	if r.sticky() {
		period := r.Cluster.Pool.Avoid(id, balancer.RepeatedErrors)
		r.Cluster.Steering.KeepMark(id, period)
	}
}

// move binds the client to another upstream, and reports that. It does nothing if the client has already left.
func (r *Request) move(from steering.Failure, to string) {
	if r.sticky() {
		if moved := r.Cluster.Pool.Rebind(r.Account.Key, from.Upstream, to); !moved {
			return
		}
		if !from.MayBeClientsOwn() {
			r.Cluster.Pool.Avoid(from.Upstream, balancer.ClientLeft)
		}
	}
	r.Cluster.Recorder.Moved(steering.Move{
		Client: r.Account.name(), From: from.Upstream, To: to,
		Kind: r.steeringRequest().Kind.String(), Code: from.Err.Code, Message: from.Err.Message,
	})
}
