package server_test

import (
	"crypto/rand"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"example.com/jlq/server"
)

func Example() {
	dir, err := os.MkdirTemp("", "logs")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	token := rand.Text()
	s, err := server.New(dir, &server.Options{Token: token, Write: true})
	if err != nil {
		log.Fatal(err)
	}
	defer s.Close()
	mux := http.NewServeMux()
	mux.Handle("/jlq/", http.StripPrefix("/jlq", s))

	req := httptest.NewRequest("POST", "http://localhost/jlq/v1/logs/orders/records", strings.NewReader(`{"id":17}`))
	req.Header.Set("Authorization", "Bearer "+token)
	resp := httptest.NewRecorder()
	mux.ServeHTTP(resp, req)
	fmt.Print(resp.Body)
	// Output: {"first":0,"count":1}
}
