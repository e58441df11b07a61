// Package chains compares kedge's verdict on generated certificate chains with that of crypto/x509.
package chains

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var (
	seed    = flag.Uint64("seed", 1, "seed of the generator")
	count   = flag.Uint64("chains", 2000, "number of chains")
	library = flag.String("library", "build/obj/libkedge.a", "kedge's library, absolute or relative to the repository")
	cflags  = flag.String("cflags", "", "more flags for compiling the driver, such as the library's -fsanitize")
)

var roles = []string{"server", "client"} // of the side that verifies

func buildDriver(t *testing.T) string {
	driver := filepath.Join(t.TempDir(), "driver")
	arguments := append(strings.Fields(*cflags), "-I.", "-D_GNU_SOURCE", "-pthread", "-o", driver,
		"tests/interop/chains/driver/main.c", *library, "-luv", "-lprotobuf-c", "-lssl", "-lcrypto", "-lz", "-lm")
	command := exec.Command("gcc", arguments...)
	command.Dir = "../../.."
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("cannot build the driver (run make first): %v\n%s", err, output)
	}
	return driver
}

// kedgeVerdicts returns "ok" or an error text for each sample and role.
func kedgeVerdicts(t *testing.T, samples []*sample) []string {
	var input, log strings.Builder
	command := exec.Command(buildDriver(t))
	command.Dir = t.TempDir()
	for i, s := range samples {
		for suffix, text := range map[string]string{".crt": s.certs, ".key": s.key, ".ca": s.authorities} {
			if err := os.WriteFile(filepath.Join(command.Dir, fmt.Sprint(i, suffix)), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		fmt.Fprintln(&input, i, s.version, s.host)
	}
	command.Stdin, command.Stderr = strings.NewReader(input.String()), &log
	output, err := command.Output()
	verdicts := strings.Split(strings.TrimSuffix(string(output), "\n"), "\n")
	if err != nil || len(verdicts) != len(roles)*len(samples) {
		t.Fatalf("the driver gave %d verdicts: %v\n%s", len(verdicts), err, &log)
	}
	return verdicts
}

// goRoots reads a CA file. As for etcd, a block that is not a certificate is an error. As for
// CertPool.AppendCertsFromPEM, a certificate that Go cannot parse is only left out.
func goRoots(text string) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	for b, rest := pem.Decode([]byte(text)); b != nil; b, rest = pem.Decode(rest) {
		if b.Type != "CERTIFICATE" {
			return nil, errors.New("the CA file has another kind of block")
		}
		if c, err := x509.ParseCertificate(b.Bytes); err == nil {
			pool.AddCert(c)
		}
	}
	return pool, nil
}

// goVerdict parses and verifies as crypto/tls does.
func goVerdict(s *sample, role string) error {
	pair, err := tls.X509KeyPair([]byte(s.certs), []byte(s.key))
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{Intermediates: x509.NewCertPool(), DNSName: s.host}
	if role == "server" {
		options.DNSName, options.KeyUsages = "", []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}
	if options.Roots, err = goRoots(s.authorities); err != nil {
		return err
	}
	for _, der := range pair.Certificate[1:] {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return err
		}
		options.Intermediates.AddCert(c)
	}
	_, err = pair.Leaf.Verify(options)
	return err
}

// refusesMappedAddress reports whether Go cannot parse one of the certificates because of an IPv4-mapped address.
// That rule is new in Go 1.27. etcd 3.7 is released with Go 1.26, and kedge accepts what that etcd accepts.
func refusesMappedAddress(s *sample) bool {
	for _, text := range []string{s.certs, s.authorities} {
		for b, rest := pem.Decode([]byte(text)); b != nil; b, rest = pem.Decode(rest) {
			if _, err := x509.ParseCertificate(b.Bytes); err != nil && strings.Contains(err.Error(), "IPv4-mapped") {
				return true
			}
		}
	}
	return false
}

func TestKedgeAgreesWithGo(t *testing.T) {
	keys := newKeys(t)
	var samples []*sample
	for i := range *count {
		samples = append(samples, newSample(keys, *seed, i))
	}
	verdicts := kedgeVerdicts(t, samples)
	for r, role := range roles {
		accepted, tooStrict, tooLenient, mapped := 0, 0, 0, 0
		for i, s := range samples {
			want, got := goVerdict(s, role), verdicts[i*len(roles)+r]
			if want == nil {
				accepted++
			}
			if (want == nil) == (got == "ok") {
				continue
			}
			if got == "ok" && refusesMappedAddress(s) {
				mapped++
				continue
			}
			if want == nil {
				tooStrict++
			} else {
				tooLenient++
			}
			if tooStrict+tooLenient <= 20 {
				t.Errorf("seed %d, chain %d %q, TLS %d, host %s: as a %s, kedge says %q and Go says %v",
					*seed, i, s.mutations, s.version, s.host, role, got, want)
			}
		}
		refused := len(samples) - accepted
		t.Logf("as a %s: %d chains, Go accepts %d and refuses %d; only Go accepts %d, only kedge accepts %d, and %d with IPv4-mapped addresses",
			role, len(samples), accepted, refused, tooStrict, tooLenient, mapped)
		if min(accepted, refused) < len(samples)/4 {
			t.Errorf("as a %s: the generator is one-sided, so the comparison shows little", role)
		}
	}
}

// crypto/tls has this limit, because checking a signature with a huge key is slow.
func TestHugeRSAKeysAreRejected(t *testing.T) {
	keys := newKeys(t)
	verdicts := kedgeVerdicts(t, []*sample{withRSAKey(keys, 8192), withRSAKey(keys, 8193)})
	for i, got := range verdicts {
		if want := []string{"ok", "RSA key larger than 8192 bits"}[i/len(roles)]; !strings.HasSuffix(got, want) {
			t.Errorf("verdict %d is %q, want %q", i, got, want)
		}
	}
}

func TestTheSearchStopsWhereGoStops(t *testing.T) {
	keys := newKeys(t)
	// The intermediate and the root take two of the 100 signature checks.
	samples := []*sample{withDecoys(keys, 98), withDecoys(keys, 99), withMesh(keys)}
	for i, got := range kedgeVerdicts(t, samples) {
		index, role := i/len(roles), roles[i%len(roles)]
		want := goVerdict(samples[index], role)
		if index == 0 && (want != nil || got != "ok") ||
			index > 0 && (want == nil || !strings.Contains(got, "signature check attempts limit reached")) {
			t.Errorf("sample %d as a %s: kedge says %q and Go says %v", index, role, got, want)
		}
	}
}
