package group

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/store"
)

// MemberInfo identifies a member.
type MemberInfo struct {
	ID    string    `json:"id"`
	Name  string    `json:"name"` // the value of Options.Member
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

// announce takes a lock that shows the other members that this one is alive. It gives the member a new ID, unless the
// member has been running without that lock. A new member does so on a full disk, because only consuming frees space.
// The others then divide all partitions among themselves, and the lock of each partition still admits only one holder.
func (m *Member) announce() error {
	g := m.g
	info := MemberInfo{Name: g.opts.Member, PID: os.Getpid(), Since: time.Now().UTC()}
	info.Host, _ = os.Hostname() // for display only, so it may be empty
	if number, ok := g.src.pinned(); ok {
		info.Only = &number
	}
	for attempt := 1; ; attempt++ {
		info.ID = newID(info.Since)
		if attempt == 1 && m.presence == nil && m.roster != nil {
			info = m.identity() // the member's claims name this ID
		}
		data, err := json.Marshal(info)
		if err != nil {
			return err
		}
		lock, err := g.membersDir().Join(info.ID).Lock(store.Presence, g.opts.Mode, data)
		if err == nil || m.presence == nil && g.diskFull(err) {
			if err != nil && m.roster == nil {
				// Meanwhile its partitions have no listed holder, so a report on the group can take it for crashed.
				g.opts.Logger.Warn("this consumer is not listed as a member until the disk has space", "group", g.name)
			}
			m.presence, m.roster = lock, newRoster(g, info.ID)
			m.roster.known[info.ID] = info
			m.info.Store(&info)
			return nil
		}
		// Retry with a new ID if the file vanished or was taken. Between its creation and its locking, another
		// member can mistake it for the file of a dead member and remove it.
		if attempt == maxNewMember || !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			return &SaveError{group: g.name, path: g.src.paths.File, Err: err}
		}
	}
}

// announceLeaving shows the other members whether this one is leaving. It stays a member meanwhile, so that operators
// can see who holds its remaining partitions.
func (m *Member) announceLeaving(leaving bool) error {
	switch mark := m.leavingMark; {
	case !leaving && mark != nil:
		m.leavingMark = nil
		return mark.Close()
	case leaving && mark == nil && m.presence != nil && m.presence.Intact(): // the directories of a deleted log must not return
		lock, err := m.g.membersDir().Join(m.identity().ID+filename.LeavingSuffix).Lock(store.Presence, m.g.opts.Mode, []byte("{}"))
		if err != nil && !m.g.diskFull(err) { // without the mark, the others only take over later
			return &SaveError{group: m.g.name, path: m.g.src.paths.File, Err: err}
		}
		m.leavingMark = lock
	}
	return nil
}

// diskFull reports whether err means that the disk of a local log is full.
func (g *Group) diskFull(err error) bool { return store.NoSpace(err) && g.src.loc.Can(store.Segments) }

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
	dir     store.Location
	self    string // ID of the calling member, or ""
	known   map[string]MemberInfo
	leaving []string // the IDs of the members that wanted no share at the last call of live
}

func newRoster(g *Group, self string) *roster {
	return &roster{dir: g.membersDir(), self: self, known: map[string]MemberInfo{}}
}

// live returns the live members, oldest first. If the caller is a member, live also
// removes the files of dead members.
func (r *roster) live() (members []MemberInfo, _ error) {
	names, err := r.dir.List()
	if err != nil {
		return nil, ifExists(err)
	}
	r.leaving = nil
	for _, name := range names {
		if id, ok := strings.CutSuffix(name, filename.LeavingSuffix); ok && isID(id) {
			// The names are sorted, so a member that is alive has been read already.
			if slices.ContainsFunc(members, func(m MemberInfo) bool { return m.ID == id }) {
				r.leaving = append(r.leaving, id)
			} else if _, err := r.dir.Join(name).Present(r.self != ""); err != nil {
				return nil, err
			}
		}
		if !isID(name) {
			continue
		}
		info, err := r.read(name)
		if errors.Is(err, fs.ErrNotExist) {
			delete(r.known, name)
			continue
		}
		if err != nil {
			return nil, err
		}
		members = append(members, info)
	}
	return members, nil
}

// staying returns the members that are not leaving. If all are, it returns them all, because nobody could take over.
func (r *roster) staying(members []MemberInfo) []MemberInfo {
	stay := slices.DeleteFunc(slices.Clone(members), func(m MemberInfo) bool { return slices.Contains(r.leaving, m.ID) })
	if len(stay) == 0 {
		return members
	}
	return stay
}

// read describes a member. If the member is dead, the error matches fs.ErrNotExist.
func (r *roster) read(id string) (info MemberInfo, _ error) {
	file := r.dir.Join(id)
	if id != r.self {
		if alive, err := file.Present(r.self != ""); !alive {
			return info, cmp.Or(err, fs.ErrNotExist)
		}
	}
	if info, ok := r.known[id]; ok {
		return info, nil
	}
	data, err := file.Read(maxMemberBytes)
	if err != nil {
		return info, err
	}
	if json.Unmarshal(data, &info) != nil {
		info = MemberInfo{} // the file is damaged, but its lock shows that the member is alive
	}
	info.ID = id
	r.known[id] = info
	return info, nil
}

// isID reports whether name has the form of a member ID: three parts joined by hyphens, of which the first is 16
// hex digits. The other two parts are not checked.
func isID(name string) bool {
	parts := strings.Split(name, "-")
	if len(parts) != 3 || len(parts[0]) != 16 {
		return false
	}
	_, err := strconv.ParseUint(parts[0], 16, 64)
	return err == nil
}
