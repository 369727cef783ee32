package aofhttp

import (
	"cmp"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/sent"
	"github.com/aof2/aof/internal/wire"
)

// The description of the API is made from the table of routes and from the types that are sent, so that it says what the handler does.

// object is an object of JSON.
type object = map[string]any

// about is what a route's row does not say.
type about struct {
	does   string
	status int // of a good answer
	gives  any // the type of its JSON; or a media type, or several
	asks   any // the same of the body
}

// media is a media type.
type media string

const (
	plainText media = "text/plain"
	anyBytes  media = "application/octet-stream"
	webPage   media = "text/html"
	lines     media = typeLines
)

// forms are the media types in which something can be had, or sent.
type forms []media

// The forms of records. docs/reference/http.md says how they look.
var (
	readForms   = forms{lines, typeRecords, wire.TypeItems, "text/event-stream"}
	appendForms = forms{anyBytes, lines, typeRecords, typeRecords + "+json", wire.TypeItems}
)

// line is one line of an answer that takes long: progress each second, and the report or a problem as the last one.
type line[T any] struct {
	Progress *wire.Progress `json:"progress,omitempty"`
	Report   *T             `json:"report,omitempty"`
	Problem  *Problem       `json:"problem,omitempty"`
}

var abouts = map[string]about{
	"GET /":                                  {"The page for people.", 200, webPage, nil},
	"GET /page/{file}":                       {"What the page needs.", 200, forms{webPage, "text/css", "text/javascript", "text/markdown", "image/svg+xml"}, nil},
	"GET /livez":                             {"Say that the process answers.", 200, plainText, nil},
	"GET /readyz":                            {"Say whether requests should be sent here.", 200, plainText, nil},
	"GET /problems/{kind}":                   {"Explain a kind of problem.", 200, plainText, nil},
	"GET /metrics":                           {"Numbers for Prometheus.", 200, plainText, nil},
	"GET /v1/openapi.json":                   {"This description.", 200, object{}, nil},
	"POST /v1/command":                       {"Run a verb of the command aof, which needs rights of its own. aofhttp.RunLocal and aofhttp.RunAt send it.", 200, anyBytes, anyBytes},
	"GET /v1/caller":                         {"Say who asks, and what that may do with the store, and with a stream.", 200, wire.CallerAnswer{}, nil},
	"GET /v1/streams":                        {"List the streams that the caller has any right for, sorted by name.", 200, streamsPage{}, nil},
	"GET /v1/records":                        {"Read the records of all streams that the caller may read, in the order in which they were accepted.", 200, readForms, nil},
	"PUT /v1/streams/{stream}":               {"Make a stream, or find it: then the status is 200.", 201, described{}, createAsk{}},
	"GET /v1/streams/{stream}":               {"Describe a stream.", 200, streamAnswer{}, nil},
	"DELETE /v1/streams/{stream}":            {"Delete a stream.", 204, nil, nil},
	"POST /v1/streams/{stream}/records":      {"Append records as one batch. They are durable when this is answered, unless ack says otherwise.", 201, appended{}, appendForms},
	"GET /v1/streams/{stream}/records":       {"Read records: a page, all there are, or those to come as well.", 200, readForms, nil},
	"GET /v1/streams/{stream}/records/{seq}": {"The bytes of one record.", 200, anyBytes, nil},
	"POST /v1/streams/{stream}/trim":         {"Remove the records before one of them.", 200, trimAnswer{}, trimAsk{}},
	"GET /v1/streams/{stream}/retention":     {"The limits of a stream.", 200, wire.Limits{}, nil},
	"PUT /v1/streams/{stream}/retention":     {"Give a stream limits of its own.", 200, wire.Limits{}, wire.LimitsIn{}},
	"DELETE /v1/streams/{stream}/retention":  {"Give a stream the limits of the store again.", 200, wire.Limits{}, nil},
	"GET /v1/streams/{stream}/places":        {"Where the records of a stream are, from the oldest to the newest.", 200, wire.Places{}, nil},
	"POST /v1/streams/{stream}/hydrate":      {"Bring records back from the bucket to the disk.", 200, line[wire.Hydrated]{}, span{}},
	"POST /v1/streams/{stream}/evict":        {"Remove records from the disk that are in the bucket.", 200, line[wire.Evicted]{}, span{}},
	"GET /v1/store":                          {"How the store is.", 200, wire.Now{}, nil},
	"GET /v1/files":                          {"The files of the journal.", 200, wire.Files{}, nil},
	"GET /v1/packs":                          {"The packs, on the disk and in the bucket.", 200, wire.Packs{}, nil},
	"GET /v1/events":                         {"The last thousand things that the store did or came across.", 200, wire.Events{}, nil},
	"GET /v1/events/streams":                 {"The streams that were created and deleted, of those that the caller has any right for.", 200, wire.StreamEvents{}, nil},
	"GET /v1/history":                        {"What the store did in the last hour.", 200, wire.History{}, nil},
	"POST /v1/store/seal":                    {"Seal the open file of the journal and all before it.", 200, line[wire.Sealed]{}, nil},
	"POST /v1/store/upload":                  {"Put everything into the bucket that it lacks.", 200, line[wire.Uploaded]{}, nil},
	"POST /v1/store/verify":                  {"Compare records with their checksums.", 200, line[wire.Verified]{}, verifyAsk{}},
	"POST /v1/store/reclaim":                 {"Take everything off the disk that nobody can read any more.", 200, line[wire.Reclaimed]{}, nil},
	"POST /v1/store/retention":               {"Trim what is beyond the limits of the streams, or say what that would be.", 200, line[wire.Expired]{}, expireAsk{}},

	"GET /v1/streams/{stream}/records/{seq}/bucket": {"Wait until the bucket has a record.", 200, bucketAnswer{}, nil},

	"POST /v1/sent/cursors": {"Say how far the server has streams of a sender.", 200, sent.Standing{}, sent.Question{}},
	"POST /v1/sent/records": {"Take the next records of a sender.", 200, sent.Standing{}, media(sent.TypeLoad)},
	"GET /v1/senders":       {"The stores that send to this one.", 200, sendersAnswer{}, nil},

	"GET /v1/lines":        {"Find lines of logs, from the newest back or from any time.", 200, linesAnswer{}, nil},
	"GET /v1/lines/counts": {"Count such lines over time, from the newest back.", 200, countsAnswer{}, nil},

	"POST /v1/commits": {
		"Append to several streams, all or nothing, if all conditions hold. A condition needs the right read, " +
			"and a part that makes its stream the right create.", 201, committed{}, wire.Commit{},
	},
}

