#include "cli/task_steps/run_log.hpp"

#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <functional>
#include <set>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t suspended_waits_max = 256;  // more do not fit into the task's record

// The byte whose lock stands for a name. The first bytes are the marks.
off_t byte_of_name(const std::string& name) {
    constexpr off_t marks = 16;
    return marks + static_cast<off_t>(std::hash<std::string>{}(name) >> 2U);
}

// Returns the type of the lock afterwards, or -1. With F_OFD_GETLK, F_UNLCK means that it is free.
int lock_byte(const Descriptor& file, int command, short type, off_t byte) {
    struct flock lock {};

    lock.l_type = type;
    lock.l_whence = SEEK_SET;
    lock.l_start = byte;
    lock.l_len = 1;
    return ::fcntl(file.get(), command, &lock) == 0 ? lock.l_type : -1;
}

bool is_byte_locked(const Descriptor& file, off_t byte) {
    const int type = lock_byte(file, F_OFD_GETLK, F_WRLCK, byte);
    return type == F_RDLCK || type == F_WRLCK;
}

// Appends the part of the file that `text` lacks.
void read_file_on(const Descriptor& file, std::string& text) {
    std::array<char, 16 * 1024> buffer{};
    while (true) {
        const auto count =
            ::pread(file.get(), buffer.data(), buffer.size(), static_cast<off_t>(text.size()));
        if (count <= 0) return;
        text.append(buffer.data(), static_cast<std::size_t>(count));
    }
}

bool append_to_file(const Descriptor& file, std::string_view text) {
    return ::write(file.get(), text.data(), text.size()) == static_cast<ssize_t>(text.size());
}

Descriptor anonymous_file() {
    Descriptor file(::memfd_create("starling-run", MFD_CLOEXEC));
    if (file.is_open()) ::fcntl(file.get(), F_SETFL, O_APPEND);
    return file;
}

Descriptor file_of_worker(const std::string& pid, const std::string& fd) {
    const std::string path = fmt::format("/proc/{}/fd/{}", pid, fd);
    return Descriptor(::open(path.c_str(), O_RDWR | O_APPEND | O_CLOEXEC | O_NOCTTY | O_NONBLOCK));
}

bool file_begins_with(const Descriptor& file, const std::string& start) {
    std::string found(start.size(), '\0');
    return ::pread(file.get(), found.data(), found.size(), 0) > 0 && found == start;
}

std::set<std::string> recorded_names(const Value& task) {
    std::set<std::string> names;
    for (const Value& step : list_at(task, "steps")) names.insert(text_at(step, "name"));
    return names;
}

}  // namespace

RunLog RunLog::create(const Value& task) {
    RunLog run;
    run.log_ = anonymous_file();
    run.values_ = anonymous_file();
    run.worker_ = ::getpid();
    run.address_ =
        fmt::format("{}:{}:{}:{}", run.worker_, run.log_.get(), run.values_.get(), random_name());
    const std::string values =
        fmt::format("{}\n{}\n{}\n", json_text(at(task, "saved")), json_text(at(task, "inputs")),
                    json_text(at(task, "feedback")));
    if (append_to_file(run.values_, values) && append_to_file(run.log_, run.address_ + '\n')) {
        run.hold(Mark::program);
    }
    return run;
}

Result<RunLog> RunLog::open() {
    const auto address = environment_value(run_log_variable);
    const auto parts = split(address.value_or(""), ':');
    if (parts.size() != 4 && environment_value("STARLING_TASK_ID").value_or("").empty()) {
        return failure(ErrorCode::invalid, "invalid",
                       "this command works only in a program that starling run --skill started",
                       "starling run --skill SKILL -- ./script.sh; events and messages have no "
                       "steps, so offer a task from their handlers");
    }
    if (parts.size() != 4) {
        return failure(ErrorCode::invalid, "needs_key",
                       "the task was offered without a key or a quorum, so it cannot have steps",
                       "offer the task with a key, and with a quorum");
    }
    RunLog run;
    run.address_ = address.value_or("");
    run.worker_ = static_cast<pid_t>(parse_number(parts[0]).value_or(0));
    run.values_ = file_of_worker(parts[0], parts[2]);  // first, so that the test below covers it
    run.log_ = file_of_worker(parts[0], parts[1]);
    if (run.values_.is_open() && file_begins_with(run.log_, run.address_ + '\n') &&
        run.is_held(Mark::program)) {
        return run;
    }
    return failure(
        ErrorCode::invalid, "task_ended",
        fmt::format("the task's program has ended, or the files of its worker in /proc/{}/fd "
                    "cannot be opened",
                    printable(parts[0])),
        "run the command before the program exits, as the worker's user and in its container");
}

std::optional<RunLog> RunLog::pin() {
    auto run = open();
    if (!run) return std::nullopt;
    run->hold(Mark::pin);
    return std::move(*run);
}

