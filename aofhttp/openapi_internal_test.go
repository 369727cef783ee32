package aofhttp

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// A generated client puts all described forms into its header Accept. Its read has to end, and to bring lines.
func TestAReadThatAcceptsAllDescribedFormsGetsLines(t *testing.T) {
	accept := "application/problem+json"
	for _, form := range readForms {
		accept += ", " + string(form)
	}
	c := &call{r: httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)}
	c.r.Header.Set("Accept", accept)
	if ask, err := c.askRead(); err != nil || ask.follow || ask.form != formLines {
		t.Errorf("%+v, %v", ask, err)
	}
}
