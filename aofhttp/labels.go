package aofhttp

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/aof2/aof"
)

// This file has what reading does with the types and the headers of records.

// longestHeaders is the length of Aof-Headers at most. By default, nginx refuses an answer whose head has over 4 KiB.
const longestHeaders = 2 << 10

// setLabels puts the type and the headers of a record into the head of an answer.
func setLabels(h http.Header, r *aof.Record) {
	if r.Type != "" {
		h.Set("Aof-Type", escaped(r.Type))
	}
	var pairs []string
	for _, one := range r.Headers {
		pairs = append(pairs, escaped(one.Name)+"="+escaped(one.Value))
	}
	if all := strings.Join(pairs, "&"); len(all) > longestHeaders {
		h.Set("Aof-Headers-Omitted", strconv.Itoa(len(pairs)))
	} else if all != "" {
		h.Set("Aof-Headers", all)
	}
}

// escaped is a text with percent escapes. Decoders of paths and of queries read it alike.
func escaped(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
