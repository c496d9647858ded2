//go:build linux

package postgres

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/certs"
)

// wantBlame checks that the error for text contains all of names, and neither a password nor advice on the syntax.
func wantBlame(t *testing.T, text string, names ...string) {
	t.Helper()
	_, err := parseURLs(text, nil)
	if !errors.Is(err, redlock.ErrBadOption) || strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), "a URL like") {
		t.Fatalf("%s: got %v, want ErrBadOption that neither shows the password nor blames the URL", text, err)
	}
	for _, name := range names {
		if !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %q is not in %v", text, name, err)
		}
	}
}

const goodURL = "postgres://u:secret@db/shop?"

func TestABadValueIsNamedWhereverItIsSet(t *testing.T) {
	for key := range validValues {
		t.Run(key, func(t *testing.T) {
			wantBlame(t, goodURL+key+"=secret", "the parameter "+key+" has an invalid")
			wantBlame(t, "host=db "+key+"=secret password=secret", "the parameter "+key+" has an invalid")
			wantBlame(t, goodURL+"service=shop&servicefile="+writeFile(t, "[shop]\n"+key+"=secret"), key+` in the service "shop" has an invalid`)
			if variable := pgxVariables[key]; variable != "" {
				t.Setenv(variable, "secret")
				wantBlame(t, goodURL, variable+" has an invalid")
			}
		})
	}
	t.Setenv("PGPORT", "5432")
	if _, err := parseURLs("postgres://u:secret@db:x/shop", nil); !errors.Is(err, errURL) {
		t.Errorf("with a bad port in the URL and a good PGPORT: got %v, want %v", err, errURL)
	}
	t.Setenv("PGSSLCERTMODE", "")
	wantBlame(t, goodURL, "PGSSLCERTMODE")
}

func TestABadServiceIsNamed(t *testing.T) {
	wantBlame(t, goodURL+"service=shop", `"shop"`, filepath.Join(scratch, ".pg_service.conf"), "no such file")
	wantBlame(t, goodURL+"service=shop&servicefile="+writeFile(t, "[shop]\nsecret\n"), "line 2")
	services := writeFile(t, "[shop]\npassword=secret\n")
	t.Setenv("PGSERVICEFILE", services)
	t.Setenv("PGSERVICE", "shoq")
	wantBlame(t, goodURL, "PGSERVICE", `"shoq"`, services)

	for _, service := range []string{"postgres://app:secret@db/shop", "app:secret@db", "shop password=secret", "shop&PASSWORD = secret"} {
		t.Setenv("PGSERVICE", service)
		wantBlame(t, goodURL, "PGSERVICE", "not shown")
		wantBlame(t, "host=db service=shop servicefile='"+service+"'", `"shop"`, "not shown")
	}

	// With a mistake in the syntax, any value may be a part of the password.
	for _, text := range []string{"postgres://db?service=shop;password=secret", "postgres://db?sslrootcert=ca?password=secret"} {
		if _, err := parseURLs(text, nil); !errors.Is(err, errURL) {
			t.Errorf("%s: got %v, want %v", text, err, errURL)
		}
	}
}

func TestABadFileIsNamed(t *testing.T) {
	ca := certs.New(t)
	pair, other := ca.Issue(t, time.Now().Add(time.Hour)), ca.Issue(t, time.Now().Add(time.Hour))
	keyText, err := os.ReadFile(pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	key, _ := pem.Decode(keyText)
	//lint:ignore SA1019 this is the only encryption that pgx can read
	locked, err := x509.EncryptPEMBlock(rand.Reader, key.Type, key.Bytes, []byte("phrase"), x509.PEMCipherAES256)
	if err != nil {
		t.Fatal(err)
	}
	traditional := writeFile(t, string(pem.EncodeToMemory(locked)))
	pkcs8 := writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: locked.Bytes})))
	withKey := goodURL + "sslcert=" + pair.Cert + "&sslkey="

	mustParse(t, withKey+traditional+"&sslpassword=phrase")
	wantBlame(t, withKey+traditional+"&sslpassword=secret", traditional)
	wantBlame(t, withKey+traditional, traditional, "sslpassword")
	wantBlame(t, withKey+pkcs8+"&sslpassword=secret", pkcs8, "PKCS #8", "openssl")
	wantBlame(t, withKey+other.Key, pair.Cert, other.Key, "does not match")
	wantBlame(t, withKey+"/missing", "key /missing", "no such file")
	wantBlame(t, goodURL+"sslcert=/missing&sslkey="+pair.Key, "certificate /missing", "no such file")
	wantBlame(t, goodURL+"sslkey="+pair.Key, pair.Key, "set sslcert")
	wantBlame(t, "host=db sslcert="+pair.Cert+" sslkey='-----BEGIN PRIVATE KEY-----\nsecret'", "the key (not shown")
	wantBlame(t, "host=db sslcert="+pair.Cert+" sslkey='"+base64.StdEncoding.EncodeToString(keyText)+"'", "the key (not shown")
	wantBlame(t, goodURL+"sslcert="+pair.Cert+"&service=shop&servicefile="+writeFile(t, "[shop]\nsslkey=app.key sslpassword=secret"), `sslkey in the service "shop"`)
	wantBlame(t, goodURL+"sslcert="+pair.Cert+"&service=shop&servicefile="+writeFile(t, "[shop]\nsslkey="+other.Key), `sslkey in the service "shop"`, "does not match")
	wantBlame(t, goodURL+"sslmode=verify-full&sslrootcert="+pair.Key, "CA file "+pair.Key, "no certificate")
	wantBlame(t, goodURL+"sslrootcert=/missing", "CA file /missing", "no such file")
	wantBlame(t, goodURL+"sslcert="+pair.Key, "CA file "+pair.Key, "no certificate") // Prisma's CA

	for _, variable := range []string{"PGSSLCERT", "PGSSLKEY", "PGSSLROOTCERT"} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv(variable, pair.Key)
			wantBlame(t, goodURL, variable, pair.Key)
		})
	}

	t.Setenv("HOME", t.TempDir())
	for _, name := range []string{"postgresql.crt", "postgresql.key", "root.crt"} {
		if err := errors.Join(os.MkdirAll(defaultFile(""), 0o700), os.WriteFile(defaultFile(name), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	wantBlame(t, goodURL, defaultFile("root.crt"))
	wantBlame(t, goodURL+"sslrootcert="+ca.File, defaultFile("postgresql.key"))
}
