package whoami

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
)

func TestOnlyTheSameUserTwiceMeansIgnored(t *testing.T) {
	type answer struct {
		code int
		body string
	}
	sees := func(user string) answer {
		return answer{201, fmt.Sprintf(`{"status":{"userInfo":{"username":%q}}}`, user)}
	}
	forbids := func(user, verb string) answer {
		return answer{403, `{"status":"Failure","message":"x is forbidden: User \"` + user + `\" cannot ` + verb + ` resource"}`}
	}
	for name, c := range map[string]struct {
		version       string
		without, with answer
		want          error
	}{
		"it works":             {"v1", sees("relay"), sees("ann"), nil},
		"renamed":              {"v1", sees("relay"), sees("gateway:ann"), nil},
		"dropped":              {"v1", sees("relay"), sees("relay"), ErrIgnored},
		"no other user":        {"v1", sees("ann"), sees("ann"), nil},
		"dropped at 1.27":      {"v1beta1", sees("relay"), sees("relay"), ErrIgnored},
		"dropped before 1.27":  {"v1", forbids("relay", "create"), forbids("relay", "create"), ErrIgnored},
		"forbidden":            {"v1", sees("relay"), forbids("relay", "impersonate"), ErrForbidden},
		"constrained":          {"v1", sees("relay"), forbids("relay", "impersonate-on:user-info:create"), ErrForbidden},
		"a gateway's refusal":  {"v1", answer{403, "no"}, answer{403, "no"}, ErrUnknown},
		"no such resource":     {"none", answer{}, answer{}, ErrUnknown},
		"a refused credential": {"v1", answer{401, ""}, answer{}, ErrRefused},
		"no answer":            {"v1", sees("relay"), answer{}, io.EOF},
	} {
		post := Post(func(as *header.As, path string, _ []byte) (int, []byte, error) {
			a := c.with
			if as == nil {
				a = c.without
			}
			switch {
			case !strings.Contains(path, "/"+c.version+"/"):
				return 404, nil, nil
			case a.code == 0:
				return 0, nil, io.EOF
			}
			return a.code, []byte(a.body), nil
		})
		if err := post.Try(Users(auth.Impersonation{}, "ann")); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestPeopleAreTriedUnderAFixedName(t *testing.T) {
	if got := Users(auth.Impersonation{User: "corp:{person}"}); len(got) != 1 || got[0].User() != "corp:kuberelay-check" {
		t.Errorf("got %v", got)
	}
}

func TestOnlyA403WithoutAStatusIsAGatewaysRefusal(t *testing.T) {
	for body, want := range map[string]bool{"": true, "<html>": true, `{"Message":"no"}`: true, `{"kind":"Status"}`: false} {
		if IsGatewayRefusal(403, []byte(body)) != want || IsGatewayRefusal(404, []byte(body)) {
			t.Errorf("%q: want %t for a 403, and false for a 404", body, want)
		}
	}
}
