// Reads a JSON list of Dockerfiles, and prints the instructions that BuildKit's parser finds in each of them. A Dockerfile
// that the parser refuses gives null.
package main

import (
	"encoding/json"
	"log"
	"os"
	"strings"
	"unicode"

	"github.com/moby/buildkit/frontend/dockerfile/parser"
)

type instruction struct {
	LineNumber    int      `json:"lineNumber"`
	Keyword       string   `json:"keyword"`
	Arguments     string   `json:"arguments"`
	HereDocuments []string `json:"hereDocuments"`
}

func toUpperASCII(letter rune) rune {
	if letter > unicode.MaxASCII {
		return letter
	}
	return unicode.ToUpper(letter)
}

func parse(dockerfile string) []instruction {
	parsed, err := parser.Parse(strings.NewReader(dockerfile))
	if err != nil {
		return nil
	}

	var instructions []instruction
	for _, node := range parsed.AST.Children {
		arguments := strings.TrimPrefix(strings.TrimSpace(node.Original), node.Value)
		documents := []string{}
		for _, document := range node.Heredocs {
			documents = append(documents, strings.ReplaceAll(document.Content, "\r\n", "\n"))
		}
		instructions = append(instructions,
			instruction{node.StartLine, strings.Map(toUpperASCII, node.Value), strings.TrimSpace(arguments), documents})
	}
	return instructions
}

func main() {
	var dockerfiles []string
	if err := json.NewDecoder(os.Stdin).Decode(&dockerfiles); err != nil {
		log.Fatal(err)
	}

	var results [][]instruction
	for _, dockerfile := range dockerfiles {
		results = append(results, parse(dockerfile))
	}
	if err := json.NewEncoder(os.Stdout).Encode(results); err != nil {
		log.Fatal(err)
	}
}
