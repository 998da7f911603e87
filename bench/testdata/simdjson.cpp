// The simdjson peer of the benchmarks: a program that is written for one log and
// one question. It knows the names, the order and the types of the fields.
//
//	simdjson level FILE    like jlq cat --level error FILE
//	simdjson project FILE  like jlq cat --jq 'select(.amount > 500) | {ts, level, amount}' FILE
//	simdjson log FILE      like jlq cat -F log FILE
//
// Each core takes the next chunk of the file, and the chunks are printed in order.

#include <fcntl.h>
#include <simdjson.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <condition_variable>
#include <cstdio>
#include <map>
#include <mutex>
#include <thread>
#include <vector>

namespace {

using simdjson::ondemand::document_reference;

constexpr size_t chunk_bytes = 256 << 10;

// rest is the text from the start of the record to the end of its chunk.
void level(document_reference record, std::string_view rest, std::string &out) {
	std::string_view name = record["level"];
	if (name == "error" || name == "fatal") out += rest.substr(0, rest.find('\n') + 1);
}

void project(document_reference record, std::string_view, std::string &out) {
	std::string_view ts = record["ts"].raw_json_token();
	std::string_view name = record["level"].raw_json_token();
	simdjson::ondemand::value amount = record["amount"];
	std::string_view number = amount.raw_json_token();
	if (double(amount) <= 500) return;
	out.append("{\"ts\":").append(ts).append(",\"level\":").append(name).append(",\"amount\":").append(number).append("}\n");
}

// readable appends JSON text with the escapes \/ and \u decoded. In these logs, none of them hides a
// quote or a control character.
void readable(std::string_view text, std::string &out) {
	auto code_unit = [&] {
		unsigned unit = 0;
		std::from_chars(text.data() + 2, text.data() + 6, unit, 16);
		text.remove_prefix(6);
		return unit;
	};
	for (size_t at; (at = text.find('\\')) != text.npos;) {
		out += text.substr(0, at);
		text.remove_prefix(at);
		if (text[1] != 'u') {
			out += text[1] == '/' ? text.substr(1, 1) : text.substr(0, 2);
			text.remove_prefix(2);
			continue;
		}
		unsigned c = code_unit();
		if (c >= 0xd800 && c < 0xdc00) c = 0x10000 + ((c - 0xd800) << 10) + (code_unit() - 0xdc00);
		int more = (c >= 0x80) + (c >= 0x800) + (c >= 0x10000);  // the continuation bytes of UTF-8
		out += char("\x00\xc0\xe0\xf0"[more] | c >> 6 * more);
		while (more--) out += char(0x80 | (c >> 6 * more & 0x3f));
	}
	out += text;
}

// pair appends a member as name=value, or an object as one pair for each member. path holds
// a space and the names of the enclosing objects. In these logs, no such value has several lines.
void pair(simdjson::ondemand::field member, std::string &path, std::string &out) {
	std::string_view key = member.escaped_key();
	simdjson::ondemand::value value = member.value();
	std::string_view text = value.raw_json_token();
	if (text[0] == '{') {
		size_t parent = path.size();
		path.append(key) += '.';
		for (simdjson::ondemand::field child : value.get_object()) pair(child, path, out);
		path.resize(parent);
		return;
	}
	out.append(path).append(key) += '=';
	if (text[0] == '[') return readable(value.raw_json(), out);
	if (text[0] == '"' && text.size() > 2) {
		std::string_view bare = text.substr(1, text.size() - 2);
		if (std::none_of(bare.begin(), bare.end(), [](char c) { return c == ' ' || c == '=' || c == '\\'; })) text = bare;
	}
	out += text;
}

// Each record starts with ts, level and msg. The time is in UTC, so its digits are copied.
void log_line(document_reference record, std::string_view, std::string &out) {
	std::string path = " ";
	std::string_view below;  // the message from its first newline
	int n = 0;
	for (simdjson::ondemand::field member : record.get_object()) {
		switch (n++) {
		case 0:
			out.append(member.value().raw_json_token().data() + 1, 23);
			out[out.size() - 13] = ' ';
			break;
		case 1: {
			char c = member.value().raw_json_token()[1];
			out.append(c == 'i' ? "Z INFO  " : c == 'd' ? "Z DEBUG " : c == 'w' ? "Z WARN  " : "Z ERROR ", 8);
			break;
		}
		case 2: {
			std::string_view message = member.value().get_string();
			std::string_view first = message.substr(0, message.find('\n'));
			below = message.substr(first.size());
			out += first;
			break;
		}
		default:
			pair(member, path, out);
		}
	}
	for (char c : below) {
		if (c == '\n') {
			out += "\n        ";
		} else if (c == '\t') {
			out += "    ";
		} else {
			out += c;
		}
	}
	out += '\n';
}

[[noreturn]] void fail(const char *what) {
	perror(what);
	exit(1);
}

}  // namespace

int main(int argc, char **argv) {
	const std::map<std::string_view, decltype(&level)> questions{{"level", level}, {"project", project}, {"log", log_line}};
	if (argc != 3 || questions.count(argv[1]) == 0) {
		fputs("usage: simdjson level|project|log FILE\n", stderr);
		return 2;
	}
	auto answer = questions.at(argv[1]);
	int fd = open(argv[2], O_RDONLY);
	struct stat info;
	if (fd < 0 || fstat(fd, &info) != 0) fail(argv[2]);

	// simdjson reads past the end of its input, so the file lies within a larger mapping.
	size_t size = info.st_size;
	void *memory = mmap(nullptr, size + simdjson::SIMDJSON_PADDING, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (memory == MAP_FAILED || mmap(memory, size, PROT_READ, MAP_PRIVATE | MAP_FIXED, fd, 0) == MAP_FAILED) fail("mmap");
	std::string_view file(static_cast<char *>(memory), size);
	auto chunk_start = [&](size_t n) { return n == 0 ? 0 : std::min(file.find('\n', n * chunk_bytes), size - 1) + 1; };

	std::atomic<size_t> taken{0};
	size_t printed = 0;
	std::mutex mutex;
	std::condition_variable turn;
	auto work = [&] {
		simdjson::ondemand::parser parser;
#ifdef SIMDJSON_THREADS_ENABLED
		parser.threaded = false;
#endif
		std::string out;
		for (size_t n; (n = taken++) * chunk_bytes < size;) {
			std::string_view chunk = file.substr(chunk_start(n), chunk_start(n + 1) - chunk_start(n));
			out.clear();
			simdjson::ondemand::document_stream records = parser.iterate_many(chunk.data(), chunk.size(), 2 * chunk_bytes);
			for (auto record = records.begin(); record != records.end(); ++record) {
				answer(*record, chunk.substr(record.current_index()), out);
			}
			std::unique_lock lock(mutex);
			turn.wait(lock, [&] { return printed == n; });
			if (fwrite(out.data(), 1, out.size(), stdout) != out.size()) fail("write");
			printed++;
			turn.notify_all();
		}
	};
	std::vector<std::thread> threads;
	for (unsigned i = 0; i < std::max(1u, std::thread::hardware_concurrency()); i++) threads.emplace_back(work);
	for (auto &thread : threads) thread.join();
	if (fflush(stdout) != 0) fail("write");
}
