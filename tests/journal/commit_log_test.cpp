// What a journal recovers from the files that a crash leaves, also if they are damaged.
#include "tests/journal/scratch.hpp"

#include "journal/journal.hpp"
#include "journal/mending.hpp"
#include <catch2/catch.hpp>
#include <sqlite3.h>

#include <cstddef>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <string>

namespace starling::journal::commit_log_test {
namespace {

constexpr int damaged = -1;
constexpr std::size_t value_bytes = 100;
constexpr std::size_t frame_bytes = 40 + 10 + 4 + value_bytes;  // heads of frame and record, key
constexpr std::size_t first_frame_at = 4096;

// The contents of a journal's files, by suffix.
using Files = std::map<std::string, std::string>;

class Writer {
public:
    explicit Writer(std::size_t log_file_bytes) {
        options_.path = scratch_.file("journal.db");
        options_.log_file_bytes = log_file_bytes;
        reopen();
    }

    void reopen() {
        journal.reset();
        journal = Journal::open(options_).value();
    }

    void commit(int count, std::size_t bytes = value_bytes) {
        for (; count > 0; --count) {
            Effects effects;
            effects.persist(Table::values, view_of(std::to_string(1000 + commits_++)),
                            view_of(std::string(bytes, 'x')));
            const Effects* turns[] = {&effects};
            REQUIRE(journal->commit(turns));
        }
    }

    void do_chores() const {
        while (journal->has_chores()) REQUIRE(journal->do_chores());
    }

