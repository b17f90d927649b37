package reconcile

import "github.com/proxyfleet/fleet/proxy"

// decide returns the next step for a proxy. It is pure: it and the functions that it calls only read f, and only write s, which is
// a copy of the status.
func decide(f *facts) step {
	s := &status{Status: f.record.Status.Clone(), now: f.now}
	s.setAccount(knownAccount(f))
	var st step
	switch {
	case f.deleteErr != nil:
		st = handleDeleteError(f, s)
	case f.createCalled && f.instanceErr != nil:
		st = handleCreateError(f, s)
	case f.createCalled:
		st = decidePresent(f, s)
	case f.record.Deleting:
		st = decideDeletion(f, s)
	case f.external() && s.Instance.ID == "":
		st = decideExternal(f, s)
	case !f.record.Finalizer && f.providerKnown: // the finalizer claims the record, and another fleet may have its provider
		st = step{action: actionAddFinalizer, after: f.intervals.Requeue}
	default:
		st = decideManaged(f, s)
	}
	s.derive(f.record)
	st.status = *s
	return st
}

// decideManaged compares the desired state with what the provider has.
func decideManaged(f *facts, s *status) step {
	if f.inputsErr != nil {
		return handleInputsError(f, s)
	}
	s.set(proxy.Resolved, proxy.True, ReasonResolved, "")
	switch {
	case !f.providerKnown:
		return handleUnknownProvider(f, s)
	case s.Instance.ID == "":
		return decideCreate(f, s)
	case backingOff(f):
		return waitForAttempt(f, s)
	case f.queued != "":
		s.setProvisioned(ReasonCreated, note{text: string(f.queued)}, f.health)
		return wait(f.intervals.ProvisioningPoll)
	case f.absent():
		return decideAbsent(f, s)
	case f.instanceErr != nil:
		return handleProviderError(f, s, f.instanceErr)
	}
	return decidePresent(f, s)
}

// decideExternal copies the endpoint into the status. If the mode changed in spite of [proxy.ValidateUpdate], decideReplace has
// deleted the instance before.
func decideExternal(f *facts, s *status) step {
	switch {
	case f.record.Finalizer:
		return step{action: actionRemoveFinalizer, after: f.intervals.Requeue}
	case f.inputsErr != nil:
		return handleInputsError(f, s)
	}
	s.set(proxy.Resolved, proxy.True, ReasonResolved, "")
	e := f.record.Spec.Endpoint
	if e == nil {
		return fail(proxy.Validate(f.record.Spec))
	}
	s.setIncarnation(f.desired.incarnation)
	s.Instance = proxy.Instance{Incarnation: f.desired.incarnation, Host: e.Host, Port: e.Port}
	s.setProvisioned(ReasonExternalEndpoint, note{}, f.health)
	return wait(0)
}
