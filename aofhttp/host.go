package aofhttp

import (
	"context"
	"log/slog"
	"time"

	"github.com/aof2/aof/internal/access"
	"github.com/aof2/aof/internal/checkup"
)

// Host returns the memory budget, audit log and health checks that the handler shares with package aofkafka. Other
// programs have no use for it.
func (h *Handler) Host() access.Host {
	return access.Host{
		Budget: h.memory, Logger: h.o.Logger, Audit: h.audit, Admitted: h.admitted, Warn: h.warn,
		Failed: func(request string, err error) {
			h.kafka.Store(&checkup.Kafka{Request: request, Err: err, At: time.Now()})
		},
	}
}

// warn is access.Host.Warn.
func (h *Handler) warn(kind, message string, attrs ...slog.Attr) {
	if more, now := h.logs.take(kind); now {
		h.o.Logger.LogAttrs(context.Background(), slog.LevelWarn, message, append(attrs, slog.Int("more_like_it", more))...)
	}
}
