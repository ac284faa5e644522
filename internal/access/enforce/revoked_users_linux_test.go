package enforce_test

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestWhichRevocationsRefuseAClientThatIsMatchedByUID(t *testing.T) {
	fakeAccounts(t)
	cfg := clients(single("own", byUID("kr-ann")), people("dev", "", byGroup("kr-ann")), people("web", "", byOrganization("web")))
	for revoked, served := range map[string]bool{
		"dev/kr-ann": false, "dev/42001": true, "web/kr-ann": false, "deleted/kr-ann": false, "kr-ann": true,
	} {
		synctest.Test(t, func(t *testing.T) {
			h := startHost(t, cfg)
			h.revoke("dev/kr-ben", time.Time{})
			h.revoke(revoked, time.Time{})
			before := h.serves(process("kr-ann", ""))
			h.restart(cfg)
			if after := h.serves(process("kr-ann", "")); before != served || after != served {
				t.Errorf("%s: served: %t, and after a restart: %t, want %t", revoked, before, after, served)
			}
		})
	}
}

func TestAFailedLookupOfARevokedUserIsRepeated(t *testing.T) {
	outage := fakeAccounts(t)
	synctest.Test(t, func(t *testing.T) {
		h := startHost(t, clients(single("own", byUID("kr-ann")), people("dev", "", byGroup("kr-ann"))))
		if err := os.WriteFile(outage, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		h.revoke("dev/kr-ann", time.Time{})
		if !h.serves(process("kr-ann", "")) {
			t.Error("a uid is refused although nobody knows whose it is")
		}
		if err := os.Remove(outage); err != nil {
			t.Fatal(err)
		}
		before := h.o.Access.Load()
		time.Sleep(30 * time.Second)
		h.RenewUsers()
		synctest.Wait()
		if h.serves(process("kr-ann", "")) || h.o.Access.Load() == before {
			t.Error("after the outage, she is served, or her open requests were not checked again")
		}
	})
}
