package oidcclient

import "time"

// ClockSkew is how far an issuer's clock may be ahead of this one: a token's nbf may be
// that far in the future. Its exp has no allowance, and its iat is not checked.
//
// kuberelay login and kuberelay serve both use it, so that a login which succeeds is not
// refused afterwards. It is what kube-apiserver's authenticator allows since 1.38 (go-oidc v3).
const ClockSkew = 5 * time.Minute