    [[nodiscard]] Files files() const {
        Files files;
        for (const std::string suffix : {"", "-log0", "-log1", "-wal"}) {
            std::ifstream file(options_.path + suffix, std::ios::binary);
            if (file) files[suffix].assign(std::istreambuf_iterator<char>(file), {});
        }
        return files;
    }

private:
    tests::Scratch scratch_;
    Options options_;
    int commits_ = 0;

public:
    std::unique_ptr<Journal> journal;
};

int records_in(const Files& files) {
    const tests::Scratch scratch;
    const std::string path = scratch.file("journal.db");
    for (const auto& [suffix, bytes] : files)
        std::ofstream(path + suffix, std::ios::binary) << bytes;
    const auto journal = Journal::open({path, {}});
    if (!journal) {
        CHECK(journal.error().name == "journal_damaged");
        return damaged;
    }
    int found = 0;
    (*journal)->scan(Table::values, [&](ByteView, ByteView value) {
        CHECK(text_of(value).find_first_not_of('x') == std::string_view::npos);
        ++found;
    });
    return found;
}

TEST_CASE("a crash loses no commit, however far folding is behind", "[journal][commit_log]") {
    const int commits_per_fold = GENERATE(1, 7, 100);
    Writer writer(4 * frame_bytes);
    for (int count = 1; count <= 30; ++count) {
        writer.commit(1);
        if (count % commits_per_fold == 0) writer.do_chores();
        CHECK(records_in(writer.files()) == count);
    }
}

TEST_CASE("a flipped bit in any commit but the last is reported", "[journal][commit_log]") {
    Writer writer(64 * frame_bytes);
    writer.commit(3);
    const Files files = writer.files();
    for (std::size_t byte = 0; byte < 3 * frame_bytes; byte += 5) {
        INFO("byte " << byte);
        Files flipped = files;
        flipped.at("-log0").at(first_frame_at + byte) ^= 0x10;
        CHECK(records_in(flipped) == (byte < 2 * frame_bytes ? damaged : 2));
    }
}

TEST_CASE("a commit that a crash cut short is left out", "[journal][commit_log]") {
    Writer writer(64 * frame_bytes);
    writer.commit(3);
    Files files = writer.files();
    const std::size_t written = GENERATE(0U, 4U, 39U, 40U, 100U);
    files.at("-log0").replace(first_frame_at + 2 * frame_bytes + written, frame_bytes, frame_bytes,
                              '\0');
    CHECK(records_in(files) == 2);
}

TEST_CASE("a lost sector is reported only if an intact commit follows", "[journal][commit_log]") {
    Writer writer(64 * frame_bytes);
    writer.commit(6);
    Files files = writer.files();
    const std::size_t sector = GENERATE(0U, 1U);
    files.at("-log0").replace(first_frame_at + 512 * sector, 512, 512, '\0');
    CHECK(records_in(files) == (sector == 0 ? damaged : 3));
}

TEST_CASE("a truncated file of the commit log is reported", "[journal][commit_log]") {
    Writer writer(64 * frame_bytes);
    writer.commit(12);
    Files files = writer.files();
    files.at("-log0").resize(GENERATE(0U, 100U, 4096U, 4200U, 4096U + 7 * frame_bytes));
    CHECK(records_in(files) == damaged);
}

TEST_CASE("a new journal keeps the commit log of one that was moved", "[journal][commit_log]") {
    const tests::Scratch scratch;
    std::ofstream(scratch.file("journal.db-log0")) << "commits";
    REQUIRE(Journal::open({scratch.file("journal.db"), {}}));
    CHECK(std::filesystem::file_size(scratch.file("journal.db.orphaned-log0")) == 7);
}

TEST_CASE("an empty journal keeps its logs, and earlier orphans", "[journal][commit_log]") {
    const tests::Scratch scratch;
    const std::string path = scratch.file("journal.db");
    std::ofstream(path) << GENERATE(as<std::string>(), "", "S");
    std::ofstream(path + ".orphaned-log0") << "old";
    for (const char* suffix : log_suffixes) std::ofstream(path + suffix) << "commits";
    CHECK_FALSE(check_file(path, Mend::no));
    REQUIRE(Journal::open({path, {}}));
    CHECK(std::filesystem::file_size(path + ".orphaned-log0") == 3);
    for (const char* suffix : log_suffixes) {
        CHECK(std::filesystem::file_size(path + ".orphaned.2" + suffix) == 7);
    }
}

TEST_CASE("a database without tables does not restart a commit log", "[journal][commit_log]") {
    const tests::Scratch scratch;
    const std::string path = scratch.file("journal.db");
    sqlite3* database = nullptr;
    REQUIRE(sqlite3_open(path.c_str(), &database) == SQLITE_OK);
    CHECK(sqlite3_exec(database, "VACUUM", nullptr, nullptr, nullptr) == SQLITE_OK);
    sqlite3_close(database);
    std::ofstream(path + "-log0") << "commits";
    CHECK_FALSE(Journal::open({path, {}}));
    CHECK(std::filesystem::file_size(path + "-log0") == 7);
}

TEST_CASE("a missing file of the commit log is reported", "[journal][commit_log]") {
    Writer writer(64 * frame_bytes);
    writer.commit(3);
    Files files = writer.files();
    files.erase(GENERATE("-log0", "-log1"));
    CHECK(records_in(files) == damaged);
}

TEST_CASE("the commit log of an earlier process is reported, not replayed",
          "[journal][commit_log]") {
    Writer writer(64 * frame_bytes);
    writer.commit(3);
    const std::string old_log = writer.files().at("-log0");
    writer.reopen();
    Effects effects;
    effects.erase(Table::values, view_of("1001"));
    const Effects* turns[] = {&effects};
    REQUIRE(writer.journal->commit(turns));
    Files files = writer.files();
    CHECK(records_in(files) == 2);
    files.at("-log0") = old_log;
    CHECK(records_in(files) == damaged);
}

TEST_CASE("a closed journal is complete in one file", "[journal][commit_log]") {
    Writer writer(64 * frame_bytes);
    writer.commit(3);
    writer.journal.reset();
    CHECK(writer.files().size() == 1);
    CHECK(records_in(writer.files()) == 3);
}

TEST_CASE("the commit log is full until folding catches up", "[journal][commit_log]") {
    Writer writer(4 * frame_bytes);
    writer.commit(10);
    CHECK_FALSE(writer.journal->log().is_full());
    writer.commit(30);
    CHECK(writer.journal->log().is_full());
    writer.do_chores();
    CHECK_FALSE(writer.journal->log().is_full());
}

TEST_CASE("commits that outrun the folding wait for a few chores, and not for a whole pass",
          "[journal][commit_log]") {
    Writer writer(4 * 1024 * 1024);
    int longest_wait = 0;
    for (int commit = 0; commit < 320; ++commit) {
        int wait = 0;
        for (; writer.journal->log().is_full(); ++wait) REQUIRE(writer.journal->do_chores());
        longest_wait = std::max(longest_wait, wait);
        writer.commit(1, 256 * 1024);
    }
    CHECK((longest_wait > 0 && longest_wait <= 3));
}

TEST_CASE("a log file that a huge commit made long shrinks again", "[journal][commit_log]") {
    Writer writer(4 * frame_bytes);
    writer.commit(1, 1'000'000);
    CHECK(records_in(writer.files()) == 1);
    for (int i = 0; i < 20; ++i) {
        writer.do_chores();
        writer.commit(1);
    }
    CHECK(writer.files().at("-log0").size() < first_frame_at + 10 * frame_bytes);
    CHECK(records_in(writer.files()) == 21);
}

}  // namespace
}  // namespace starling::journal::commit_log_test
