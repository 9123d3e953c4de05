package raftbroker

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
)

const (
	// tokenDomain marks the errors of the token provider, which pass through gRPC.
	tokenDomain = "token.client.raftbroker.org"
	// tokenPause is the retry delay after the token provider has failed.
	tokenPause = 250 * time.Millisecond
)

// bearer passes [Config.Token] to gRPC.
type bearer func(context.Context) (string, error)

func (b bearer) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	token, err := b(ctx)
	if err == nil && token == "" {
		err = errors.New("the token is empty")
	}
	if err != nil {
		// Cannot fail: the code is not OK.
		failure, _ := status.Newf(codes.Unavailable, "the token provider failed: %v", err).WithDetails(&errdetails.ErrorInfo{Domain: tokenDomain})
		return nil, failure.Err()
	}
	return map[string]string{"authorization": "Bearer " + token}, nil
}

// RequireTransportSecurity returns false, because a sidecar proxy may add TLS.
func (bearer) RequireTransportSecurity() bool { return false }

// TLSFiles holds the paths of PEM files, which can be replaced while the client runs.
type TLSFiles struct {
	// CA contains the certificates to trust. The default is the system's.
	CA string
	// Certificate and Key contain the client's certificate chain and private key, if it has them.
	Certificate, Key string
}

// load returns a copy of base, which may be nil, with the files' contents.
func (f TLSFiles) load(base *tls.Config) (*tls.Config, error) {
	config := cmp.Or(base, &tls.Config{}).Clone()
	if f.CA != "" {
		pem, err := os.ReadFile(f.CA)
		if err != nil {
			return nil, err
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s contains no PEM certificates", f.CA)
		}
	}
	if f.Certificate != "" || f.Key != "" {
		own, err := tls.LoadX509KeyPair(f.Certificate, f.Key)
		if err != nil {
			return nil, fmt.Errorf("certificate %q and key %q: %w", f.Certificate, f.Key, err)
		}
		config.Certificates = []tls.Certificate{own}
	}
	return config, nil
}

// reloadingTLS reads [Config.TLSFiles] for each handshake.
type reloadingTLS struct {
	credentials.TransportCredentials
	config Config
}

func (r reloadingTLS) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	config, err := r.config.TLSFiles.load(r.config.TLS)
	if err != nil {
		return nil, nil, err
	}
	return credentials.NewTLS(config).ClientHandshake(ctx, authority, raw)
}

func (r reloadingTLS) Clone() credentials.TransportCredentials { return r }
