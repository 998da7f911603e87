package releases

// writeCursors lets a job with a cursor read each kind of input. Every input then gets one more record.
func writeCursors(s *site) {
	s.feed(records(0, 2), "append log")
	s.prints(records(0, 2), "cat --cursor-file log.cursor log")
	s.feed(records(2, 3), "append log")

	s.jlq("topic create -p 2 orders")
	s.feed(records(0, 4), "append --key user orders")
	s.printsUnordered(records(0, 4), "cat --cursor-file orders.cursor orders")
	s.feed(records(4, 5), "append --key user orders")

	s.logTo("file/app.log", 0, 2)
	s.prints(records(0, 2), "cat --cursor-file file.cursor file/app.log")
	s.logTo("file/app.log", 2, 3)

	for _, set := range fileSets {
		if s.since(set.since) {
			s.logTo(set.name+"/"+set.older, 0, 2)
			s.logTo(set.name+"/"+set.current, 2, 4)
			s.printsUnordered(records(0, 4), set.job())
			s.logTo(set.name+"/"+set.current, 4, 5)
		}
	}
}

func checkCursors(s *site) {
	s.feed(records(3, 4), "append log")
	s.prints(records(2, 4), "cat --cursor-file log.cursor log")
	s.prints("", "cat --cursor-file log.cursor log")

	s.feed(records(5, 8), "append --key user orders")
	s.printsUnordered(records(4, 8), "cat --cursor-file orders.cursor orders")
	s.prints("", "cat --cursor-file orders.cursor orders")

	s.rename("file/app.log", "file/app.log.1")
	s.logTo("file/app.log", 3, 5)
	s.prints(records(2, 5), "cat --cursor-file file.cursor file/app.log")
	s.prints("", "cat --cursor-file file.cursor file/app.log")

	for _, set := range fileSets {
		if s.since(set.since) {
			s.logTo(set.name+"/"+set.next, 5, 7)
			s.printsUnordered(records(4, 7), set.job())
			s.prints("", set.job())
		}
	}
}

// fileSet is a directory of files that a job reads through a wildcard.
type fileSet struct {
	name  string
	since string // the first release that keeps a cursor for such files

	older, current string // the files that the release has read
	next           string // the file that gets records after the upgrade
}

var fileSets = []fileSet{
	{"rotated", "0.5.0", "app.log.1", "app.log", "app.log"},
	{"dated", "0.5.0", "app-2026-03-01.log", "app-2026-03-02.log", "app-2026-03-03.log"},
	{"numbered", "0.7.0", "part-8.log", "part-9.log", "part-10.log"},
	{"unrelated", "0.9.0", "mail.log", "web.log", "mail.log"},
}

func (set fileSet) job() string {
	return "cat --cursor-file " + set.name + ".cursor " + set.name + "/*.log*"
}
