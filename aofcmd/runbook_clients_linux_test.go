package aofcmd

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp/tokenfile"
)

// The situations of the runbook that are about the clients of a server.

const ordersRoute = "/v1/streams/orders/records"

func aStoppedShipper(o *onCall) {
	o.aged(time.Hour, "1\n")
	o.begin()
	o.wantText(o.ends(exitDamage, "aof ls --silent").stdout, "orders")
	shipper := o.service.away()
	o.puts("URL", shipper.server)
	o.token = shipper.token
	o.wantText(o.types("aof ls --server"), "orders")
	o.types("aof rm", "orders")
	o.service.gives(201, "POST", ordersRoute+"?create=true", "2")
	o.types("aof ls --silent")
	o.over("2\n")
}

// unsent has the program keep a record for a server that has never answered.
func unsent(o *onCall, url string) {
	o.aged(2*time.Hour, "1\n")
	s, err := aof.Open(o.t.Context(), o.dir, &aof.Options{Now: func() time.Time { return time.Now().Add(-2 * time.Hour) }})
	o.must(err)
	o.must(errors.Join(s.Sending().Keep(url, nil), s.Close()))
	o.begin()
	o.finds("unsent")
	o.wantText(o.types("aof info"), "1 record is not sent")
	o.puts("URL", url)
}

func aServerThatWasAway(o *onCall) {
	centre := newCLI(o.t).serve()
	unsent(o, centre.URL)
	o.token = centre.away().token
	o.types("aof send URL --once")
	o.wantText(centre.away().ok("cat", "orders"), "1\n")
	o.over("1\n")
}

func aMistypedServer(o *onCall) {
	unsent(o, "http://centre.invalid")
	o.types("aof send --stop URL")
	o.over("1\n")
}

func anExpiredCertificate(o *onCall) {
	certificate(o.t, o.root, "here", time.Now().Add(-time.Minute))
	o.begin("--tls-cert", o.at("cert.pem"), "--tls-key", o.at("key.pem"))
	scrape := func() error { // by a monitoring that trusts what is in the file
		trusted, err := os.ReadFile(o.at("cert.pem"))
		o.must(err)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(trusted)
		o.service.client.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
		status, _, err := o.service.ask("GET", "/metrics", "")
		if err == nil && status != http.StatusOK {
			o.t.Fatalf("the metrics: %d", status)
		}
		return err
	}
	o.wantText(fmt.Sprint(scrape()), "expired")
	o.wantText(o.types("aof top"), "certificate", "expired")
	o.follows("Clients are refused")
	certificate(o.t, o.root, "here", time.Now().Add(90*24*time.Hour))
	o.types("systemctl reload")
	o.until(scrape)
	o.over("")
}

// sends has a client with a secret append, and wants a status.
func (o *onCall) sends(secret string, status int) (answer string) {
	o.t.Helper()
	o.service.header.Set("Authorization", "Bearer "+strings.TrimSpace(secret))
	return o.service.gives(status, "POST", ordersRoute+"?create=true", "sent")
}

func lostTokens(o *onCall) {
	secret, tokens := o.ok2("token", "create", "kept", "--allow", "all"), filepath.Join(o.dir, tokenfile.Name)
	o.must(os.Rename(tokens, o.at("kept")))
	o.begin()
	o.quoted(o.sends(secret, 401), "does not know this token")
	o.types("aof top")
	o.must(os.Rename(o.at("kept"), tokens))
	o.sends(secret, 201)
	o.sends(o.types("aof token create"), 201)
	o.over("sent\nsent\n")
}

func anExpiredToken(o *onCall) {
	secret, err := tokenfile.Create(filepath.Join(o.dir, tokenfile.Name), tokenfile.Token{Name: "web", Allow: []string{"all"}, Expires: time.Now().Add(-time.Hour)})
	o.must(err)
	o.begin()
	o.quoted(o.sends(secret, 401), "has expired")
	o.types("aof token change")
	o.sends(secret, 201)
	o.over("sent\n")
}

func corruptRequests(o *onCall) {
	o.damaged()
	o.service.gives(500, "GET", ordersRoute+"?from=2", "")
	part := o.part
	o.follows("Verify reports damage")
	o.types("aof repair BACKUP")
	o.service.gives(200, "GET", ordersRoute+"?from=2", "")
	o.over("1\nthe second\n3\n")
	o.stop()
	o.part = part
	o.quoted(o.service.stderr.String(), "a request failed", "corrupt")
}
