package fakeapi

import (
	"cmp"
	"net/http"
)

// ImpersonationCheck is the request-target with which a daemon tries impersonation in the
// background. Only a pattern with this query matches it, and [Server.Requests] lists it only then.
const ImpersonationCheck = "/apis/authentication.k8s.io/v1/selfsubjectreviews?timeout=5s"

// WhoAmI answers a SelfSubjectReview with the impersonated user, or else with the given one.
func WhoAmI(user string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		info := object{"username": cmp.Or(r.Header.Get("Impersonate-User"), user)}
		writeJSON(w, http.StatusCreated, object{"kind": "SelfSubjectReview", "status": object{"userInfo": info}})
	})
}
