package header

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTemplateForAPerson(t *testing.T) {
	corp := Template{User: User{User: "{person}", Groups: []string{"staff"}}, GroupPrefix: "corp:", AllowGroups: []string{"team-*", "sre"}}
	for name, c := range map[string]struct {
		template Template
		person   string
		groups   []string
		want     string
		bad      string
	}{
		"groups that are allowed": {corp, "corp:ann", []string{"team-a", "team-b", "sre", "sre-admins", "xteam-a", "team-a", ""}, "corp:ann staff corp:team-a corp:team-b corp:sre", ""},
		"none":                    {corp, "corp:ann", nil, "corp:ann staff", ""},
		"Kubernetes' own group": {
			Template{User: User{User: "{person}"}, AllowGroups: []string{"*"}}, "ann", []string{"system:masters", "dev"}, "ann dev", "",
		},
		"one that a prefix completes": {
			Template{User: User{User: "{person}"}, GroupPrefix: "sys", AllowGroups: []string{"*"}}, "ann", []string{"tem:masters", "dev"}, "ann sysdev", "",
		},
		"Kubernetes' own group after a space": {
			Template{User: User{User: "{person}"}, AllowGroups: []string{"*"}}, "ann", []string{" system:masters", "\tsystem:masters", "team-admins "}, "ann", "",
		},
		"a name within a name":    {Template{User: User{User: "corp-{person}@host"}}, "ann", nil, "corp-ann@host", ""},
		"Kubernetes' own user":    {Template{User: User{User: "{person}"}}, "system:admin", nil, "", "reserved"},
		"one that text completes": {Template{User: User{User: "sys{person}"}}, "tem:admin", nil, "", "reserved"},
		"a line break in a group": {Template{User: User{User: "{person}"}, AllowGroups: []string{"*"}}, "ann", []string{"dev\r\nImpersonate-Group: admins", "ops"}, "ann ops", ""},
	} {
		t.Run(name, func(t *testing.T) {
			as, err := c.template.For(c.person, c.groups)
			if c.bad != "" {
				if err == nil || !strings.Contains(err.Error(), c.bad) {
					t.Fatalf("%v, %v, want an error about %q", as, err, c.bad)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(c.want, strings.Join(append([]string{as.User()}, as.Groups()...), " ")); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
		})
	}
	if got := corp.User.Groups; len(got) != 1 {
		t.Errorf("the template has changed: %q", got)
	}
	many := make([]string, maxGroups+1)
	for i := range many {
		many[i] = fmt.Sprint("team-", i)
	}
	if _, err := corp.For("ann", many); err == nil {
		t.Error("any number of groups is passed on")
	}
}

func TestInvalidTemplatesAreRejected(t *testing.T) {
	person := User{User: PersonMark}
	for name, c := range map[string]struct {
		template Template
		want     string
	}{
		"Kubernetes' own users":     {Template{User: User{User: "system:serviceaccount:dev:{person}"}}, "reserved"},
		"another mark":              {Template{User: User{User: "{Person}"}}, "{person}"},
		"a mark in the UID":         {Template{User: User{User: PersonMark, UID: PersonMark}}, "only for the user"},
		"a mark in a group":         {Template{User: User{User: PersonMark, Groups: []string{"home-{person}"}}}, "only for the user"},
		"a prefix with a new line":  {Template{User: person, GroupPrefix: "a\nb"}, "groupsFrom.prefix"},
		"Kubernetes' own groups":    {Template{User: person, GroupPrefix: "system:"}, "groupsFrom.prefix"},
		"a mark in an extra":        {Template{User: User{User: PersonMark, Extra: map[string][]string{"mail": {"{person}@x"}}}}, "only for the user"},
		"Kubernetes' own pattern":   {Template{User: person, AllowGroups: []string{"system:masters"}}, "never passed on"},
		"a pattern of no character": {Template{User: person, AllowGroups: []string{""}}, "groupsFrom.allow"},
		"":                          {Template{User: User{User: "corp-{person}", Groups: []string{"staff"}}, GroupPrefix: "corp:", AllowGroups: []string{"*"}}, ""},
	} {
		if err := c.template.Check(); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestNamesLookLikeWhatTheyAre(t *testing.T) {
	for name, want := range map[string]bool{
		"ann": true, "Ann Müller": true, "安": true, "نور": true, "ann\u0301": true, // a letter with an accent
		"": true, "ann\u200b": false, "ann\u2060": false, "ann\ufeff": false, "ann\u00ad": false, "ann\u00a0": false,
		"ann\u034f": false, "ann\ufe0f": false, "ann\u3164": false, "ann\u2800": false, "ann\U000e0041": false,
		"a\xffn": false, "ann\x7f": false, "a\u202en": false, "a  n": false,
	} {
		if got := Writable(name); got != want {
			t.Errorf("%+q: %t", name, got)
		}
	}
}
