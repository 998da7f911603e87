package filter_test

import (
	"errors"
	"fmt"
	"log"

	"example.com/jlq/internal/record/filter"
)

func Example() {
	f, err := filter.Compile(`.level == "error" && .user.id > 9007199254740992`)
	if err != nil {
		log.Fatal(err)
	}
	for _, line := range []string{
		`{"level":"error","user":{"id":9007199254740993}}`,
		`{"level":"err\u006fr","user":{"id":9007199254740992.5}}`,
		`{"level":"error","user":{"id":9007199254740992}}`,
		`{"level":"error",`,
	} {
		ok, err := f.Match([]byte(line))
		fmt.Println(ok, err)
	}
	// Output:
	// true <nil>
	// true <nil>
	// false <nil>
	// false invalid record at byte 17: unexpected end where a key should be (the record is truncated)
}

func ExampleError() {
	_, err := filter.Compile(`.level = "error"`)
	if wrong, ok := errors.AsType[*filter.Error](err); ok {
		fmt.Println(wrong)
	}
	// Output:
	// filter: unexpected '='; the operators are == != < <= > >= =~ in && || and a leading !, column 8
}

func ExampleFilter_Scan() {
	f, err := filter.Compile(`.n >= 2`)
	if err != nil {
		log.Fatal(err)
	}
	block := "{\"n\":1}\n{\"n\":2}\ntext\n{\"n\":3}\n"
	f.Scan([]byte(block), false, func(start, end int, err error) bool {
		fmt.Println(block[start:end], err)
		return true
	})
	// Output:
	// {"n":2} <nil>
	// text invalid record at byte 1: 'e' in the word true (plain text)
	// {"n":3} <nil>
}