// also has the other statuses of good answers. Behind 204 there is no body.
var also = map[string][]int{
	"PUT /v1/streams/{stream}":          {http.StatusOK},
	"POST /v1/streams/{stream}/records": {http.StatusOK, http.StatusAccepted},
	"GET /v1/streams/{stream}/records":  {http.StatusNoContent},
	"GET /v1/records":                   {http.StatusNoContent},
	"POST /v1/commits":                  {http.StatusAccepted},

	"GET /v1/streams/{stream}/records/{seq}/bucket": {http.StatusAccepted},
}

// params say what the parameters of the query are: their type, and what they mean. One that means something else on some route stands there
// with the route.
var params = map[string][2]string{
	"for":                          {"string", "append: also say whether appends get through"},
	"prefix":                       {"string", "only names that begin so"},
	"names":                        {"string", "only these names, and those that begin like one that ends in *, as a JSON array"},
	"after":                        {"integer", "the next of the page before"},
	"GET /v1/streams after":        {"string", "the next of the page before"},
	"GET /v1/events/streams after": {"string", "the next of the answer before"},
	"limit":                        {"integer", "how many at most"},
	"sort":                         {"string", "by trouble, rate, size, records or newest, the highest first; or by name"},
	"contains":                     {"string", "only names with this text in them"},
	"skip":                         {"integer", "leave out so many of a sorted list"},
	"stream":                       {"string", "the name of a stream"},
	"GET /v1/streams/{stream}/records contains": {"string", "only records with this text in them"},
	"event_time":                             {"boolean", "reading: since and until go by the records' own times. Appending: the time that a record begins with is its own"},
	"year":                                   {"integer", "the year of the first timestamp that has none"},
	"keep_going":                             {"boolean", "leave out what is damaged"},
	"cut":                                    {"integer", "send at most so many bytes of each record"},
	"new":                                    {"boolean", "refuse a stream that exists"},
	"id":                                     {"integer", "only the stream with this id, and not a later one of its name"},
	"create":                                 {"boolean", "make the stream if it is missing"},
	"ack":                                    {"string", "accepted: before they are durable; bucket: in the bucket"},
	"in_bucket":                              {"boolean", "only records that the bucket has"},
	"life":                                   {"string", "the life of the answer before"},
	"if_has":                                 {"string", "refuse if a takeover has taken this Aof-Cursor back"},
	"expect_next":                            {"integer", "append only if the first record gets this seq"},
	"repeat":                                 {"boolean", "with expect_next: the same records may be there already"},
	"split":                                  {"string", "lines or array: cut the body into records"},
	"from":                                   {"integer", "the first record"},
	"last":                                   {"integer", "begin with so many newest records"},
	"since":                                  {"string", "begin with the first record from this time or age on"},
	"to":                                     {"integer", "the last record"},
	"until":                                  {"string", "end with the last record up to this time"},
	"wait":                                   {"string", "how long to wait for a record or the bucket, such as 20s"},
	"follow":                                 {"boolean", "go on with what comes"},
	"cells":                                  {"integer", "join ranges until there are at most so many"},
	"GET /v1/streams/{stream}/records after": {"string", "a cursor, to go on behind it"},
	"GET /v1/records after":                  {"string", "a cursor of several streams, to go on behind it"},
	"GET /v1/records limit":                  {"string", "how many at most, or all"},
	"GET /v1/records contains":               {"string", "only records with this text in them"},
	"GET /v1/streams/{stream}/records limit": {"string", "how many at most, or all"},

	"errors":                        {"boolean", "only lines of the level error"},
	"cursor":                        {"string", "began or next of an answer, to go on there"},
	"line":                          {"string", "begin before this line: the number of its stream, a dot and a seq"},
	"at":                            {"string", "begin at this time, unless the line is there"},
	"newer":                         {"boolean", "go to newer lines, and not to older ones"},
	"step":                          {"integer", "the seconds of a bar: step_seconds of the first answer"},
	"zone":                          {"integer", "by how many seconds the clock is ahead of UTC that bars begin by"},
	"GET /v1/lines contains":        {"string", "only lines with this text in them"},
	"GET /v1/lines since":           {"string", "only lines whose own time is this one or later"},
	"GET /v1/lines until":           {"string", "only lines whose own time is before this one"},
	"GET /v1/lines/counts contains": {"string", "only lines with this text in them"},
	"GET /v1/lines/counts since":    {"string", "only lines whose own time is this one or later"},
	"GET /v1/lines/counts until":    {"string", "only lines whose own time is before this one"},

	"POST /v1/streams/{stream}/records type": {"string", "the type of each record"},
	"type":                                   {"array", "only records of these types"},
	"header":                                 {"array", "a header of each record, as NAME=VALUE"},
}

