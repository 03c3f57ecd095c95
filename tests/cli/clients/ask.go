// ask METHOD URL AUTHORIZATION BODY: prints status and content type, then the answer as it comes.
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
)

func main() {
	request, err := http.NewRequest(os.Args[1], os.Args[2], strings.NewReader(os.Args[4]))
	if err != nil {
		log.Fatal(err)
	}
	request.Header.Set("Authorization", os.Args[3])
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(answer.StatusCode, answer.Header.Get("Content-Type"))
	if _, err := io.Copy(os.Stdout, answer.Body); err != nil {
		log.Fatal(err)
	}
}
