// Package interop checks audit logs with independent implementations of RFC 6962 and
// of the C2SP checkpoint and proof formats. It contains only tests, and is a separate
// module so that jlq does not depend on those implementations.
package interop
