package main

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// aged checks 120 months in which one resource has the given values, and the others stay at 100.
func aged(changing int, value func(month int) float64) error {
	var samples []sample
	for month := 1; month <= 120; month++ {
		values := slices.Repeat([]float64{100}, len(resources)+len(bucketResources))
		values[changing] = value(month)
		samples = append(samples, sample{elapsed: time.Duration(month) * 730 * time.Hour, values: values})
	}
	return checkResources(samples, func(r resource) tolerance { return r.aging })
}

func TestEveryResourceFailsIfItKeepsRising(t *testing.T) {
	for i, r := range slices.Concat(resources, bucketResources) {
		if err := aged(i, func(month int) float64 { return float64(100 + 30*month) }); err == nil || !strings.Contains(err.Error(), r.name) {
			t.Errorf("%s: expected a rise, got %v", r.name, err)
		}
	}
}

func TestAResourceMayFillUpAndOscillate(t *testing.T) {
	for i := range len(resources) + len(bucketResources) {
		if err := aged(i, func(month int) float64 { return float64(100*min(month, 45) + month%4) }); err != nil {
			t.Error(err)
		}
	}
}
