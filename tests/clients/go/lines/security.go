package lines

import (
	"crypto/tls"
	"crypto/x509"
	"os"
)

// What tests/clients/security asks for. Mechanism is empty in other runs. Secret is a password or a token.
var (
	Mechanism = os.Getenv("SECURITY_MECHANISM")
	User      = os.Getenv("SECURITY_USER")
	Secret    = os.Getenv("SECURITY_SECRET")
)

// Must returns the value, or panics with the error.
func Must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// TLS returns nil for plaintext.
func TLS() *tls.Config {
	if Mechanism == "" {
		return nil
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(Must(os.ReadFile(os.Getenv("SECURITY_CA"))))
	if Mechanism == "mtls" {
		config.Certificates = []tls.Certificate{Must(tls.LoadX509KeyPair(os.Getenv("SECURITY_CERT"), os.Getenv("SECURITY_KEY")))}
	}
	return config
}
