// The ACME client of cert-manager, used as its controllers use it: they keep the account's key, and forget its URL.
//
//	cert-manager-client register|order|revoke
//
// The environment has DIRECTORY, KEY_ID, HMAC_KEY, NAME, WEBROOT, FOLDER and SSL_CERT_FILE.
package main

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"log"
	"os"
	"path/filepath"

	"github.com/cert-manager/cert-manager/third_party/forked/acme"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func file(name string) string { return filepath.Join(os.Getenv("FOLDER"), name) }

func main() {
	ctx := context.Background()
	if os.Args[1] == "register" {
		check(os.WriteFile(file("account.der"), x509.MarshalPKCS1PrivateKey(must(rsa.GenerateKey(rand.Reader, 2048))), 0o600))
	}
	key := must(x509.ParsePKCS1PrivateKey(must(os.ReadFile(file("account.der")))))
	// Without a directory the client would ask a public CA.
	if os.Getenv("DIRECTORY") == "" {
		log.Fatal("DIRECTORY is not set")
	}
	client := &acme.Client{Key: key, DirectoryURL: os.Getenv("DIRECTORY")}
	switch os.Args[1] {
	case "register":
		secret := must(base64.RawURLEncoding.DecodeString(os.Getenv("HMAC_KEY")))
		binding := &acme.ExternalAccountBinding{KID: os.Getenv("KEY_ID"), Key: secret}
		must(client.Register(ctx, &acme.Account{Contact: []string{"mailto:ops@example.test"}, ExternalAccountBinding: binding}, acme.AcceptTOS))
	case "order":
		order(ctx, client, os.Getenv("NAME"))
	case "revoke":
		block, _ := pem.Decode(must(os.ReadFile(file("chain.pem"))))
		check(client.RevokeCert(ctx, nil, block.Bytes, acme.CRLReasonSuperseded))
	}
}

func order(ctx context.Context, client *acme.Client, name string) {
	order := must(client.AuthorizeOrder(ctx, acme.DomainIDs(name)))
	for _, url := range order.AuthzURLs {
		for _, challenge := range must(client.GetAuthorization(ctx, url)).Challenges {
			if challenge.Type != "http-01" || challenge.Status != acme.StatusPending {
				continue
			}
			path := filepath.Join(os.Getenv("WEBROOT"), client.HTTP01ChallengePath(challenge.Token))
			check(os.WriteFile(path, []byte(must(client.HTTP01ChallengeResponse(challenge.Token))), 0o644))
			must(client.Accept(ctx, challenge))
		}
		must(client.WaitAuthorization(ctx, url))
	}
	template := &x509.CertificateRequest{DNSNames: []string{name}}
	request := must(x509.CreateCertificateRequest(rand.Reader, template, must(rsa.GenerateKey(rand.Reader, 2048))))
	chain, _, err := client.CreateOrderCert(ctx, order.FinalizeURL, request, true)
	check(err)
	var text []byte
	for _, der := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	check(os.WriteFile(file("chain.pem"), text, 0o644))
}
