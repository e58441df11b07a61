package cacher

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

var (
	servingAddress = regexp.MustCompile(`Serving securely on (\S+)`)
	// This counts only GETs and lists without a resourceVersion that the cache served.
	cachedReadsMetric = regexp.MustCompile(
		`(?m)^apiserver_watch_cache_consistent_read_total\{fallback="false",group="",resource="configmaps",success="true"\} (\S+)`)
)

// apiServerFiles returns the directory and the log of an API server.
func apiServerFiles(parent string, server int) (directory, log string) {
	directory = filepath.Join(parent, fmt.Sprint("apiserver", server))
	return directory, directory + ".log"
}

// cachedReads sends its own request, because package apiserver returns only JSON.
func cachedReads(t *testing.T, parent string, server int) float64 {
	directory, log := apiServerFiles(parent, server)
	address := servingAddress.FindSubmatch(must(os.ReadFile(log))(t))
	if address == nil {
		t.Fatal("no address in", log)
	}
	token, _, _ := strings.Cut(string(must(os.ReadFile(filepath.Join(directory, "tokens")))(t)), ",")
	request := must(http.NewRequest(http.MethodGet, fmt.Sprintf("https://%s/metrics", address[1]), nil))(t)
	request.Header.Set("Authorization", "Bearer "+token)
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	response := must(client.Do(request))(t)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatal("/metrics:", response.Status)
	}
	match := cachedReadsMetric.FindSubmatch(must(io.ReadAll(response.Body))(t))
	if match == nil {
		return 0
	}
	return must(strconv.ParseFloat(string(match[1]), 64))(t)
}
