package aofhttp

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// parseQuery reads the parameters. One that the route does not know is refused: without a misspelt condition, for instance, an append
// would have none.
func (c *call) parseQuery() error {
	if c.r.URL.RawQuery == "" {
		return nil
	}
	query, err := url.ParseQuery(c.r.URL.RawQuery)
	if err != nil {
		return problem("invalid", "the query string is malformed: %v", err)
	}
	for name, values := range query {
		switch {
		case !slices.Contains(c.route.params, name) && len(c.route.params) == 0:
			return problem("invalid", "there is no parameter %.40q here: this route accepts none", name)
		case !slices.Contains(c.route.params, name):
			return problem("invalid", "there is no parameter %.40q here: use %s", name, strings.Join(c.route.params, ", "))
		case len(values) > 1 && !repeats(name):
			return problem("invalid", "the parameter %s is given %d times", name, len(values))
		}
	}
	c.query = query
	return nil
}

// repeats reports whether a parameter may be given several times.
func repeats(name string) bool { return name == "type" || name == "header" }

// flag is a parameter that is true or false; without a value it is true.
func (c *call) flag(name string) (bool, error) {
	if !c.query.Has(name) {
		return false, nil
	}
	switch value := c.query.Get(name); strings.ToLower(value) {
	case "", "true", "1", "yes":
		return true, nil
	case "false", "0", "no":
		return false, nil
	default:
		return false, problem("invalid", "%s must be true or false, not %.40q", name, value)
	}
}

// number is a parameter that is a whole number of at least least.
func (c *call) number(name string, least uint64) (n uint64, given bool, err error) {
	if !c.query.Has(name) {
		return 0, false, nil
	}
	value := c.query.Get(name)
	if n, err = strconv.ParseUint(strings.TrimSpace(value), 10, 64); err != nil || n < least {
		return 0, true, problem("invalid", "%s must be an integer of at least %d, not %.40q", name, least, value)
	}
	return n, true, nil
}

// moment is a parameter that is a time: in RFC 3339, as a date, which is its midnight in UTC, or as how long ago it was.
func (c *call) moment(name string) (t time.Time, given bool, err error) {
	if !c.query.Has(name) {
		return t, false, nil
	}
	value := c.query.Get(name)
	// A plus sign that was typed as it is arrives as a space.
	if t, err = parseMoment(strings.ReplaceAll(value, " ", "+"), time.Now()); err != nil {
		return t, true, problem("invalid",
			"%s must be a time (2026-11-23T14:30:00Z), a date (2026-11-23) or an age (90m, 36h, 7d), not %.40q", name, value)
	}
	return t, true, nil
}
