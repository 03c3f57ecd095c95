// Copies of a journal that is written meanwhile, and a journal that another program wrote to.
#include "tests/journal/scratch.hpp"

#include "journal/journal.hpp"
#include "journal/mending.hpp"
#include "journal/shrinking.hpp"
#include <catch2/catch.hpp>
#include <sqlite3.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>

namespace starling::journal::backup_test {
namespace {

using tests::Scratch;

constexpr int first_records = 2000;  // of a kilobyte: the copy takes several steps

std::unique_ptr<Journal> opened(const std::string& path) {
    auto journal = Journal::open({path, {}});
    if (!journal) FAIL(journal.error().message);
    return std::move(*journal);
}

bool commit(Journal& journal, int number) {
    Effects effects;
    effects.persist(Table::values, view_of(std::to_string(number)),
                    view_of(std::string(1000, static_cast<char>('a' + number % 26))));
    const Effects* turns[] = {&effects};
    return journal.commit(turns).has_value();
}

bool erase(Journal& journal, int count) {
    Effects effects;
    for (int i = 0; i < count; ++i) effects.erase(Table::values, view_of(std::to_string(i)));
    const Effects* turns[] = {&effects};
    return journal.commit(turns).has_value();
}

void settle_and_measure(Journal& journal) {
    journal.begin_pass();
    while (journal.has_chores()) REQUIRE(journal.do_chores());
    REQUIRE(journal.checkpoint());
    REQUIRE(journal.measure());
}

// -1: a read failed.
int records_in(const std::string& path) {
    const auto journal = opened(path);
    int found = 0;
    journal->scan(Table::values, [&](ByteView, ByteView) { ++found; });
    return journal->read_failure() ? -1 : found;
}

// What sqlite3 does when somebody looks into the file.
void look_with_sqlite(const std::string& path) {
    sqlite3* database = nullptr;
    REQUIRE(sqlite3_open(path.c_str(), &database) == SQLITE_OK);
    REQUIRE(sqlite3_exec(database, "SELECT count(*) FROM records", nullptr, nullptr, nullptr) ==
            SQLITE_OK);
    REQUIRE(sqlite3_close(database) == SQLITE_OK);
}

// A journal whose process died with records in both logs.
void write_and_die(const std::string& path, int count) {
    const pid_t child = ::fork();
    if (child == 0) {
        const auto journal = Journal::open({path, {}});
        bool fine = journal.has_value();
        for (int i = 0; fine && i < count; ++i) fine = commit(**journal, i);
        if (fine) (*journal)->begin_pass();
        if (fine) fine = (*journal)->do_chores() && commit(**journal, 0);
        ::_exit(fine ? 0 : 1);
    }
    int status = -1;
    REQUIRE(::waitpid(child, &status, 0) == child);
    REQUIRE(status == 0);
}

}  // namespace

TEST_CASE("a copy has all that was committed until its last step", "[journal][backup]") {
    const Scratch scratch;
    const std::string copy = scratch.file("copy.db");
    const auto journal = opened(scratch.file("journal.db"));
    int count = 0;
    while (count < first_records) REQUIRE(commit(*journal, count++));
    const auto backup = journal->begin_backup(copy);
    REQUIRE(backup);
    int steps = 0;
    while (true) {
        const auto done = (*backup)->step();
        REQUIRE(done);
        if (*done) break;
        CHECK_FALSE(std::filesystem::exists(copy));
        REQUIRE(commit(*journal, count++));
        if (++steps == 1) REQUIRE(journal->checkpoint());
    }
    CHECK(steps > 1);
    CHECK(records_in(copy) == count);
    CHECK_FALSE(std::filesystem::exists(copy + ".part"));
    REQUIRE(commit(*journal, count));
}

TEST_CASE("a backup has its mark, and follows erasures in its copied part", "[journal][backup]") {
    const Scratch scratch;
    const std::string copy = scratch.file("copy.db");
    const auto journal = opened(scratch.file("journal.db"));
    for (int i = 0; i < first_records; ++i) REQUIRE(commit(*journal, i));
    const auto backup = journal->begin_backup(copy);
    REQUIRE(backup);
    (*backup)->add_mark(view_of("backup"), [](Backup&) { return bytes_of("monday"); });
    REQUIRE_FALSE((*backup)->step().value());
    REQUIRE(erase(*journal, first_records - 10));
    REQUIRE((*backup)->step().value());
    CHECK(read_mark(copy, view_of("backup")).value().has_value());
    CHECK_FALSE(journal->read(Table::meta, view_of("backup")).has_value());
    CHECK(records_in(copy) == 10);
}

TEST_CASE("bulk records are read, trimmed and copied like the others", "[journal][backup]") {
    const Scratch scratch;
    auto journal = opened(scratch.file("journal.db"));
    const std::string chunk(30'000, 'c');
    const auto key_of = [](int number) { return copy_of(view_of(std::to_string(number))); };
    const auto keep = [&](const Effects& effects) {
        const Effects* turns[] = {&effects};
        REQUIRE(journal->commit(turns));
    };
    Effects first;
    for (int i = 100; i < 160; ++i) first.persist(Table::cause_chunks, key_of(i), view_of(chunk));
    keep(first);
    auto backup = journal->begin_backup(scratch.file("copy.db"));
    REQUIRE(backup);
    REQUIRE_FALSE((*backup)->step().value());
    Effects second;
    second.trim(Table::cause_chunks, key_of(100), key_of(109));
    second.erase(Table::cause_chunks, key_of(110));
    second.persist(Table::cause_chunks, key_of(111), view_of("changed"));
    keep(second);
    REQUIRE((*backup)->step().value());
    backup->reset();
    journal.reset();
    for (const char* name : {"journal.db", "copy.db"}) {
        journal = opened(scratch.file(name));
        settle_and_measure(*journal);
        const auto rows = journal->range(Table::cause_chunks, key_of(100), key_of(999), 1U << 22U);
        REQUIRE(rows.value().size() == 49);
        CHECK(text_of(rows->front().value) == "changed");
        CHECK(journal->read(Table::cause_chunks, key_of(159)) == copy_of(view_of(chunk)));
        CHECK(journal->space().used < 55 * chunk.size());
    }
}

TEST_CASE("a journal without the bulk table gains it", "[journal][backup]") {
    const int format = GENERATE(2, 5, 6, 7, 8);
    const Scratch scratch;
    const std::string path = scratch.file("journal.db");
    REQUIRE(commit(*opened(path), 1));
    sqlite3* database = nullptr;
    REQUIRE(sqlite3_open(path.c_str(), &database) == SQLITE_OK);
    const std::string sql = "DROP TABLE bulk; PRAGMA user_version = " + std::to_string(format);
    CHECK(sqlite3_exec(database, sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK);
    REQUIRE(sqlite3_close(database) == SQLITE_OK);
    REQUIRE(check_file(path, Mend::yes));
    Effects effects;
    effects.persist(Table::cause_filters, view_of("key"), view_of("filter"));
    const Effects* turns[] = {&effects};
    REQUIRE(opened(path)->commit(turns));
    CHECK(opened(path)->read(Table::cause_filters, view_of("key")) == copy_of(view_of("filter")));
    CHECK(records_in(path) == 1);
}

TEST_CASE("the recent rows and pending trims of format 8 are migrated", "[journal][backup]") {
    const Scratch scratch;
    const std::string path = scratch.file("journal.db");
    {
        const auto journal = opened(path);
        for (int i = 1; i <= 5; ++i) REQUIRE(commit(*journal, i));
    }
    static_assert(static_cast<int>(Table::values) < 10);
    const std::string table = "0" + std::to_string(static_cast<int>(Table::values));
    const std::string trim_1_to_2 = table + "0001" + "31" + "32";
    const std::string erase_3 = table + "01" + "00000001" + "00000000" + "33";
    const std::string put_4 = table + "00" + "00000001" + "00000001" + "34" + "21";
    const std::string sql =
        "DROP TABLE log; PRAGMA user_version = 8;"
        "CREATE TABLE recent (number INTEGER PRIMARY KEY, records BLOB NOT NULL) STRICT;"
        "INSERT INTO records VALUES (0, x'01', x'" +
        trim_1_to_2 +
        "');"
        "INSERT INTO recent VALUES (7, x'" +
        erase_3 + "'), (8, x'" + put_4 + "')";
    sqlite3* database = nullptr;
    REQUIRE(sqlite3_open(path.c_str(), &database) == SQLITE_OK);
    CHECK(sqlite3_exec(database, sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK);
    REQUIRE(sqlite3_close(database) == SQLITE_OK);
    REQUIRE(check_file(path, Mend::yes));
    CHECK(records_in(path) == 2);
    CHECK(opened(path)->read(Table::values, view_of("4")) == copy_of(view_of("!")));
    CHECK_FALSE(opened(path)->read(Table{0}, Bytes{1}));
}

TEST_CASE("a mostly unused journal shrinks, and keeps its records", "[journal][backup]") {
    const Scratch scratch;
    const std::string path = scratch.file("journal.db");
    const std::string link = scratch.file("link.db");
    std::filesystem::create_symlink("journal.db", link);
    auto journal = opened(GENERATE(false, true) ? link : path);
    Shrinking shrinking(1);
    for (int i = 0; i < first_records; ++i) REQUIRE(commit(*journal, i));
    settle_and_measure(*journal);
    CHECK_FALSE(shrinking.is_due(*journal));
    const auto largest = std::filesystem::file_size(path);
    REQUIRE(erase(*journal, first_records - 10));
    settle_and_measure(*journal);
    while (shrinking.is_due(*journal)) REQUIRE(shrinking.step(*journal));
    CHECK(std::filesystem::file_size(path) < largest / 10);
    REQUIRE(commit(*journal, 0));
    const std::string crashed = scratch.file("crashed.db");
    std::filesystem::copy_file(path, crashed);
    for (const char* suffix : log_suffixes) {
        std::filesystem::copy_file(path + suffix, crashed + suffix);
    }
    CHECK(records_in(crashed) == 11);
    journal.reset();
    CHECK(records_in(path) == 11);
}

TEST_CASE("a file that is there is never taken for a copy", "[journal][backup]") {
    const Scratch scratch;
    const std::string copy = scratch.file("copy.db");
    const auto journal = opened(scratch.file("journal.db"));
    std::ofstream(copy) << "mine";
    const auto refused = journal->begin_backup(copy);
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "file_exists");
    CHECK(std::filesystem::file_size(copy) == 4);
    const auto nowhere = journal->begin_backup(scratch.file("none/copy.db"));
    REQUIRE_FALSE(nowhere);
    CHECK(nowhere.error().name == "file_unwritable");
}

TEST_CASE("a copy that is given up leaves nothing", "[journal][backup]") {
    const Scratch scratch;
    const std::string copy = scratch.file("copy.db");
    const auto journal = opened(scratch.file("journal.db"));
    for (int i = 0; i < first_records; ++i) REQUIRE(commit(*journal, i));
    REQUIRE((*journal->begin_backup(copy))->step());
    CHECK_FALSE(std::filesystem::exists(copy));
    CHECK_FALSE(std::filesystem::exists(copy + ".part"));
}

TEST_CASE("what another program wrote is accepted when asked, and not before",
          "[journal][mending]") {
    const Scratch scratch;
    const std::string path = scratch.file("journal.db");
    write_and_die(path, 20);
    look_with_sqlite(path);
    const auto refused = Journal::open({path, {}});
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "journal_damaged");

    const auto looked = check_file(path, Mend::no);
    REQUIRE(looked);
    CHECK(looked->without_sum > 0);
    CHECK_FALSE(Journal::open({path, {}}));
    const auto mended = check_file(path, Mend::yes);
    REQUIRE(mended);
    CHECK(mended->without_sum == looked->without_sum);
    CHECK(check_file(path, Mend::no)->without_sum == 0);
    CHECK(records_in(path) == 20);
}

TEST_CASE("a check keeps what a crash left in the log", "[journal][mending]") {
    const Scratch scratch;
    const std::string path = scratch.file("journal.db");
    write_and_die(path, 20);
    const auto looked = check_file(path, Mend::no);
    REQUIRE(looked);
    CHECK(looked->without_sum == 0);
    CHECK(records_in(path) == 20);
}

TEST_CASE("what SQLite finds wrong, or a node uses, is not touched", "[journal][mending]") {
    const Scratch scratch;
    const std::string path = scratch.file("journal.db");
    CHECK(check_file(path, Mend::yes).error().name == "journal_missing");
    {
        const auto journal = opened(path);
        CHECK(check_file(path, Mend::yes).error().name == "journal_locked");
    }
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(4096);
    file << std::string(4096, '\xff');
    file.close();
    CHECK(check_file(path, Mend::yes).error().name == "journal_damaged");
}

}  // namespace starling::journal::backup_test
