package verify

import "testing"

func TestARetainedAddressIsVerifiedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		cluster, address reply
		lastResort       bool
		want             State
	}{
		"it returns the UID":                       {prodUID, prodUID, false, Verified},
		"another cluster has the address":          {prodUID, otherOne, true, Foreign},
		"another cluster forbids the request":      {prodUID, status403, true, Unverified},
		"another cluster refuses the credential":   {prodUID, status401, true, Unverified},
		"a web server has the address":             {prodUID, webPage, true, Unverified},
		"the UID is hidden, and others are usable": {status403, status403, false, Unverified},
		"the UID is hidden, and no other is left":  {status403, status403, true, Verified},
		"the UID is hidden, but it returns one":    {status403, otherOne, true, Unverified},
		"the UID is hidden, at a web server":       {status403, webPage, true, Unverified},
	} {
		t.Run(name, func(t *testing.T) {
			f := track(server, discovered).after(0, passes, c.cluster).after(1, passes, c.cluster)
			want(t, "while it is listed", f.state(1), Verified)
			f.set(server, Address{Discovered: true, Retained: true})
			want(t, "once it is unlisted", f.state(1), Unverified)
			probe := passes
			probe.LastResort = c.lastResort
			want(t, "after a probe", f.after(1, probe, c.address).state(1), c.want)
			decision, _ := f.at[1].MayDial(new(Dial), f.now)
			want(t, "it gets connections", decision != Deny || f.at[1].LacksOnlyCredential(), c.want == Verified)
			uid, _ := f.UID()
			want(t, "the cluster's UID", uid, c.cluster.uid)
		})
	}
}
