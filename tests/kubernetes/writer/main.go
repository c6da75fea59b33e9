// Command writer puts numbered keys below $URL and reads acknowledged ones back. It repeats no failed write.
// kube_client.py controls it through port 8080.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The writes end by themselves after about two hours.
const (
	maxWrites = 36000
	interval  = 200 * time.Millisecond
)

type connection struct {
	name   string
	client *http.Client
}

type writer struct {
	mutex       sync.Mutex
	connections [2]connection
	random      *rand.Rand
	paused      bool

	Acknowledged []string `json:"acknowledged"`
	Failures     []string `json:"failures"`
	Lost         []string `json:"lost"`
	Checked      bool     `json:"checked"`
}

func newClient(keepAlive bool) *http.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(os.Getenv("CA")))
	return &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: !keepAlive}}
}

// ask returns the status and the body, or 0 and the error.
func (c connection) ask(method, key, value string) (int, string) {
	request, err := http.NewRequest(method, os.Getenv("URL")+key, strings.NewReader(value))
	if err != nil {
		log.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+os.Getenv("TOKEN"))
	response, err := c.client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(body)
}

func (c connection) record(list *[]string, method, key string, status int, body string) {
	text := fmt.Sprintf("%s %s %s on a %s connection: %d %s", time.Now().Format("15:04:05.000"), method, key,
		c.name, status, strings.TrimSpace(body))
	fmt.Println(text)
	*list = append(*list, text)
}

// verify returns whether the store has answered.
func (w *writer) verify(c connection, key string) bool {
	status, body := c.ask("GET", key, "")
	if status != http.StatusOK && status != http.StatusNotFound {
		c.record(&w.Failures, "GET", key, status, body)
		return false
	}
	if body != key {
		c.record(&w.Lost, "GET", key, status, body)
	}
	return true
}

func (w *writer) step(number int) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if w.paused {
		return
	}
	c, key := w.connections[number%2], strconv.Itoa(number)
	if status, body := c.ask("PUT", key, key); status/100 != 2 {
		c.record(&w.Failures, "PUT", key, status, body)
		return
	}
	w.Acknowledged = append(w.Acknowledged, key)
	w.verify(c, w.Acknowledged[w.random.Intn(len(w.Acknowledged))])
}

func (w *writer) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	switch request.URL.Path {
	case "/pause":
		w.paused = true
	case "/resume":
		w.paused = false
	case "/check":
		w.Checked = true
		for _, key := range w.Acknowledged {
			w.Checked = w.Checked && w.verify(w.connections[0], key)
		}
	}
	if err := json.NewEncoder(response).Encode(w); err != nil {
		log.Print(err)
	}
}

func main() {
	w := &writer{
		connections:  [2]connection{{"kept", newClient(true)}, {"new", newClient(false)}},
		random:       rand.New(rand.NewSource(1)),
		Acknowledged: []string{}, Failures: []string{}, Lost: []string{},
	}
	go func() { log.Fatal(http.ListenAndServe(":8080", w)) }()
	for number := range maxWrites {
		w.step(number)
		time.Sleep(interval)
	}
}
