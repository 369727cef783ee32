package aofcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/conns"
	"github.com/aof2/aof/internal/wire"
)

// tellWait is how long a program may take to hear how its store is.
const tellWait = 5 * time.Second

// mostTold is how much damage a program is told of.
const mostTold = 50

// tellDamage tells the program that has the store open what was met that is damaged.
func (a *app) tellDamage(ctx context.Context, v *aof.View) {
	_, running := v.Running()
	a.tellFound(ctx, v.Damaged(), running)
}

// tellFound tells damage to the program that has the store open, if one is running.
func (a *app) tellFound(ctx context.Context, found []aof.KnownDamage, running bool) {
	if a.open != nil {
		a.open.NoteDamage(found)
		return
	}
	if len(found) == 0 || !running {
		return
	}
	var told []wire.Damage
	for _, d := range found[:min(mostTold, len(found))] {
		told = append(told, wire.Damage(d.Damage))
	}
	a.tell(ctx, map[string]any{"found": told})
}

// tell tells the program that has the store open what was found by reading its files. Where there is none, or none that can be told, there is nobody
// who would say otherwise.
func (a *app) tell(ctx context.Context, news map[string]any) {
	ctx, cancel := context.WithTimeout(ctx, tellWait)
	defer cancel()
	body, err := json.Marshal(news)
	if err != nil {
		return
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://store/v1/store/verify", bytes.NewReader(body))
	if err != nil {
		return
	}
	to := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return conns.DialSocket(ctx, a.at.localDir())
	}}
	defer to.CloseIdleConnections()
	if answer, err := to.RoundTrip(r); err == nil {
		_ = answer.Body.Close()
	}
}
