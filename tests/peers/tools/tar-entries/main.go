// Reads a JSON list of tar archives in base64 from stdin. Prints a JSON list with the entries that Go's archive/tar finds in
// each archive, or with null if it refuses the archive.
package main

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"io"
	"log"
	"os"
)

// Names are bytes, because they need not be UTF-8.
type entry struct {
	Path, Link, Content        []byte
	Type                       byte
	Mode, User, Group, Seconds int64
}

func readEntries(archive []byte) []entry {
	entries := []entry{}
	reader := tar.NewReader(bytes.NewReader(archive))
	for {
		header, err := reader.Next()
		if err == io.EOF {
			return entries
		}
		if err != nil {
			return nil
		}
		// A sparse file can state any size.
		content, err := io.ReadAll(io.LimitReader(reader, 1<<16))
		if err != nil {
			return nil
		}
		entries = append(entries, entry{
			[]byte(header.Name), []byte(header.Linkname), content, header.Typeflag,
			header.Mode, int64(header.Uid), int64(header.Gid), header.ModTime.Unix(),
		})
	}
}

func main() {
	var archives [][]byte
	if err := json.NewDecoder(os.Stdin).Decode(&archives); err != nil {
		log.Fatal(err)
	}
	results := make([][]entry, len(archives))
	for at, archive := range archives {
		results[at] = readEntries(archive)
	}
	if err := json.NewEncoder(os.Stdout).Encode(results); err != nil {
		log.Fatal(err)
	}
}
