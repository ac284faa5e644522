package identify

import "testing"

func TestAnApproversListedNameMatchesInAnyDomain(t *testing.T) {
	spellings := []string{"robert", "Robert@example.org", `EXAMPLE\robert`}
	for _, prefix := range []string{"", "corp:"} {
		group := Client{Name: "dev", People: &People{Prefix: prefix}, Match: []Match{{Certificate: &CertificateMatch{Organization: "dev"}}}}
		d, err := NewDirectory([]Client{group}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		for _, listed := range spellings {
			bob := Operator{Name: "bob", Known: []string{prefix + listed}}
			for _, requester := range spellings {
				if !d.MayBe(bob, "dev/"+prefix+requester) {
					t.Errorf("%s%s can approve the request of %[1]s%[3]s", prefix, listed, requester)
				}
			}
			if d.MayBe(bob, "dev/"+prefix+`EXAMPLE\ann`) {
				t.Errorf("%s%s is taken for ann", prefix, listed)
			}
		}
	}
}
