package serve

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/reload"
)

// certificate is the one in two files, as it is now. It warns of one that has to be renewed: at the start, and each day when somebody connects.
type certificate struct {
	files *reload.Value[*tls.Certificate]
	o     *Options
	mu    sync.Mutex
	said  time.Time
}

const sayAgain = 24 * time.Hour // what nobody has mended

func openCertificate(o *Options) (*certificate, error) {
	read := func() (*tls.Certificate, error) { return loadPair(o.Cert, o.Key) }
	say := func(err error) {
		o.Logger.Error("the certificate cannot be read; the previous one remains in use", "error", err)
	}
	files, err := reload.New(read, say, o.Cert, o.Key)
	if err != nil {
		return nil, fmt.Errorf("read the certificate: %w", err)
	}
	c := &certificate{files: files, o: o}
	_, _ = c.get(nil)
	return c, nil
}

// loadPair reads a certificate and its key.
func loadPair(certFile, keyFile string) (*tls.Certificate, error) {
	cert, err := readPEM(certFile)
	if err != nil {
		return nil, err
	}
	key, err := readPEM(keyFile)
	if err != nil {
		return nil, err
	}
	c, err := tls.X509KeyPair(cert, key)
	if err != nil && (bytes.Contains(key, []byte("BEGIN ENCRYPTED PRIVATE KEY")) || bytes.Contains(key, []byte("Proc-Type: 4,ENCRYPTED"))) {
		err = fmt.Errorf("the key in %s needs a passphrase: remove it with `openssl pkey -in %[1]s -out NEW`", keyFile)
	}
	return &c, err
}

// readPEM reads a file without the byte-order marks that editors begin with. A chain that was put together from such files has several.
func readPEM(file string) ([]byte, error) {
	text, err := os.ReadFile(file)
	if bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff")) {
		return nil, fmt.Errorf("%s is in UTF-16: convert it with `iconv -f UTF-16 -t ASCII`", file)
	}
	return bytes.ReplaceAll(text, []byte("\ufeff"), nil), err
}

// get is the GetCertificate of a tls.Config.
func (c *certificate) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	now, there := time.Now(), c.files.Get()
	what, _ := checkup.Certificate(there.Leaf, now)
	if what == "" {
		return there, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.said) < sayAgain {
		return there, nil
	}
	c.said = now
	c.o.Logger.Warn(what, "file", c.o.Cert, "expires", there.Leaf.NotAfter)
	return there, nil
}