void RunLog::append(std::string_view kind, const Value& value) const {
    static_cast<void>(append_to_file(log_, fmt::format("{} {}\n", kind, json_text(value))));
}

void RunLog::tell_worker(std::string_view kind, const Value& value) const {
    append(kind, value);
    if (is_held(Mark::program)) ::kill(worker_, run_log_signal);
}

// Only whole lines, because an entry may be half written.
std::string_view RunLog::text() {
    read_file_on(log_, text_);
    return std::string_view(text_).substr(0, text_.rfind('\n') + 1);
}

std::size_t RunLog::size() {
    return text().size();
}

bool RunLog::has(std::string_view kind, const Value& value) {
    return text().find(fmt::format("\n{} {}\n", kind, json_text(value))) != std::string_view::npos;
}

Value RunLog::last(std::string_view kind) {
    const std::string start = fmt::format("\n{} ", kind);
    const std::string_view lines = text();
    const std::size_t found = lines.rfind(start);
    if (found == std::string_view::npos) return {};
    const std::string_view rest = lines.substr(found + start.size());
    return json_value(rest.substr(0, rest.find('\n'))).value_or(Value());
}

Value::List RunLog::all(std::string_view kind, std::size_t skipped) {
    const std::string start = fmt::format("\n{} ", kind);
    const std::string_view lines = text();
    Value::List values;
    std::size_t index = 0;
    for (auto found = lines.find(start); found != lines.npos;
         found = lines.find(start, found + 1)) {
        if (index++ < skipped) continue;
        const std::string_view rest = lines.substr(found + start.size());
        values.push_back(json_value(rest.substr(0, rest.find('\n'))).value_or(Value()));
    }
    return values;
}

std::string RunLog::kind_for(std::string_view kind, const std::string& name) {
    return fmt::format("{}:{}", kind, json_text(name));
}

void RunLog::hold(Mark mark) const {
    lock_byte(log_, F_OFD_SETLK, F_RDLCK, static_cast<off_t>(mark));
}

void RunLog::release(Mark mark) const {
    lock_byte(log_, F_OFD_SETLK, F_UNLCK, static_cast<off_t>(mark));
}

bool RunLog::is_held(Mark mark) const {
    return is_byte_locked(log_, static_cast<off_t>(mark));
}

bool RunLog::claim(const std::string& name) const {
    return lock_byte(log_, F_OFD_SETLK, F_WRLCK, byte_of_name(name)) >= 0;
}

void RunLog::release(const std::string& name) const {
    lock_byte(log_, F_OFD_SETLK, F_UNLCK, byte_of_name(name));
}

bool RunLog::is_idle() {
    return text().ends_with("\nidle null\n") && !is_held(Mark::step) && !is_held(Mark::pin);
}

Value::List RunLog::waits_to_suspend() {
    if (!is_idle()) return {};
    std::set<std::string> names;
    for (const Value& entry : all("wait")) {
        const auto* name = entry.as<std::string>();
        if (name != nullptr && is_byte_locked(log_, byte_of_name(*name))) names.insert(*name);
    }
    if (names.size() > suspended_waits_max) return {};
    return {names.begin(), names.end()};
}

bool RunLog::continues(const Value& first, const Value& later) {
    std::set<std::string> known = recorded_names(first);
    const std::set<std::string> recorded = recorded_names(later);
    if (!std::ranges::includes(recorded, known)) return false;
    for (const char* kind : {"step", "wait"}) {
        for (const Value& entry : all(kind)) {
            if (const auto* name = entry.as<std::string>()) known.insert(*name);
        }
    }
    const std::string saved = json_text(at(later, "saved")) + '\n';
    return std::ranges::includes(known, recorded) && file_begins_with(values_, saved) &&
           at(first, "feedback") == at(later, "feedback");
}

Result<Value> RunLog::read(Part part) const {
    std::string lines;
    lock_byte(values_, F_OFD_SETLKW, F_RDLCK, 0);
    read_file_on(values_, lines);
    lock_byte(values_, F_OFD_SETLK, F_UNLCK, 0);
    std::string_view rest = lines;
    for (int line = 0; line < static_cast<int>(part); ++line) {
        rest.remove_prefix(rest.find('\n') + 1);
    }
    return json_value(rest.substr(0, rest.find('\n')));
}

Result<void> RunLog::replace_saved(const Value& saved) const {
    std::string lines;
    lock_byte(values_, F_OFD_SETLKW, F_WRLCK, 0);
    read_file_on(values_, lines);
    lines.replace(0, lines.find('\n'), json_text(saved));
    const bool is_written = ::ftruncate(values_.get(), 0) == 0 && append_to_file(values_, lines);
    const int cause = errno;
    lock_byte(values_, F_OFD_SETLK, F_UNLCK, 0);
    if (is_written) return {};
    return tl::unexpected(system_error("write", "the worker's copy of the saved value", cause));
}

}  // namespace starling::cli
