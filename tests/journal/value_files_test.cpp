// Long blobs in files beside the journal. tests/sim/shelf_values_test.cpp has the crashes.
#include "base/limits.hpp"
#include "tests/journal/long_blobs.hpp"
#include "tests/journal/scratch.hpp"

#include "journal/files.hpp"
#include "journal/journal.hpp"
#include "journal/mending.hpp"
#include "journal/shrinking.hpp"
#include "journal/vfs_shim.hpp"
#include <catch2/catch.hpp>

#include <array>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

namespace starling::journal::value_files_test {
namespace {

namespace fs = std::filesystem;

struct CountingVfs final : VfsShim {
    explicit CountingVfs(const std::string& name) : VfsShim(name, "") {
        methods_.xWrite = [](sqlite3_file* file, const void* from, int count, sqlite3_int64 at) {
            shim_of<CountingVfs>(file).written += static_cast<std::uint64_t>(count);
            return below(file)->pMethods->xWrite(below(file), from, count, at);
        };
    }

    std::uint64_t written = 0;
};

std::unique_ptr<Journal> opened(const Options& options) {
    auto journal = Journal::open(options);
    if (!journal) FAIL(journal.error().message);
    return std::move(*journal);
}

// SQLite's user_version, in the header of a closed file.
int format_of(const std::string& path) {
    return std::ifstream(path, std::ios::binary).seekg(63).get();
}

struct Story {
    explicit Story(std::size_t piece_bytes = 1000) : blobs(1, piece_bytes) { reopen(); }

    void reopen() {
        journal.reset();
        journal = opened(options);
    }

    void commit(const Effects& turn) const {
        REQUIRE(journal->commit(std::array{&turn}));
        while (journal->has_chores()) REQUIRE(journal->do_chores());
        REQUIRE(journal->checkpoint_if_due());
    }

    void write(std::uint64_t serial, int pieces) {
        for (int i = 0; i < pieces; ++i) {
            Effects turn;
            blobs.add_piece(serial, turn);
            commit(turn);
        }
    }

    [[nodiscard]] std::vector<std::string> files() const { return files_in(path + values_suffix); }

    [[nodiscard]] bool is_in(const Journal& other) const {
        return tests::pieces_in(other) == blobs.pieces && !other.read_failure();
    }

