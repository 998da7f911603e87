package segment

import (
	"cmp"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
)

// RestoreAdvice says how to get the original records of the partition in dir back. For dead letters it names the log
// that they belong to, because a backup is a copy of that log.
func RestoreAdvice(dir string) string {
	return "restore the records with 'jlq repair --from COPY " + human.ShellPath(cmp.Or(DeadLetterOwner(dir), dir)) + "'"
}

// DeadLetterOwner returns the partition or topic whose dead letters are in dir, or "" if there is none.
func DeadLetterOwner(dir string) string {
	// The owner may appear only in the absolute path, or behind a symbolic link.
	spellings := []string{dir}
	if absolute, err := filepath.Abs(dir); err == nil {
		spellings = append(spellings, absolute)
		if target, err := filepath.EvalSymlinks(absolute); err == nil {
			spellings = append(spellings, target)
		}
	}
	for _, path := range spellings {
		dead := filepath.Join(path, "..", "..")
		if filepath.Base(dead) != filename.Dead {
			continue
		}
		owner := filepath.Dir(dead)
		for _, name := range []string{filename.Partition, filename.Erasures, filename.Topic} {
			if _, err := vfs.OS.Stat(filepath.Join(owner, name)); err == nil {
				return owner
			}
		}
	}
	return ""
}

// PreviewAdvice says how to see what a repair of the log at path would do.
func PreviewAdvice(path string) string {
	return "run 'jlq repair " + human.ShellPath(path) + "' to preview a repair"
}

// LossAdvice says how to go on after the partition in dir has lost records. The copy comes first, because a repair
// without one gives those records up.
func LossAdvice(dir string) string { return RestoreAdvice(dir) + ", or " + PreviewAdvice(dir) }

// EditAdvice says how to go on after records of the partition in dir were changed.
func EditAdvice(fsys vfs.FS, dir string) string {
	if IsAudited(fsys, dir) {
		return AuditAdvice(dir) + ", and --on-mismatch warn reads them"
	}
	return RestoreAdvice(dir) + ", or accept the change with 'jlq repair --accept-edits " + human.ShellPath(dir) + "'"
}

// AuditAdvice says how to make an audit log verify again. No repair can accept a change there.
func AuditAdvice(dir string) string {
	return RestoreAdvice(dir) + "; without a copy, an audit log fails verification until a signed trim drops the changed records"
}

// IsAudited reports whether dir is known to hold an audit log. It only selects advice, so it ignores errors.
func IsAudited(fsys vfs.FS, dir string) bool {
	meta, _, err := ReadMeta(fsys, dir)
	return err == nil && meta.Audit
}
