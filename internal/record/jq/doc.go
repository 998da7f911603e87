// Package jq runs jq programs on records. Values that a program does not
// change keep their stored bytes.
//
// The interpreter is gojq. This package preserves what gojq and jq lose between
// decoding a value and printing it:
//
//	record                  program          output                     jq 1.6
//	{"n":1.10}              .n               1.10                       1.1
//	{"n":9007199254740993}  .n               9007199254740993           9007199254740992
//	{"b":1,"a":"\u0041"}    .                {"b":1,"a":"\u0041"}       {"b":1,"a":"A"}
//	{"b":1,"a":1,"a":2}     {x:.}            {"x":{"b":1,"a":1,"a":2}}  {"x":{"b":1,"a":2}}
//	{"b":1,"a":1}           .c = 2           {"b":1,"a":1,"c":2}        the same
//	{"b":1,"a":1}           {time:.b,id:.a}  {"time":1,"id":1}          the same
//
// Numbers are decoded as json.Number, which gojq converts only for arithmetic.
// Strings without escapes are substrings of one copy of the line. The decoder
// records the byte range of each object, array and escaped string. gojq never
// modifies its input, so a result with the same address and length as a decoded
// value is printed by copying that range.
//
// An object that the program builds is an unordered Go map. If an object literal
// in the program names all its keys, they are printed in that order. Otherwise
// the record's keys come first, then the keys that the program names, then the
// rest in sorted order.
//
// # The subset
//
// Decoding a record and one call of gojq each cost about as much as the rest of a query. So an
// evaluator runs the structure of a program on the record's bytes:
//
//	.  .a  ."a b"  .["a"]  .[0]  .[-1]  .[]  ?     paths
//	null  true  1.5  "text"  "\(f)"                literals and interpolation
//	[f]  {a, "b c", d: f}                          arrays, and objects with constant keys
//	|  ,  //  and  or  if  select  map  as $x      control
//	==  !=  <  <=  >  >=  +  -  *  /               operators
//	=  |=  //=  +=  -=  *=  /=  del                edits at paths of keys and []
//
// The evaluator also implements a few common functions, such as length and test. It gives any other
// expression to gojq, and decodes only the members of its input that the expression can read.
//
// gojq defines the meaning of the subset. If the evaluator meets an error, a large result or a rare
// case, gojq runs the whole program on that record instead. gojq also runs any program whose syntax
// tree sets a field that this package does not know, which a newer gojq may have added.
//
// # Restrictions
//
// A program can read the current record and the variables $offset, $partition and
// $id. Using the environment (env, $ENV), modules (import, include) or other
// records (input, inputs) is a compile error. The output of debug and stderr goes
// to the [Runner]'s Note. Results may be nested at most [jsonl.MaxDepth] deep.
// Canceling the context stops a running program.
//
// # Memory
//
// While a program runs on a record, the live heap may grow by the limit given to
// [Compile] plus 100 times the size of the largest record so far. This also
// limits recursion, because gojq keeps its call stack on the heap. Growth beyond
// the limit is a [LimitError]. The heap is sampled, so the limit is approximate.
// An array index or string repetition that cannot fit is a [Failure] instead, and
// allocates nothing.
//
// A Program is safe for concurrent use. Each goroutine needs its own [Runner].
package jq
