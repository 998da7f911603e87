// Package archive stores the copy of a log as immutable objects in a bucket.
package archive