    tests::Scratch scratch;
    std::string path = scratch.file("journal.db");
    Options options{path, {}};
    tests::LongBlobs blobs;
    std::unique_ptr<Journal> journal;
};

TEST_CASE("a long blob is written once with files, and at least thrice without",
          "[journal][value_files]") {
    const bool has_files = GENERATE(false, true);
    const std::string name = "counting";
    CountingVfs vfs(name);
    Story story(limits::blob_piece_bytes);
    story.options.vfs = name;
    story.reopen();
    if (has_files) story.journal->use_value_files();
    const std::uint64_t before = vfs.written;
    story.write(1, 64);
    story.journal.reset();
    const std::uint64_t percent = 100 * (vfs.written - before) / (64 * limits::blob_piece_bytes);
    CHECK(percent >= (has_files ? 100 : 300));
    CHECK((percent <= 102) == has_files);
    CHECK(format_of(story.path) == (has_files ? 10 : 9));
    CHECK(fs::exists(story.path + values_suffix) == has_files);
    story.reopen();
    CHECK(story.is_in(*story.journal));
}

TEST_CASE("reads return the pieces in tables and files in order", "[journal][value_files]") {
    Story story;
    story.write(1, 2);
    story.write(3, 1);
    story.journal->use_value_files();
    story.write(1, 2);
    story.write(2, 2);
    story.write(4, 1);
    CHECK(story.journal->value_file_bytes() == 5000);
    Bytes next;
    for (const auto& [key, piece] : story.blobs.pieces) {
        CHECK(story.journal->read(Table::blob_pieces, key) == piece);
        const auto page = story.journal->range(Table::blob_pieces, next, Bytes(30, 0xff), 1500);
        REQUIRE(page);
        REQUIRE(page->size() == 1);
        CHECK((page->front().key == key && page->front().value == piece));
        next = key;
        next.push_back(0);
    }
}

TEST_CASE("a dropped blob frees its file, also after a restart", "[journal][value_files]") {
    Story story;
    story.journal->use_value_files();
    story.write(1, 3);
    story.write(2, 2);
    for (const std::string& path : {story.path + values_suffix, story.files().at(0)}) {
        const fs::perms others = fs::perms::group_all | fs::perms::others_all;
        CHECK((fs::status(path).permissions() & others) == fs::perms::none);
    }
    story.reopen();
    Effects turn;
    story.blobs.drop(1, turn);
    story.commit(turn);
    CHECK(story.files().size() == 1);
    CHECK(story.journal->value_file_bytes() == 2000);
    CHECK(story.is_in(*story.journal));
}

TEST_CASE("pieces stay in the tables if no file can be used", "[journal][value_files]") {
    Story story;
    SECTION("the disk is low") {
        story.options.free_bytes = [](const std::string&) { return limits::disk_low_bytes - 1; };
    }
    SECTION("the directory cannot be created") {
        std::ofstream(story.path + values_suffix) << "in the way";
    }
    story.reopen();
    story.journal->use_value_files();
    story.write(1, 2);
    CHECK(story.files().empty());
    CHECK(story.is_in(*story.journal));
}

TEST_CASE("a changed, truncated or missing value file is damage", "[journal][value_files]") {
    Story story;
    story.journal->use_value_files();
    story.write(1, 3);
    story.journal.reset();
    REQUIRE(check_file(story.path, Mend::no));
    story.reopen();
    const std::string file = story.files().at(0);
    SECTION("changed") {
        std::fstream bytes(file, std::ios::in | std::ios::out | std::ios::binary);
        const int old = bytes.seekg(2500).get();
        bytes.seekp(2500).put(static_cast<char>(old + 1));
    }
    SECTION("truncated") {
        fs::resize_file(file, 2500);
    }
    SECTION("missing") {
        fs::remove(file);
    }
    const auto check_damage = [&](const auto& result) {
        REQUIRE_FALSE(result);
        CHECK(result.error().name == "journal_damaged");
        CHECK_THAT(result.error().message, Catch::Contains(fs::path(file).filename().string()));
    };
    const Bytes key = tests::long_piece_key(1, 2);
    check_damage(story.journal->range(Table::blob_pieces, key, key, 1));
    check_damage(story.journal->begin_backup(story.scratch.file("copy.db")).value()->step());
    CHECK_FALSE(story.journal->read(Table::blob_pieces, key));
    CHECK(story.journal->read_failure());
    story.journal.reset();
    check_damage(check_file(story.path, Mend::no));
    if (!fs::exists(file)) check_damage(Journal::open(story.options));
    CHECK(check_file(story.path, Mend::yes).value().lost_values == 1);
    CHECK(check_file(story.path, Mend::no));
    story.reopen();
    CHECK(tests::pieces_in(*story.journal).empty());
}

TEST_CASE("a backup is one file with the blobs of its last step", "[journal][value_files]") {
    Story story(32 * 1024);
    story.journal->use_value_files();
    for (int i = 0; i < 400; ++i) story.commit(story.blobs.draw());
    const std::string path = story.scratch.file("copy.db");
    const auto backup = story.journal->begin_backup(path).value();
    int steps = 0;
    for (; !backup->step().value(); ++steps) story.commit(story.blobs.draw());
    CHECK(steps > 1);
    CHECK(format_of(path) == 9);
    CHECK_FALSE(fs::exists(path + values_suffix));
    CHECK(story.is_in(*opened({path, {}})));
}

TEST_CASE("shrinking keeps the value files and the format", "[journal][value_files]") {
    Story story(64 * 1024);
    story.write(100, 40);
    story.journal->use_value_files();
    story.write(101, 5);
    story.reopen();
    Effects turn;
    story.blobs.drop(100, turn);
    story.commit(turn);
    REQUIRE(story.journal->measure());
    Shrinking shrinking(1);
    REQUIRE(shrinking.is_due(*story.journal));
    while (shrinking.is_due(*story.journal)) REQUIRE(shrinking.step(*story.journal));
    CHECK(story.journal->file_bytes() < 64 * 1024);
    story.reopen();
    CHECK(format_of(story.path) == 10);
    CHECK(story.is_in(*story.journal));
}

TEST_CASE("the value files of a missing journal are kept as orphans", "[journal][value_files]") {
    Story story;
    story.journal->use_value_files();
    story.write(1, 1);
    story.journal.reset();
    fs::rename(story.path, story.scratch.file("away"));
    story.reopen();
    fs::rename(story.scratch.file("away"), story.path + ".orphaned");
    CHECK(story.is_in(*opened({story.path + ".orphaned", {}})));
}

}  // namespace
}  // namespace starling::journal::value_files_test
