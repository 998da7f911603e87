// Package private lets the public packages of this module call each other without adding
// to their API.
//
// A public type embeds a [Key] under an unexported name, and declares its private methods
// on an unexported view:
//
//	type Log struct {
//		privateKey //lint:ignore U1000 private.Of uses it
//		…
//	}
//	type privateKey = private.Key[*privateLog]
//	type privateLog Log
//
//	func (*privateLog) Bind(l *Log) *privateLog { return (*privateLog)(l) }
//	func (l *privateLog) Files() []segment.Pair { … }
//
// Another package then calls private.Of(log).Files(). The compiler checks that call, and
// neither go doc nor another module can see the method.
//
// A private method must need its receiver. Code that needs none is a plain function of an internal package.
package private

// Key names the view V of the type that embeds it. It has no size if it is not the last field.
type Key[V any] struct{}

func (Key[V]) view() (zero V) { return zero }

// Of returns the private view of owner, which must not be nil.
func Of[O interface{ view() V }, V interface{ Bind(O) V }](owner O) V {
	return owner.view().Bind(owner)
}
