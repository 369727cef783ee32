package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofhttp/tokenfile"
	"github.com/aof2/aof/internal/conns"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/serve"
	"github.com/aof2/aof/internal/settings"
)

const serveLong = `Serve the HTTP API (docs/reference/http.md) and the web UI on 127.0.0.1:4637, and on the socket
aof.sock in the store's directory. Only the directory's owner can use the socket. Every other
request needs a token from aof token create. If there are no tokens yet, one with all permissions
is written to first.token in the directory. With --guests, local clients may list, read, create
and append without a token.

To serve other machines, use --tls-cert and --tls-key, or --plain-http behind a proxy or service
mesh that encrypts. Tokens and certificates are reloaded on SIGHUP, and within seconds of a change.
Events and failed requests are logged to stderr, as text on a terminal and as JSON otherwise.
Startup messages and notes are always text.

On Ctrl-C or SIGTERM, the server finishes its requests, uploads its backlog and closes the store.
The exit code is 0 if nothing was lost. The log reports any records that are not uploaded.

With an empty directory and no lease, the server first checks the bucket, and exits with 4 if it
already holds a log: run aof restore. If the bucket does not respond within five seconds, the
server starts and keeps checking.

With --json, one line is printed when the store is ready; address is absent if there is none, and
kafka is added with --kafka-listen:
  {"dir":"d","address":"127.0.0.1:4637","url":"http://127.0.0.1:4637","socket":"d/aof.sock"}`

const serveExample = `  aof serve
  curl -H "Authorization: Bearer $(cat aof-data/first.token)" 'http://127.0.0.1:4637/v1/streams/orders/records?create=true' -d first
  aof serve --listen :4637 --tls-cert cert.pem --tls-key key.pem
  aof serve --guests --kafka-listen 127.0.0.1:9092
  aof serve --cold s3://logs/shop --lease 15s`

type serveReport struct {
	Dir     string `json:"dir"`
	Address string `json:"address,omitempty"`
	URL     string `json:"url,omitempty"`
	Socket  string `json:"socket"`
	Kafka   string `json:"kafka,omitempty"`
}

func (a *app) serveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "serve",
		Short:   "Serve the HTTP API and the web UI",
		Long:    serveLong + servePairHelp + serveKafkaHelp,
		Example: serveExample,
		Args:    arguments(0, 0, "no arguments"),
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.serve(cmd.Context()) },
	}
	return a.jsonFlag(a.settingFlags(cmd, func(*settings.Setting) bool { return true }))
}

// serve opens the address, then the store, and gives both back in the opposite order.
func (a *app) serve(ctx context.Context) error {
	a.retains = true
	a.out, a.err = a.aside(a.out), a.aside(a.err)
	e, err := a.settle(true)
	if err != nil {
		return err
	}
	o := &e.Applied.Server
	if (o.Cert == "") != (o.Key == "") {
		return usagef("use both --tls-cert FILE and --tls-key FILE",
			"TLS needs a certificate and its key, and one of them is missing")
	}
	if o.UploadEvery > 0 && o.UploadEvery != aof.Forever && (e.Given.Bucket == "" || e.Given.HotOnly) {
		return usagef("set the bucket with --cold URL or AOF_COLD (hot_only must be off)",
			"upload_every is %s, but there is no bucket to upload to", o.UploadEvery)
	}
	if err := checkPair(e); err != nil {
		return err
	}
	log := newLogger(a.err, o.LogLevel)
	a.lockWait = o.LockWait
	if a.lasts = true; o.UploadEvery > 0 {
		a.uploadEvery = max(o.UploadEvery, time.Millisecond)
	}
	s, err := listenFor(ctx, a, o, log)
	if err != nil {
		return err
	}
	served := false
	defer reloadAtHangup(s)()
	a.log = log
	if o.Lease > 0 {
		return servePair(ctx, a, s, o)
	}
	err = a.withStore(ctx, true, func(store *aof.Store) error {
		guard := volumeGuard{store: store, dir: a.dir, url: settings.WithoutSecrets(e.Given.Bucket), log: log}
		return guard.run(ctx, func(ctx context.Context) error {
			served = true
			return s.Serve(ctx, store, func() error { return a.announce(s, o) })
		})
	})
	if !served {
		err = errors.Join(err, s.Close())
	}
	return err
}

