package golib

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"
)

// Login is TLS with SCRAM-SHA-512.
type Login struct {
	TLS            *tls.Config
	User, Password string
	// The file has max.partition.fetch.bytes=1.
	SmallestFetch bool
}

// Security reads the file that CLIENT_SECURITY names; nil without one.
func Security() *Login {
	path := os.Getenv("CLIENT_SECURITY")
	if path == "" {
		return nil
	}
	text, err := os.ReadFile(path)
	Must(err)
	given := map[string]string{}
	for _, line := range strings.Split(string(text), "\n") {
		key, value, _ := strings.Cut(line, "=")
		given[key] = value
	}
	if given["sasl.mechanism"] != "SCRAM-SHA-512" {
		Fail("the drivers in Go use SCRAM-SHA-512 only")
	}
	authority, err := os.ReadFile(given["ssl.ca.location"])
	Must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return &Login{&tls.Config{RootCAs: roots}, given["sasl.username"], given["sasl.password"], given["max.partition.fetch.bytes"] == "1"}
}
