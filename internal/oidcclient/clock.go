package oidcclient

import "time"

// ClockSkew is how far an issuer's clock may be ahead of this one: a token's iat and nbf
// may be that far in the future. Its exp has no allowance.
//
// kuberelay login and kuberelay serve both use it, so that a login which succeeds is not
// refused afterwards. It is what kube-apiserver's authenticator allows for nbf (go-oidc v2);
// that authenticator does not look at iat.
const ClockSkew = time.Minute
