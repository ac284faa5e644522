package setup

import (
	"github.com/kuberelay/kuberelay/internal/text/yamledit"
)

// inheritRecording makes a new grant record exec sessions if any ordinary grant of its cluster does. The grant also
// gets the first of their notices, so that the user is not recorded unawares while others are told.
func (a *addition) inheritRecording(grant yamledit.Node) {
	var notice yamledit.Node // as it is written, since it may have a placeholder such as {host}
	notices := make(map[string]bool)
	unrecorded := false
	for i := range a.Old.Clients {
		for j, g := range a.Old.Clients[i].Grants {
			if !a.isOrdinary(g) {
				continue
			}
			if !g.Record {
				unrecorded = true
				continue
			}
			a.Record = true
			notices[g.RecordNotice] = true
			if a.RecordNotice == "" && g.RecordNotice != "" {
				a.RecordNotice = g.RecordNotice
				notice = a.Root.Field("clients").Item(i).Field("grants").Item(j).Field("recordNotice")
			}
		}
	}
	if !a.Record {
		return
	}
	grant.Set("record", "true")
	if notice.Node != nil {
		grant.Put("recordNotice", notice.Clone())
	}
	if unrecorded {
		a.warn("only some grants for the cluster %s record exec sessions, and the new one does: "+
			"if %s is exempt, remove record and any recordNotice from that grant in %s", a.Cluster, a.Name, a.ConfigPath)
	}
	if len(notices) > 1 {
		a.warn("the grants for the cluster %s differ in recordNotice, and %s gets %q: to change that, edit the new grant in %s",
			a.Cluster, a.Name, a.RecordNotice, a.ConfigPath)
	}
}
