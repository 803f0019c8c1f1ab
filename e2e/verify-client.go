// Verifies a client's certificate as a public provider does, and prints "accepted" or the reason for a refusal.
//
//	go run verify-client.go CA.crt CLIENT.crt
package main

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log"
	"os"
)

func read(path string) []byte {
	content, err := os.ReadFile(path)
	if err != nil {
		log.Fatal(err)
	}
	return content
}

func main() {
	roots := x509.NewCertPool()
	block, _ := pem.Decode(read(os.Args[2]))
	if !roots.AppendCertsFromPEM(read(os.Args[1])) || block == nil {
		log.Fatal("both files must hold a certificate in PEM format")
	}
	client, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		log.Fatal(err)
	}
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if _, err := client.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: usages}); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("accepted")
}