// openAPI answers with the description of the API.
func (c *call) openAPI() error {
	doc := c.h.api()
	doc["servers"] = []object{{"url": cmp.Or(c.prefix(), "/")}}
	return c.answer(http.StatusOK, doc)
}

func describeAPI() object {
	schemas := &schemas{by: map[string]object{}}
	paths := object{}
	refused := object{"description": "A problem.", "content": object{"application/problem+json": object{"schema": schemas.of(reflect.TypeFor[Problem]())}}}
	for i := range routes {
		rt := &routes[i]
		name := rt.method + " " + rt.pattern
		a := abouts[name]
		responses := object{strconv.Itoa(a.status): schemas.answer(a.gives), "default": refused}
		for _, status := range also[name] {
			gives := a.gives
			if status == http.StatusNoContent {
				gives = nil
			}
			responses[strconv.Itoa(status)] = schemas.answer(gives)
		}
		op := object{"summary": a.does, "responses": responses}
		if rt.open {
			op["security"] = []object{}
		} else {
			op["description"] = "Needs the right " + rt.right.String() + "."
		}
		if a.asks != nil {
			schemas.asked = true
			op["requestBody"] = object{"content": schemas.content(a.asks)}
			schemas.asked = false
		}
		if all := rt.parameters(); len(all) > 0 {
			op["parameters"] = all
		}
		path, ok := paths[rt.pattern].(object)
		if !ok {
			path = object{}
			paths[rt.pattern] = path
		}
		path[strings.ToLower(rt.method)] = op
	}
	return object{
		"openapi": "3.1.0",
		"info":    object{"title": "aof", "version": "1", "description": "A store of append-only streams. Fields and routes are only ever added."},
		"paths":   paths,
		"components": object{
			"schemas":         schemas.by,
			"securitySchemes": object{"token": object{"type": "http", "scheme": "bearer"}},
		},
		"security": []object{{"token": []string{}}},
	}
}

// integer is a number for which generated clients have to take 64 bits.
func integer() object { return object{"type": "integer", "format": "int64"} }

// inPath describes PathName.
const inPath = "The name. If it has a slash, a backslash, a percent sign or a control character, is . or .., " +
	"or begins with ~: give ~ and the unpadded base64url of its bytes."

