// The commit log of the journal: arbitrary files, and damage to a valid log.
//
// take_record() requires a row whose checksum has passed, so only the second check parses rows. On
// arbitrary files the fuzzer could learn the checksum of a malformed row from the comparison.
#include "base/assert.hpp"
#include "base/effects.hpp"
#include "tests/fuzz/parsers.hpp"
#include "tests/fuzz/scratch.hpp"

#include "journal/commit_log.hpp"
#include "journal/row.hpp"
#include <sqlite3.h>

#include <array>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

namespace starling::fuzz {
namespace {

using LogFiles = std::array<std::string, 2>;

constexpr std::size_t commit_count = 6;

void execute(sqlite3* database, const std::string& sql) {
    STARLING_ASSERT(sqlite3_exec(database, sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK);
}

// A database with only the table that the log needs, and a valid log that fills both files.
struct Fixture {
    journal::Options options{
        .path = Scratch::directory() + "/journal", .vfs = {}, .log_file_bytes = 256};
    std::unique_ptr<sqlite3, decltype(&sqlite3_close)> database{nullptr, sqlite3_close};
    std::uint64_t salt = 0;
    std::vector<Bytes> rows;
    LogFiles files;

    Fixture() {
        sqlite3* opened = nullptr;
        STARLING_ASSERT(sqlite3_open(options.path.c_str(), &opened) == SQLITE_OK);
        database.reset(opened);
        execute(opened,
                "PRAGMA synchronous = OFF; PRAGMA journal_mode = OFF;"
                "CREATE TABLE log (salt, folded, seen)");
        write_log();
        for (std::size_t i = 0; i < files.size(); ++i) {
            std::ifstream file(options.path + journal::log_suffixes.at(i), std::ios::binary);
            files.at(i).assign(std::istreambuf_iterator<char>(file), {});
            STARLING_ASSERT(!files.at(i).empty());
        }
    }

    void write_log() {
        const auto log = journal::CommitLog::open(database.get(), options);
        STARLING_ASSERT(log.has_value());
        salt = (*log)->salt();
        for (std::size_t i = 0; i < commit_count; ++i) {
            Effects turn;
            turn.persist(Table{1}, view_of("key"), Bytes(10 * i, 'v'));
            turn.erase(Table{1}, view_of("old"));
            rows.push_back(journal::row_of(std::array<const Effects*, 1>{&turn}));
            STARLING_ASSERT((*log)->append(rows.back()).has_value());
        }
    }

    // Returns no commits if the log is refused.
    [[nodiscard]] std::vector<journal::Commit> read(const LogFiles& contents,
                                                    const journal::LogPosition& position) const {
        for (std::size_t i = 0; i < contents.size(); ++i) {
            Scratch::write(std::string("journal") + journal::log_suffixes.at(i), contents.at(i));
        }
        execute(database.get(), position.sql());
        auto commits = journal::read_commits(database.get(), options);
        if (!commits) return {};
        STARLING_ASSERT(position.folded + commits->size() >= position.seen);
        std::uint64_t number = position.folded;
        for (const journal::Commit& commit : *commits) STARLING_ASSERT(commit.number == ++number);
        return std::move(*commits);
    }
};

const Fixture& fixture() {
    static const Fixture shared;
    return shared;
}

// One byte each for `folded`, `seen` and the size of the second file, then it and the first one.
void check_files(std::string_view input) {
    if (input.size() < 3) return;
    const ByteView head = view_of(input);
    const std::string_view second = input.substr(3, head[2]);
    const LogFiles files{std::string(input.substr(3 + second.size())), std::string(second)};
    ignore(fixture().read(files, {load_u64(view_of("SALTSALT")), head[0], head[1]}));
}

// Edits of four bytes each: the file, a two-byte offset, and the bits to flip. An edit without bits
// truncates the file. Damage may lose commits, but it must never change one.
void check_damage(std::string_view input) {
    LogFiles files = fixture().files;
    for (ByteView edit = view_of(input); edit.size() >= 4; edit = edit.subspan(4)) {
        std::string& file = files.at(edit[0] % 2U);
        if (file.empty()) continue;
        const std::size_t offset = (edit[1] * 256U + edit[2]) % file.size();
        file[offset] = static_cast<char>(file[offset] ^ edit[3]);
        if (edit[3] == 0) file.resize(offset);
    }
    const auto commits = fixture().read(files, {fixture().salt, 0, 0});
    if (files == fixture().files) STARLING_ASSERT(commits.size() == commit_count);
    for (const journal::Commit& commit : commits) {
        STARLING_ASSERT(commit.row == fixture().rows.at(commit.number - 1));
        for (ByteView rest = commit.row; !rest.empty();) ignore(journal::take_record(rest));
    }
}

}  // namespace
}  // namespace starling::fuzz

STARLING_FUZZ_PARSERS({'f', check_files}, {'d', check_damage})
