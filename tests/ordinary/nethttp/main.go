// Sends the requests of driver.py with the default client of net/http.
package main

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
)

type line struct {
	ID                       int
	Method, URL, Body, Piece string
	Streams, Ends            bool
}

var output sync.Mutex

func reply(id int, field string, value any) {
	output.Lock()
	defer output.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(map[string]any{"id": id, field: value}); err != nil {
		panic(err)
	}
}

// A responseWriter passes on each piece of a response as it arrives.
type responseWriter int

func (id responseWriter) Write(piece []byte) (int, error) {
	reply(int(id), "piece", string(piece))
	return len(piece), nil
}

func send(first line, body io.Reader) error {
	request, err := http.NewRequest(first.Method, first.URL, body)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	reply(first.ID, "status", response.StatusCode)
	_, err = io.Copy(responseWriter(first.ID), response.Body)
	return err
}

func serve(first line, body io.Reader) {
	if err := send(first, body); err != nil {
		reply(first.ID, "error", err.Error())
	} else {
		reply(first.ID, "ends", true)
	}
}

func main() {
	// A pipe of the kernel has a buffer, so an upload that waits for its connection holds up no other.
	uploads := map[int]*os.File{}
	for input := json.NewDecoder(os.Stdin); ; {
		var next line
		if input.Decode(&next) != nil {
			return
		}
		switch {
		case next.Streams:
			reader, writer, err := os.Pipe()
			if err != nil {
				panic(err)
			}
			uploads[next.ID] = writer
			go serve(next, reader)
		case next.Method != "":
			go serve(next, strings.NewReader(next.Body))
		case next.Ends:
			uploads[next.ID].Close()
			delete(uploads, next.ID)
		default:
			// If this fails, so has the request, which reports the cause.
			_, _ = uploads[next.ID].WriteString(next.Piece)
		}
	}
}
