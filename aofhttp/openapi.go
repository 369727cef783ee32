package aofhttp

import (
	"cmp"
	"net/http"
	"reflect"
	"slices"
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

// The media types of records, which docs/reference/http.md describes, and of the web UI's files.
var (
	readForms   = forms{lines, typeRecords, wire.TypeItems, "text/event-stream"}
	pageForms   = forms{webPage, "text/css", "text/javascript", "text/markdown", "image/svg+xml"}
	appendForms = forms{anyBytes, lines, typeRecords, typeRecords + "+json", wire.TypeItems}
)

// line is one line of an answer that takes long: progress each second, and the report or a problem as the last one.
type line[T any] struct {
	Progress *wire.Progress `json:"progress,omitempty"`
	Report   *T             `json:"report,omitempty"`
	Problem  *Problem       `json:"problem,omitempty"`
}

// fetched gives the response of a fetch a name for its schema.
type fetched wire.Fetched[wire.Record]

var abouts = map[string]about{
	"GET /":                                  {"The web UI.", 200, webPage, nil},
	"GET /page/{file}":                       {"Get a file of the web UI.", 200, pageForms, nil},
	"GET /livez":                             {"Liveness check.", 200, plainText, nil},
	"GET /readyz":                            {"Readiness check.", 200, plainText, nil},
	"GET /problems/{kind}":                   {"Explain a kind of problem.", 200, plainText, nil},
	"GET /metrics":                           {"Prometheus metrics.", 200, plainText, nil},
	"GET /v1/openapi.json":                   {"This OpenAPI description.", 200, object{}, nil},
	"POST /v1/command":                       {"Run an aof command, subject to its permissions.", 200, anyBytes, anyBytes},
	"GET /v1/caller":                         {"Get the caller and its permissions.", 200, wire.CallerAnswer{}, nil},
	"GET /v1/streams":                        {"List the streams visible to the caller.", 200, streamsPage{}, nil},
	"GET /v1/records":                        {"Read all readable streams in global order.", 200, readForms, nil},
	"PUT /v1/streams/{stream}":               {"Create a stream (200 if it exists).", 201, described{}, createAsk{}},
	"GET /v1/streams/{stream}":               {"Describe a stream.", 200, streamAnswer{}, nil},
	"DELETE /v1/streams/{stream}":            {"Delete a stream.", 204, nil, nil},
	"POST /v1/streams/{stream}/records":      {"Append a batch, durably by default.", 201, appended{}, appendForms},
	"GET /v1/streams/{stream}/records":       {"Read a page, all records, or a live stream.", 200, readForms, nil},
	"GET /v1/streams/{stream}/records/{seq}": {"Get the bytes of one record.", 200, anyBytes, nil},
	"POST /v1/streams/{stream}/trim":         {"Remove the records before a seq.", 200, trimAnswer{}, trimAsk{}},
	"GET /v1/streams/{stream}/retention":     {"Get a stream's retention limits.", 200, wire.Limits{}, nil},
	"PUT /v1/streams/{stream}/retention":     {"Set retention limits.", 200, wire.Limits{}, wire.LimitsIn{}},
	"DELETE /v1/streams/{stream}/retention":  {"Revert to the store's retention limits.", 200, wire.Limits{}, nil},
	"GET /v1/streams/{stream}/places":        {"List the storage tiers of the records.", 200, wire.Places{}, nil},
	"POST /v1/streams/{stream}/hydrate":      {"Download records to the disk.", 200, line[wire.Hydrated]{}, span{}},
	"POST /v1/streams/{stream}/evict":        {"Evict uploaded records from disk.", 200, line[wire.Evicted]{}, span{}},
	"GET /v1/store":                          {"Get the store's status and health checks.", 200, wire.Now{}, nil},
	"GET /v1/files":                          {"List the journal files.", 200, wire.Files{}, nil},
	"GET /v1/packs":                          {"List the packs on disk and in the bucket.", 200, wire.Packs{}, nil},
	"GET /v1/events":                         {"List the last 1,000 store events.", 200, wire.Events{}, nil},
	"GET /v1/events/streams":                 {"List stream creations and deletions.", 200, wire.StreamEvents{}, nil},
	"GET /v1/history":                        {"Get the last hour's statistics.", 200, wire.History{}, nil},
	"POST /v1/store/seal":                    {"Seal all journal files.", 200, line[wire.Sealed]{}, nil},
	"POST /v1/store/upload":                  {"Upload the backlog.", 200, line[wire.Uploaded]{}, nil},
	"POST /v1/store/verify":                  {"Verify checksums.", 200, line[wire.Verified]{}, verifyAsk{}},
	"POST /v1/store/reclaim":                 {"Free the space of deleted data.", 200, line[wire.Reclaimed]{}, nil},
	"POST /v1/store/retention":               {"Apply or preview retention.", 200, line[wire.Expired]{}, expireAsk{}},

	"GET /v1/streams/{stream}/records/{seq}/bucket": {"Wait until a record is uploaded.", 200, bucketAnswer{}, nil},

	"POST /v1/sent/cursors": {"Get a sender's cursors (store-and-forward).", 200, sent.Standing{}, sent.Question{}},
	"POST /v1/sent/records": {"Accept a sender's next records.", 200, sent.Standing{}, media(sent.TypeLoad)},
	"GET /v1/senders":       {"List the stores that send to this server.", 200, sendersAnswer{}, nil},

	"GET /v1/lines":        {"Search log lines, from the newest or from a given time.", 200, linesAnswer{}, nil},
	"GET /v1/lines/counts": {"Count matching log lines per time interval.", 200, countsAnswer{}, nil},

	"POST /v1/receipts":            {"Get the receipt for an Idempotency-Key.", 200, committed{}, wire.Lookup{}},
	"GET /v1/streams/{stream}/end": {"Get the cursor after all accepted records.", 200, streamEnd{}, nil},

	"GET /v1/consumers":                        {"List the consumers, with their lag.", 200, wire.Consumers{}, nil},
	"PUT /v1/consumers/{consumer}":             {"Create or change a consumer.", 204, nil, wire.ConsumerIn{}},
	"DELETE /v1/consumers/{consumer}":          {"Delete a consumer.", 204, nil, nil},
	"POST /v1/consumers/{consumer}/reset":      {"Move a consumer's position.", 204, nil, wire.Start{}},
	"POST /v1/consumers/{consumer}/fetch":      {"Get a consumer's next records.", 200, fetched{}, nil},
	"POST /v1/consumers/{consumer}/keep-alive": {"Keep a consumer's session active.", 204, nil, nil},
	"POST /v1/consumers/{consumer}/leave":      {"End a consumer's session.", 204, nil, nil},

	"POST /v1/commits": {
		"Append to several streams atomically if all conditions hold. A condition requires the read permission, " +
			"and creating a stream the create permission.", 201, committed{}, wire.Commit{},
	},
}

// also has the other statuses of good answers. Behind 204 there is no body.
var also = map[string][]int{
	"PUT /v1/streams/{stream}":          {http.StatusOK},
	"POST /v1/streams/{stream}/records": {http.StatusOK, http.StatusAccepted},
	"GET /v1/streams/{stream}/records":  {http.StatusNoContent},
	"GET /v1/records":                   {http.StatusNoContent},
	"POST /v1/commits":                  {http.StatusOK, http.StatusAccepted},
	"POST /v1/receipts":                 {http.StatusAccepted},

	"GET /v1/streams/{stream}/records/{seq}/bucket": {http.StatusAccepted},
}

// params say what the parameters of the query are: their type, and what they mean. One that means something else on some route stands there
// with the route.
var params = map[string][2]string{
	"for":                          {"string", "append: also check that appends are accepted"},
	"prefix":                       {"string", "only names with this prefix"},
	"names":                        {"string", "a JSON array of names; a trailing * matches a prefix"},
	"after":                        {"integer", "the next field of the previous page"},
	"GET /v1/streams after":        {"string", "the next field of the previous page"},
	"GET /v1/events/streams after": {"string", "the next field of the previous response"},
	"limit":                        {"integer", "the maximum number of results"},
	"sort":                         {"string", "trouble, rate, size, records or newest (descending), or name"},
	"contains":                     {"string", "only names that contain this text"},
	"skip":                         {"integer", "the number of entries to skip in a sorted list"},
	"stream":                       {"string", "the name of a stream"},
	"GET /v1/streams/{stream}/records contains": {"string", "only records that contain this text"},
	"event_time":                             {"boolean", "filter by event time, or parse it when appending"},
	"year":                                   {"integer", "the year of the first timestamp, if it lacks one"},
	"keep_going":                             {"boolean", "skip damaged records"},
	"cut":                                    {"integer", "truncate each record to this many bytes"},
	"new":                                    {"boolean", "fail if the stream already exists"},
	"id":                                     {"integer", "fail unless the stream has this id"},
	"create":                                 {"boolean", "create the stream if it does not exist"},
	"ack":                                    {"string", "when to respond: accepted, durable (default) or bucket"},
	"in_bucket":                              {"boolean", "only records that have been uploaded"},
	"life":                                   {"string", "the life field of the previous response"},
	"if_has":                                 {"string", "fail if a failover has rolled back this Aof-Cursor"},
	"expect_next":                            {"integer", "append only if the first record gets this seq"},
	"repeat":                                 {"boolean", "with expect_next: succeed if already stored"},
	"split":                                  {"string", "lines or array: split the body into records"},
	"from":                                   {"integer", "the seq of the first record"},
	"last":                                   {"integer", "start with this many of the newest records"},
	"since":                                  {"string", "start at the first record at or after this time or age"},
	"to":                                     {"integer", "the seq of the last record"},
	"until":                                  {"string", "end with the last record up to this time"},
	"wait":                                   {"string", "how long to wait for a record or the bucket, such as 20s"},
	"follow":                                 {"boolean", "keep the response open and send new records"},
	"cells":                                  {"integer", "merge ranges until at most this many remain"},
	"GET /v1/streams/{stream}/records after": {"string", "resume after this cursor"},
	"GET /v1/records after":                  {"string", "resume after this multi-stream cursor"},
	"GET /v1/records limit":                  {"string", "the maximum number of records, or all"},
	"GET /v1/records contains":               {"string", "only records that contain this text"},
	"GET /v1/streams/{stream}/records limit": {"string", "the maximum number of records, or all"},

	"request": {"string", "CLIENT.NUMBER.LOWEST: makes the request safe to retry, as aofclient does"},
	"session": {"string", "a random id of the process that runs the consumer"},
	"options": {"string", "a hash of the consumer's options, which only the Go client sends"},
	"timeout": {"string", "how long the session stays active after each request; 10s by default"},

	"errors":                        {"boolean", "only lines at error level"},
	"cursor":                        {"string", "resume at the began or next field of a response"},
	"line":                          {"string", "start before this line, given as STREAM_ID.SEQ"},
	"at":                            {"string", "start at this time if line is absent or no longer exists"},
	"newer":                         {"boolean", "page towards newer lines instead of older ones"},
	"step":                          {"integer", "the interval in seconds: step_seconds of the first response"},
	"zone":                          {"integer", "the UTC offset, in seconds, to which intervals are aligned"},
	"GET /v1/lines contains":        {"string", "only lines that contain this text"},
	"GET /v1/lines since":           {"string", "only lines with an event time at or after this time"},
	"GET /v1/lines until":           {"string", "only lines with an event time before this time"},
	"GET /v1/lines/counts contains": {"string", "only lines that contain this text"},
	"GET /v1/lines/counts since":    {"string", "only lines with an event time at or after this time"},
	"GET /v1/lines/counts until":    {"string", "only lines with an event time before this time"},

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
			op["description"] = "Requires the permission " + rt.right.String() + "."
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
const inPath = "The stream name. If it contains a slash, backslash, percent sign or control character, is . or .., " +
	"or begins with ~, use ~ followed by the unpadded base64url of its bytes."

// parameters describes what stands in the path and in the query.
func (rt *route) parameters() (all []object) {
	for _, part := range rt.parts {
		switch part {
		case "{stream}":
			text := object{"type": "string"}
			all = append(all, object{"name": "stream", "in": "path", "required": true, "schema": text, "description": inPath})
		case "{kind}", "{file}", "{consumer}":
			all = append(all, object{"name": part[1 : len(part)-1], "in": "path", "required": true, "schema": object{"type": "string"}})
		case "{seq}":
			seq := integer()
			seq["minimum"] = 1
			all = append(all, object{"name": "seq", "in": "path", "required": true, "schema": seq})
		}
	}
	if slices.Contains(rt.params, "ack") {
		all = append(all, object{"name": wire.KeyHeader, "in": "header", "schema": object{"type": "string"}})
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
		return object{"description": "Success."}
	}
	return object{"description": "Success.", "content": s.content(gives)}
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
