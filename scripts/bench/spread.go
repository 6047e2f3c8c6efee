package main

import (
	"fmt"
	"slices"
)

// spread summarizes a value over the rounds.
type spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
}

func spreadOf(rounds int, value func(round int) float64) spread {
	values := make([]float64, rounds)
	for i := range values {
		values[i] = value(i)
	}
	return spread{median(values), slices.Min(values), slices.Max(values)}
}

// ratios returns the spread of the quotients of two measurements from the same rounds.
func ratios(values, base []float64) spread {
	return spreadOf(len(values), func(i int) float64 { return values[i] / base[i] })
}

func (s spread) String() string { return fmt.Sprintf("%.2f (%.2f-%.2f)", s.Median, s.Min, s.Max) }

func formatGoal(ratio float64) string {
	if ratio == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", ratio)
}

func median(values []float64) float64 {
	values = slices.Sorted(slices.Values(values))
	middle := len(values) / 2
	if len(values)%2 == 1 {
		return values[middle]
	}
	return (values[middle-1] + values[middle]) / 2
}