// parameters describes what stands in the path and in the query.
func (rt *route) parameters() (all []object) {
	for _, part := range rt.parts {
		switch part {
		case "{stream}":
			text := object{"type": "string"}
			all = append(all, object{"name": "stream", "in": "path", "required": true, "schema": text, "description": inPath})
		case "{kind}", "{file}":
			all = append(all, object{"name": part[1 : len(part)-1], "in": "path", "required": true, "schema": object{"type": "string"}})
		case "{seq}":
			seq := integer()
			seq["minimum"] = 1
			all = append(all, object{"name": "seq", "in": "path", "required": true, "schema": seq})
		}
	}
	for _, name := range rt.params {
		p, ok := params[rt.method+" "+rt.pattern+" "+name]
		if !ok {
			p = params[name]
		}
		schema := object{"type": p[0]}
		switch p[0] {
		case "integer":
			schema = integer()
		case "array": // the parameter is repeated
			schema["items"] = object{"type": "string"}
		}
		all = append(all, object{"name": name, "in": "query", "description": p[1], "schema": schema})
	}
	return all
}

// schemas are those of the types that are sent, by name.
type schemas struct {
	by    map[string]object
	asked bool // they are of requests, which may leave everything out
}

// answer describes a good answer.
func (s *schemas) answer(gives any) object {
	if gives == nil {
		return object{"description": "Done."}
	}
	return object{"description": "Done.", "content": s.content(gives)}
}

func (s *schemas) content(v any) object {
	if m, ok := v.(media); ok {
		v = forms{m}
	}
	if all, ok := v.(forms); ok {
		content := object{}
		for _, m := range all {
			schema := object{"type": "string"} // without one, a generated client has no body to send, and returns none
			if !strings.HasPrefix(string(m), "text/") {
				schema["format"] = "binary"
			}
			content[string(m)] = object{"schema": schema}
		}
		return content
	}
	t := reflect.TypeOf(v)
	kind := typeJSON
	if strings.HasPrefix(t.Name(), "line[") {
		kind = typeLines
	}
	return object{kind: object{"schema": s.of(t)}}
}

// of returns the schema of a type. That of a struct stands among the others, and is referred to.
func (s *schemas) of(t reflect.Type) object {
	if t == reflect.TypeFor[sent.ID]() {
		return object{"type": "string"}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return s.of(t.Elem())
	case reflect.String:
		return object{"type": "string"}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Float64:
		return object{"type": "number"}
	case reflect.Map:
		return object{"type": "object"}
	case reflect.Slice:
		if t == reflect.TypeFor[wire.Headers]() {
			return object{"type": "object", "additionalProperties": object{"type": "string"}}
		}
		if t.Elem().Kind() == reflect.Uint8 {
			return object{"type": "string", "contentEncoding": "base64"}
		}
		return object{"type": "array", "items": s.of(t.Elem())}
	case reflect.Struct:
		if t == reflect.TypeFor[time.Time]() {
			return object{"type": "string", "format": "date-time"}
		}
		name := schemaName(t)
		if _, known := s.by[name]; !known {
			s.by[name] = object{}
			fields, required := object{}, []string{}
			s.fields(t, fields, &required)
			s.by[name] = object{"type": "object", "properties": fields, "required": required}
		}
		return object{"$ref": "#/components/schemas/" + name}
	}
	return integer()
}

// schemaName is the name of a type, with that of what it is made of.
func schemaName(t reflect.Type) string {
	name, of, _ := strings.Cut(t.Name(), "[")
	of = strings.TrimSuffix(of[strings.LastIndex(of, ".")+1:], "]")
	if t.PkgPath() == reflect.TypeFor[sent.ID]().PkgPath() { // package wire has some of these names too
		of = "Sent"
	}
	return of + strings.ToUpper(name[:1]) + name[1:]
}

func (s *schemas) fields(t reflect.Type, fields object, required *[]string) {
	for i := range t.NumField() {
		f := t.Field(i)
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous && name == "":
			s.fields(f.Type, fields, required)
		case name != "" && name != "-":
			fields[name] = s.of(f.Type)
			if !s.asked && !strings.Contains(options, "omit") {
				*required = append(*required, name)
			}
		}
	}
}

// What follows is only described: the handlers have these types in place.
type (
	streamsPage struct {
		Streams []described `json:"streams"`
		Next    string      `json:"next,omitempty"`  // the value of after for the next page
		Total   int         `json:"total,omitempty"` // how many there are in all pages of a sorted list

		Troubled int `json:"troubled,omitempty"` // and how many of these have trouble
	}
	streamAnswer struct {
		described
		Limits wire.Limits `json:"limits"`
	}
	createAsk struct {
		Metadata  []byte         `json:"metadata_base64,omitempty"`
		Retention *wire.LimitsIn `json:"retention,omitempty"`
	}
	trimAsk struct {
		Before aof.Seq `json:"before"`
		DryRun bool    `json:"dry_run,omitempty"`
	}
	trimAnswer struct {
		Stream  string  `json:"stream"`
		First   aof.Seq `json:"first"`
		Records uint64  `json:"records"`
		DryRun  bool    `json:"dry_run,omitempty"`
	}
)
