// Command franz tests Weir's log with franz-go. differential_test.py runs it.
//
//	franz compare KAFKA WEIR SEED   sends the same requests to both, and prints each difference
//	franz client WEIR               uses Weir through franz-go's ordinary client
package main

import (
	"fmt"
	"log"
	"os"
	"strconv"
)

func main() {
	log.SetFlags(0)
	switch args := os.Args[1:]; {
	case len(args) == 4 && args[0] == "compare":
		compareBrokers(args[1], args[2], must(strconv.ParseUint(args[3], 10, 64)))
	case len(args) == 2 && args[0] == "client":
		useClient(args[1])
	default:
		log.Fatal("usage: franz compare KAFKA WEIR SEED | franz client WEIR")
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func expect(holds bool, format string, args ...any) {
	if !holds {
		panic(fmt.Errorf(format, args...))
	}
}
