package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestAnOrderKnowsItsOperatorAndItsRecord(t *testing.T) {
	var intended []string
	var users []uint32
	c := newControlled(t, func(o *ControlOptions) {
		o.NameOfToken = func(text string) string { return strings.Replace(text, "canary", "token:3fa9c1d2", 1) }
		o.Intended = func(op Operated) error {
			intended = append(intended, op.Name+" "+op.Fields[0].String)
			return errors.New("disk full")
		}
		o.Operations.Order = func(_ context.Context, o RevokeOrder) (Revoked, error) {
			if users = o.Users; o.Lift {
				return Revoked{}, o.Record()
			}
			return Revoked{Client: o.Client, Hosts: &Hosts{Silent: []string{"b"}}}, nil
		}
	})
	client := NewClient(c.socket)
	defer client.Close()
	client.Login = new(uint32(1002))
	if done, err := client.Revoke(t.Context(), "canary", 0, ""); err != nil || done.Client != "token:3fa9c1d2" || done.Hosts.Silent[0] != "b" || !slices.Equal(users, []uint32{1001, 1002}) {
		t.Errorf("revoked %+v by %v: %v", done, users, err)
	}
	if c.log.FilterField(zap.Uint32("login-uid", 1002)).Len() != 1 {
		t.Errorf("the user who logged in is not on record: %v", c.log.All())
	}
	_, lift := client.Lift(t.Context(), "canary")
	_, approve := client.Approve(t.Context(), "1", nil)
	for _, err := range []error{lift, approve} {
		if refused, ok := errors.AsType[*RefusedError](err); !ok || refused.Code != 503 || !strings.Contains(err.Error(), "only with an audit event: disk full") {
			t.Errorf("without a record: %v", err)
		}
	}
	if want := []string{"unrevoke token:3fa9c1d2", "approve 1"}; !slices.Equal(intended, want) || len(c.done) > 0 || strings.Contains(fmt.Sprint(c.log.All()), "canary") {
		t.Errorf("intended %q, want %q; %d operations were done; logged %v", intended, want, len(c.done), c.log.All())
	}
}

// TestARevocationIsAnsweredWhileItsRecordHangs, or panics.
func TestARevocationIsAnsweredWhileItsRecordHangs(t *testing.T) {
	began, free := make(chan bool, 1), make(chan struct{})
	defer close(free)
	c := newControlled(t, func(o *ControlOptions) { o.Operated = func(Operated) { began <- true; <-free } })
	plant.At(t, "report of an operation")
	for range 2 {
		if code, body := c.ask(t, "POST", "/control/v1/revoke", `{"client":"alice"}`, "Content-Type", "application/json"); code != 200 {
			t.Errorf("%d %s", code, body)
		}
	}
	<-began
}

func TestSeveralNamesAreCheckedTogether(t *testing.T) {
	var checked []string
	c := newControlled(t, func(o *ControlOptions) {
		o.NameOfToken = func(text string) string { return strings.Replace(text, "canary", "uid:1", 1) }
		o.UserOfToken = func(text string) (string, error) {
			if text == "canary2" {
				return "", errors.New("whose token?")
			}
			return map[string]string{"canary1": "ann"}[text], nil
		}
		o.Operations.CheckOrder = func(_ context.Context, o RevokeOrder) error {
			checked = append(checked, o.Client+" "+o.UnixUser)
			if o.Client == "typo" {
				return &NotFoundError{Kind: "client", Name: o.Client}
			}
			return nil
		}
	})
	client := NewClient(c.socket)
	defer client.Close()
	if err := client.CheckNames(t.Context(), []string{"bob", "canary1"}, false); err != nil || !slices.Equal(checked, []string{"bob ", "uid:11 ann"}) {
		t.Errorf("checked %q: %v", checked, err)
	}
	err := client.CheckNames(t.Context(), []string{"typo", "canary2"}, false)
	if refused, ok := errors.AsType[*RefusedError](err); !ok || refused.Code != 422 || len(refused.Problems) != 2 {
		t.Errorf("two invalid names: %v", err)
	}
	if _, err := client.Revoke(t.Context(), "canary2", 0, ""); err == nil || len(c.done) > 0 || strings.Contains(fmt.Sprint(c.log.All()), "canary") {
		t.Errorf("%v; %d operations were done; logged %v", err, len(c.done), c.log.All())
	}
}
