package aofkafka

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// serveAPIVersions ignores the body, which only names the client's software and may have an unknown version.
func serveAPIVersions(r *request, _ *kbin.Reader) error {
	p := kmsg.NewPtrApiVersionsResponse()
	if r.response, p.Version = p, r.version; !r.api.supports(r.version) {
		p.Version, p.ErrorCode = 0, kerr.UnsupportedVersion.Code // clients begin with their newest, so this is no failure
	}
	for _, key := range slices.Sorted(maps.Keys(apis)) {
		a := apis[key]
		p.ApiKeys = append(p.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MinVersion: a.min, MaxVersion: a.max})
	}
	return nil
}