// listenFor opens the addresses of a server.
func listenFor(ctx context.Context, a *app, o *settings.Server, log *slog.Logger) (s *serve.Server, err error) {
	so := serve.Options{
		Dir: a.dir, Listen: strings.TrimSuffix(o.Listen, human.None), Cert: o.Cert, Key: o.Key, Tokens: o.Tokens,
		Guests: o.Guests, RemoteAdmin: o.RemoteAdmin, Drain: o.Drain, ListenWait: o.LockWait, Logger: log,
		Origins: list(o.Origins), MetricsOf: list(o.MetricsStreams), MaxLive: int(o.MaxFollowers),
		NoRequestNumbers: o.NoRequestNumbers,
		Fits:             func(address string) error { return fitsAddress(o, address) },
		Waiting:          func(address string, why error) { a.noteWaiting(listenFailure(o, address, why).Error()) },
		Command:          func(store *aof.Store) func(context.Context, *aofhttp.Command) int { return Command(store, a.dir) },
	}
	if so.Kafka, err = kafkaOptions(o); err != nil {
		return nil, err
	}
	so.KafkaListen = o.KafkaListen
	if s, err = serve.Listen(ctx, so); err != nil {
		return nil, listenFailure(o, o.Listen, err)
	}
	if err := s.CheckKafka(ctx); err != nil {
		_ = s.Close() // it has served no request of the store
		return nil, listenFailure(o, o.KafkaListen, err)
	}
	return s, nil
}

// list reads words with commas between them.
func list(text string) (words []string) {
	for word := range strings.SplitSeq(text, ",") {
		if word = strings.TrimSpace(word); word != "" {
			words = append(words, word)
		}
	}
	return words
}

// fitsAddress refuses an address on which others could read records on the way.
func fitsAddress(o *settings.Server, address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return usagef("use a host and a port: --listen 127.0.0.1:4637", "%s is not a valid address: %v", address, err)
	}
	ip := net.ParseIP(host)
	loopback := host == "localhost" || ip != nil && ip.IsLoopback()
	switch {
	case !loopback && o.Guests:
		return usagef("omit --guests and create tokens with `aof token create`, or listen on 127.0.0.1",
			"--guests is only for local clients, but %s can be reached from other machines", address)
	case !loopback && o.Cert == "" && !o.PlainHTTP:
		return usagef("use --tls-cert and --tls-key, or --plain-http if a proxy or service mesh encrypts the traffic",
			"%s can be reached from other machines, and records and tokens would travel in plain text", address)
	}
	return nil
}

// listenFlag returns the flag that has given an address.
func listenFlag(o *settings.Server, address string) string {
	if address == o.KafkaListen {
		return "--kafka-listen"
	}
	return "--listen"
}

func listenFailure(o *settings.Server, address string, err error) error {
	flag := listenFlag(o, address)
	var said *failure
	var file *fs.PathError // of the certificate, its key or the tokens
	var name *net.DNSError
	switch {
	case errors.As(err, &said):
		return said
	case errors.Is(err, fs.ErrPermission) && errors.As(err, &file):
		return &failure{
			code: exitUnavailable, err: err, what: "this user may not read " + file.Path,
			do: "give the server's user read access: `ls -l` shows the owner",
		}
	case errors.Is(err, syscall.EADDRINUSE):
		return &failure{
			code: exitUnavailable, err: err, what: "another program listens on " + address,
			do: "stop it, or choose another address with " + flag,
		}
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return &failure{
			code: exitUnavailable, err: err, what: "this machine does not have the address " + address,
			do: "list its addresses with `ip address`, and choose one with " + flag,
		}
	case errors.As(err, &name):
		return &failure{
			code: exitUnavailable, err: err, what: "cannot resolve the address " + address + ": " + plain(name),
			do: "check " + flag + " and this machine's network",
		}
	case errors.Is(err, syscall.EACCES):
		return &failure{
			code: exitUnavailable, err: err, what: "this user may not listen on " + address,
			do: "choose a port of 1024 or above with " + flag,
		}
	}
	do := "check " + flag + ", --tls-cert, --tls-key and --tokens"
	return &failure{code: exitUsage, err: err, what: plain(err), do: do}
}

