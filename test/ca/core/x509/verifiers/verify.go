// Prints the verdict of crypto/x509 for each folder with root.pem and chain.pem.
package main

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	for _, folder := range os.Args[1:] {
		options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
		options.Roots.AppendCertsFromPEM(must(os.ReadFile(folder + "/root.pem")))
		leaf, issuers := pem.Decode(must(os.ReadFile(folder + "/chain.pem")))
		options.Intermediates.AppendCertsFromPEM(issuers)
		if _, err := must(x509.ParseCertificate(leaf.Bytes)).Verify(options); err != nil {
			fmt.Println(err)
		} else {
			fmt.Println("accepted")
		}
	}
}
