package aofhttp_test

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
)

// description is the part of an OpenAPI document that the tests look at.
type description struct {
	Paths map[string]map[string]struct {
		Summary    string
		Parameters []struct {
			Name, In, Description string
			Schema                schema
		}
		RequestBody struct {
			Content map[string]struct{ Schema schema }
		}
		Responses map[string]struct {
			Content map[string]struct{ Schema schema }
		}
	}
	Components struct{ Schemas map[string]schema }
}

type schema struct {
	Ref        string `json:"$ref"`
	Type       string
	Items      *schema
	Properties map[string]schema
	Required   []string
}

// described is the OpenAPI description, which is the same for all handlers and expensive to build for each response.
var described atomic.Pointer[description]

func describedBy(t *testing.T, h *aofhttp.Handler) description {
	t.Helper()
	if described.Load() == nil {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "GET", "/v1/openapi.json", nil))
		described.Store(new(decode[description](t, w.Body.String())))
	}
	return *described.Load()
}

// conforms compares a good answer with what the description says of it. Fields that it does not have are wrong too.
func conforms(t *testing.T, d *description, method, path string, status int, contentType, body string) {
	t.Helper()
	path, _, _ = strings.Cut(path, "?")
	parts := strings.Split(path, "/")
	for pattern, methods := range d.Paths {
		if !fits(strings.Split(pattern, "/"), parts) {
			continue
		}
		responses := methods[strings.ToLower(method)].Responses
		answer, ok := responses[fmt.Sprint(status)]
		if !ok && status >= 300 {
			answer = responses["default"]
		} else if !ok && responses != nil {
			t.Errorf("%s %s: the status %d is not described", method, path, status)
		}
		kind, _, _ := strings.Cut(contentType, ";")
		form, known := answer.Content[kind]
		if ok && !known && body != "" {
			t.Errorf("%s %s: %s is not described", method, path, kind)
		}
		if form.Schema.Ref == "" {
			return
		}
		for line := range strings.Lines(body) {
			var v any
			if err := json.Unmarshal([]byte(line), &v); err != nil {
				t.Errorf("%s %s: %v: %s", method, path, err, line)
			} else if wrong := d.differs(&form.Schema, v, "answer"); wrong != "" {
				t.Errorf("%s %s: %s: %s", method, path, wrong, line)
			}
		}
	}
}

func fits(pattern, parts []string) bool {
	return slices.EqualFunc(pattern, parts, func(p, part string) bool { return p == part || strings.HasPrefix(p, "{") })
}

// differs says in what a value is not what its schema says.
func (d *description) differs(s *schema, v any, at string) (why string) {
	if name, is := strings.CutPrefix(s.Ref, "#/components/schemas/"); is {
		found, ok := d.Components.Schemas[name]
		if !ok {
			return "there is no schema " + name
		}
		s = &found
	}
	kind := map[string]bool{}
	switch v := v.(type) {
	case string:
		kind["string"] = true
	case bool:
		kind["boolean"] = true
	case float64:
		kind["number"], kind["integer"] = true, v == float64(int64(v))
	case []any:
		kind["array"] = true
		for i := range v {
			if s.Items != nil && why == "" {
				why = d.differs(s.Items, v[i], fmt.Sprintf("%s[%d]", at, i))
			}
		}
	case map[string]any:
		kind["object"] = true
		for _, name := range s.Required {
			if _, ok := v[name]; !ok {
				return at + " has no " + name
			}
		}
		for name := range v {
			field, ok := s.Properties[name]
			if !ok && s.Properties != nil {
				return at + " has " + name + ", which is not described"
			}
			if ok && why == "" {
				why = d.differs(&field, v[name], at+"."+name)
			}
		}
	}
	if why == "" && !kind[s.Type] {
		why = fmt.Sprintf("%s is %T and not %s", at, v, s.Type)
	}
	return why
}

// The description has every route with its parameters, and nothing else. What the handler answers is compared with it wherever a test asks.
func TestTheDescriptionHasEveryRoute(t *testing.T) {
	h, err := aofhttp.New(aoftest.Memory(t, nil), aofhttp.Options{Allow: aofhttp.Everybody})
	if err != nil {
		t.Fatal(err)
	}
	d := describedBy(t, h)
	known := 0
	for _, r := range aofhttp.Routes() {
		op, ok := d.Paths[r.Path][strings.ToLower(r.Method)]
		if !ok || op.Summary == "" || len(op.Responses) < 2 {
			t.Errorf("%s %s is not described: %+v", r.Method, r.Path, op)
		}
		known++
		var params []string
		for _, p := range op.Parameters {
			if p.In == "query" {
				params = append(params, p.Name)
			}
			if p.Schema.Type == "" || p.In == "query" && p.Description == "" {
				t.Errorf("%s %s does not say what %s is", r.Method, r.Path, p.Name)
			}
		}
		if !slices.Equal(params, r.Params) {
			t.Errorf("%s %s takes %v, and is said to take %v", r.Method, r.Path, r.Params, params)
		}
	}
	forms := d.Paths["/v1/streams/{stream}/records"]["post"].RequestBody.Content
	for _, kind := range regexp.MustCompile("(?m)^\\| `(application/vnd[^`]+)` \\| ").FindAllStringSubmatch(page(t, "reference/http.md"), -1) {
		if _, ok := forms[kind[1]]; !ok {
			t.Errorf("that records can be appended as %s is not described", kind[1])
		}
	}
	for path, methods := range d.Paths {
		if known -= len(methods); known < 0 {
			t.Errorf("%s has methods that are no routes", path)
		}
	}
}
