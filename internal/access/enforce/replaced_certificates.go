package enforce

// ServeReplaced ends the refusal of the certificates in [Options].Replaced.
func (e *Enforcer) ServeReplaced() {
	e.deciding.Lock()
	defer e.deciding.Unlock()
	e.replaced = nil
	e.publish(new(*e.o.Access.Load()), false, e.caller)
}