// reloadAtHangup reads tokens and certificates again at SIGHUP.
func reloadAtHangup(s *serve.Server) (stop func()) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for range hangups {
			s.Reload()
		}
	}()
	return func() {
		signal.Stop(hangups)
		close(hangups)
		<-ended
	}
}

// announce says where the store is, once it can be used, and how to get in.
func (a *app) announce(s *serve.Server, o *settings.Server) error {
	if !o.Guests && o.Listen != human.None {
		first, err := tokenfile.First(a.dir, o.Tokens)
		if errors.Is(err, syscall.ENOSPC) { // the owner can make room without a token
			a.note("there is no token yet: %s. Once there is space, restart or run `aof token create`", plain(err))
		} else if err != nil {
			return fmt.Errorf("create the first token: %w", err)
		}
		if s.Reload(); first != "" {
			a.note("%s contains the first token, which has all permissions. Create others with `aof token create`", first)
			if o.Lease > 0 {
				a.note("the other machine of the pair needs the same tokens: copy %s there, or its file here", o.Tokens)
			}
		}
	}
	r := serveReport{Dir: a.dir, Socket: filepath.Join(a.dir, conns.SocketName)}
	if addr := s.Addr(); addr != nil {
		r.Address, r.URL = addr.String(), s.URL()
	}
	if addr := s.KafkaAddr(); addr != nil {
		r.Kafka = addr.String()
	}
	return a.report(r, func(w io.Writer) {
		if r.Kafka != "" {
			defer fmt.Fprintf(w, "Kafka clients connect to %s\n", r.Kafka)
		}
		if r.URL == "" {
			fmt.Fprintf(w, "serving %s at %s until Ctrl-C; `aof append` and other commands go through this server\n", a.dir,
				r.Socket)
			return
		}
		fmt.Fprintf(w, "serving %s at %s until Ctrl-C\n", a.dir, r.URL)
		fmt.Fprintf(w,
			"`aof append` and other commands go through this server; from elsewhere, use a token and --server %s\n", r.URL)
		fmt.Fprintf(w, "the web UI is at %s/%s\n", r.URL, firstToken(a.dir, a.out))
	})
}

// firstToken is the end of a link that lets whoever started the server in. Browsers send nothing of it, so that no log
// has it. It is only for a terminal: what goes elsewhere may be kept.
func firstToken(dir string, out io.Writer) string {
	if !isTerminal(out) {
		return ""
	}
	secret, err := os.ReadFile(filepath.Join(dir, tokenfile.FirstName))
	if err != nil {
		return ""
	}
	return "#token=" + strings.TrimSpace(string(secret))
}

// aside has the output of a server hold up neither its start nor its end, nor what it does for others.
func (a *app) aside(to io.Writer) io.Writer {
	w := newAsideWriter(to)
	a.asides = append(a.asides, w)
	return w
}

// lastWords is how long the last lines of a server may wait for a reader.
const lastWords = 2 * time.Second

// isTerminal reports whether somebody sees what is written.
func isTerminal(w io.Writer) bool {
	if to, is := w.(*asideWriter); is {
		w = to.Under()
	}
	f, is := w.(*os.File)
	return is && term.IsTerminal(int(f.Fd()))
}

// newLogger writes to stderr: for people on a terminal, and for programs elsewhere.
func newLogger(stderr io.Writer, level string) *slog.Logger {
	var o slog.HandlerOptions
	var l slog.Level
	if l.UnmarshalText([]byte(level)) == nil {
		o.Level = l
	}
	if isTerminal(stderr) {
		return slog.New(slog.NewTextHandler(stderr, &o))
	}
	return slog.New(slog.NewJSONHandler(stderr, &o))
}
