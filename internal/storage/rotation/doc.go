// Package rotation follows files through log rotation.
//
// A rotation renames or deletes the file at a log's path and creates another, or it copies the file and truncates it. The
// old files, its siblings, may then be renamed again or compressed. A file is identified by its inode, its first kilobyte
// and the bytes that were read last. A new file with the same first kilobyte can be taken for the old one if it is written
// during a copytruncate.
//
// The package has two engines. They share the reading and comparing of files, but each decides by its own rules.
//
// # The route through one named log
//
// The first engine keeps one position in a log, and so must know the order of its files. A [File] reads one generation,
// the records between two rotations, wherever they move. A [Walker] passes from one generation to the next, and a
// [Position] lets a reader continue after a restart. All three ask one function, listing.route, in which file a reader
// stopped and which files follow it.
//
// The siblings of app.log have a number or date in their names, as in app.log.1, app.log-20260301.gz, app.1.log and
// app-2026-03-01.log, and are in the same directory. A dated log, such as app-{date}.log, has only siblings, and its
// program writes to the newest.
//
// # A place in each file
//
// The second engine, [Places], serves a reader of any set of files. It keeps a place in each, and so needs no order of
// the files. A file that has kept its path, inode, size and time keeps its place. Any other file continues the first place
// that claims it. Files can begin alike or be equal, so the order of the claims decides:
//
//  1. The file has the inode of the place.
//  2. The file is an archive with the modification time of the place, and a rotation has given it another name.
//  3. The file has the path of the place, apart from the extension of a compression format. That does not count if only
//     a header was read there, and the file holds all that was read under another name of its log.
//  4. The file has any path.
//  5. As 3, for a place of which nothing was read. Claims 3 and 4 leave out such a place.
//  6. As 4, for such a place.
//  7. The file is longer than that of a rotated or finished place. Claims 3 to 6 leave that out, unless it is a late
//     write, or the rotated file of a finished one.
//  8. The file is a rotation's copy that lacks the last lines that were read.
//
// Claims 1 to 7 also require that the file holds the bytes that were read, and that the names do not tell the two files
// apart or link the file to another place. Within one claim, the place that was read furthest goes first. A place without
// a selected file then looks among the files that are not selected.
//
// # No further guesses
//
// Rotators leave no record of what they did, so both engines guess from names, times and contents. A guess that corrects
// one rare history tends to break another. The package therefore takes no further guesses, and its engines stay separate.
// A silent skip is fixed, unless the manual's edge cases state it. A history that needs several coincidences, and only
// repeats lines or warns, is excluded by name in the test that generates it.
package rotation
