package group

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/remote"
)

// MemberInfo identifies a member.
type MemberInfo struct {
	ID    string    `json:"id"`
	Name  string    `json:"name"` // see Options.Member
	PID   int       `json:"pid"`
	Host  string    `json:"host"`
	Since time.Time `json:"since"`          // when the member joined
	Only  *int      `json:"only,omitempty"` // set if the member consumes only this partition of a topic
}

// String returns the member's name and process ID for display, and its host if that is
// not this one.
func (i MemberInfo) String() string {
	if i.PID == 0 {
		return "another member"
	}
	text := fmt.Sprintf("process %d", i.PID)
	if host, err := os.Hostname(); err == nil && i.Host != "" && i.Host != host {
		text += " on " + i.Host
	}
	if i.Name != "" {
		text = i.Name + ", " + text
	}
	return text
}

const (
	maxMemberBytes = 4096
	maxNewMember   = 8 // attempts to create a membership file, which other processes may remove
)

// lastID distinguishes the members of one process.
var lastID atomic.Uint64

// newID returns a member ID that sorts by join time. Times before 1970 count as zero.
// The order affects only the assignment of partitions.
func newID(now time.Time) string {
	return fmt.Sprintf("%016x-%d-%d", max(0, now.UnixNano()), os.Getpid(), lastID.Add(1))
}

// membership is a locked file that shows other members that this one is alive.
type membership struct {
	fs    vfs.FS
	path  string
	info  MemberInfo
	lock  vfs.Lock
	lease remote.Lease // replaces fs, path and lock on a cluster
}

// announce creates the membership file of a new member. The file gets its final name
// only after it is locked, so an unlocked file means a dead member.
func (g *Group) announce() (*membership, error) {
	info := MemberInfo{Name: g.opts.Member, PID: os.Getpid(), Since: time.Now().UTC()}
	info.Host, _ = os.Hostname() // for display only, so it may be empty
	if number, ok := g.src.pinned(); ok {
		info.Only = &number
	}
	if g.src.leased() {
		return g.announceLease(info)
	}
	var err error
	for range maxNewMember {
		info.ID = newID(info.Since)
		m := &membership{fs: g.inherit(), path: filepath.Join(g.membersDir(), info.ID), info: info}
		if err = m.create(g.opts.Mode); err == nil {
			return m, nil
		}
		// Another member may have removed the file as stale before it was locked.
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) && !errors.Is(err, vfs.ErrLocked) {
			return nil, err
		}
	}
	return nil, err
}

func (m *membership) create(perm fs.FileMode) (err error) {
	data, err := json.Marshal(m.info)
	if err != nil {
		return err
	}
	temp := m.path + filename.NewExt
	f, err := m.fs.Open(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_APPEND, perm)
	if err != nil {
		return err
	}
	if _, err = f.Write(append(data, '\n')); err != nil {
		return errors.Join(err, f.Close(), m.fs.Remove(temp))
	}
	if err = f.Close(); err != nil {
		return errors.Join(err, m.fs.Remove(temp))
	}
	if m.lock, err = m.fs.Lock(temp); err != nil {
		return err
	}
	if err = m.fs.Rename(temp, m.path); err != nil {
		return errors.Join(err, m.lock.Close())
	}
	return nil
}

// leave removes the file before unlocking it, so no stale file is ever visible.
func (m *membership) leave() error {
	if m.lease != nil {
		return m.close()
	}
	return errors.Join(ifExists(m.fs.Remove(m.path)), m.close())
}

func (m *membership) close() error {
	if m.lease != nil {
		return m.lease.Close()
	}
	return m.lock.Close()
}

// ifExists returns err, or nil if err matches fs.ErrNotExist.
func ifExists(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// roster lists the members of a group. A membership file never changes, so each is read
// once.
type roster struct {
	g     *Group
	self  string // ID of the calling member, or ""
	known map[string]MemberInfo
}

func newRoster(g *Group, self *membership) *roster {
	r := &roster{g: g, known: map[string]MemberInfo{}}
	if self != nil {
		r.self = self.info.ID
		r.known[self.info.ID] = self.info
	}
	return r
}

// live returns the live members, oldest first. If the caller is a member, live also
// removes the files of dead members.
func (r *roster) live() ([]MemberInfo, error) {
	dir := r.g.membersDir()
	names, err := r.g.src.fs.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var out []MemberInfo
	for _, name := range names {
		info, alive, err := r.probe(filepath.Join(dir, name), name)
		if err != nil {
			return nil, err
		}
		if alive {
			out = append(out, info)
		}
	}
	return out, nil
}

// probe reads a membership file and reports whether its member is alive.
func (r *roster) probe(path, name string) (info MemberInfo, alive bool, err error) {
	if name == r.self {
		return r.known[name], true, nil
	}
	id, beginning := strings.CutSuffix(name, filename.NewExt)
	if !isID(id) {
		return info, false, nil
	}
	if r.g.src.leased() {
		info, err = r.read(path, name)
		return info, err == nil, ifExists(err)
	}
	lock, err := lockNamed(r.g.src.fs, path)
	switch {
	case err == nil:
		delete(r.known, name)
		return info, false, r.reap(path, lock)
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, errMoved):
		return info, false, nil
	case !errors.Is(err, vfs.ErrLocked):
		return info, false, err
	case beginning:
		return info, false, nil
	}
	info, err = r.read(path, name)
	return info, err == nil, ifExists(err)
}

// reap removes the file of a dead member. The lock is held until it is gone.
func (r *roster) reap(path string, lock vfs.Lock) error {
	var err error
	if r.self != "" {
		err = ifExists(r.g.src.fs.Remove(path))
	}
	return errors.Join(err, lock.Close())
}

func (r *roster) read(path, name string) (MemberInfo, error) {
	if info, ok := r.known[name]; ok {
		return info, nil
	}
	data, err := vfs.ReadFile(r.g.src.fs, path, maxMemberBytes)
	if err != nil {
		return MemberInfo{}, err
	}
	var info MemberInfo
	if json.Unmarshal(data, &info) != nil {
		info = MemberInfo{} // the file is damaged, but its lock shows that the member is alive
	}
	info.ID = name
	r.known[name] = info
	return info, nil
}

// isID reports whether name has the form of a member ID.
func isID(name string) bool {
	parts := strings.Split(name, "-")
	if len(parts) != 3 || len(parts[0]) != 16 {
		return false
	}
	_, err := strconv.ParseUint(parts[0], 16, 64)
	return err == nil
}
