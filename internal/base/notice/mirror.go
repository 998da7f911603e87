package notice

// TrimmedCopy is the reason of a mirror's finding about records that only the copy has dropped. A finding has no field
// for its cause, so the command recognizes this one by comparing the reason with this constant.
const TrimmedCopy = "not compared: trimmed from the copy, but still in the source"
