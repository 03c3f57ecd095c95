// Journal: how commits get from the commit log into the tables.
#include "journal/cursor.hpp"
#include "journal/journal.hpp"

#include <algorithm>
#include <utility>

namespace starling::journal {
namespace {

// Formats up to 8 noted here which ranges were to be trimmed. No table of a node has this number.
constexpr Table old_trim_notes{0};

// A chore ends after about so many bytes, or so many pages that were not in memory.
constexpr std::size_t chore_bytes = 1024 * 1024;
constexpr unsigned chore_pages = 256;

int pages_read(sqlite3* database) {
    int count = 0;
    int most = 0;
    sqlite3_db_status(database, SQLITE_DBSTATUS_CACHE_MISS, &count, &most, 0);
    return count;
}

}  // namespace

Result<void> Journal::commit(std::span<const Effects* const> turns) {
    return append(turns).map([&](Commit commit) { apply(std::move(commit)); });
}

Result<Commit> Journal::append(std::span<const Effects* const> turns) {
    return values_->row_for(turns).and_then(
        [&](Bytes row) { return log_->append(std::move(row)); });
}

void Journal::apply(Commit commit) {
    if (copy_ != nullptr) copy_->follow(commit.row);
    values_->follow(commit.row);
    if (commit.is_fold_due) fold_due_ = commit.number;
    recent_.add(commit.number, std::move(commit.row), trims_);
}

void Journal::begin_pass() {
    if (!recent_.has_pass()) recent_.begin_pass(log_->awaited().value_or(UINT64_MAX));
}

Result<void> Journal::do_chores() {
    if (recent_.passed() < fold_due_) begin_pass();
    values_->remove_some();
    return run(chore_.begin)
        .and_then([&] { return fold_some(); })
        .and_then([&] {
            return run(chore_.position, {recent_.passed(), recent_.newest()});
        })
        .and_then([&] { return run(chore_.commit); })
        .map([&] { log_->release(recent_.passed(), recent_.percent_passed()); });
}

// Trims come first, because only the commit log remembers them.
Result<void> Journal::fold_some() {
    if (!trims_.empty()) return trim_some();
    if (!recent_.has_pass()) return {};
    Result<void> done;
    std::size_t records = 0;
    std::size_t bytes = 0;
    const auto read_before = static_cast<unsigned>(pages_read(database_.get()));
    recent_.pass_some([&](const Recent::Key& at, const Recent::Record& record) {
        done = record.value ? put(at.table, at.key, *record.value) : erase(at.table, at.key);
        bytes += record.value.value_or(ByteView()).size();
        const unsigned pages = static_cast<unsigned>(pages_read(database_.get())) - read_before;
        return done && ++records < options_.chore_records && bytes < chore_bytes &&
               pages < chore_pages;
    });
    return done;
}

// REQUIRES: a transaction.
Result<void> Journal::fold_all() {
    recent_.begin_pass();
    Result<void> done;
    while (done && (recent_.has_pass() || !trims_.empty())) done = fold_some();
    return done;
}

Result<void> Journal::put(Table table, ByteView key, ByteView value) {
    if (table == value_references && format_ < format_with_files) {
        format_ = format_with_files;
        if (auto raised = run(format_sql(format_).c_str(), "write"); !raised) return raised;
    }
    Cursor cursor(access(table).put.get(), table);
    cursor.with(2, key).with(3, value).next();
    if (!cursor.done()) return broken("write");
    return {};
}

Result<void> Journal::erase(Table table, ByteView key) {
    Cursor cursor(access(table).erase.get(), table);
    cursor.with(2, key).next();
    if (!cursor.done()) return broken("write");
    return {};
}

Result<void> Journal::trim_some() {
    std::size_t records = options_.chore_records;
    std::size_t bytes = 0;
    while (records > 0 && bytes < chore_bytes && !trims_.empty()) {
        const Recent::Trim& trim = trims_.front();
        const Access& table = access(trim.table);
        std::size_t size = 0;  // of the first record, which stands for all
        {
            Cursor first(table.first_size.get(), trim.table);
            if (first.with(2, trim.first).with(3, trim.last).next()) size = first.number(0) + 1;
            if (size == 0 && !first.done()) return broken("read");
        }
        if (size == 0) {
            trims_.pop_front();
            --records;
            continue;
        }
        Cursor cursor(table.trim.get(), trim.table);
        const std::size_t most = std::clamp<std::size_t>(chore_bytes / size, 1, records);
        cursor.with(2, trim.first).with(3, trim.last).with(4, most).next();
        if (!cursor.done()) return broken("write");
        const auto count = static_cast<std::size_t>(sqlite3_changes(database_.get()));
        records -= count;
        bytes += count * size;
        if (count < most) trims_.pop_front();
    }
    return {};
}

// Formats 3 to 8 kept their rows in the table `recent`.
Result<void> Journal::fold_old_rows() {
    scan(old_trim_notes, [&](ByteView key, ByteView note) {
        // Table, length of the first key in two bytes, first key, last key.
        const std::size_t size = std::size_t{note[1]} << 8U | note[2];
        trims_.push_back(
            {Table{note[0]}, copy_of(note.subspan(3, size)), copy_of(note.subspan(3 + size))});
        trims_.push_back({old_trim_notes, copy_of(key), copy_of(key)});
    });
    if (read_failure_) return tl::unexpected<Error>(*read_failure_);
    sqlite3_stmt* made = nullptr;
    const int code = sqlite3_prepare_v2(
        database_.get(), "SELECT number, records FROM recent ORDER BY number", -1, &made, nullptr);
    if (code == SQLITE_ERROR) return fold_all();  // there is no such table
    if (const Statement rows(made); rows) {
        Cursor cursor(made);
        while (cursor.next()) recent_.add(cursor.number(0), copy_of(cursor.field(1)), trims_);
        if (!cursor.done()) return broken("read");
    } else {
        return broken("read");
    }
    return fold_all().and_then([&] { return run("DROP TABLE recent", "write"); });
}

// One transaction folds all that the last process left, and another stores the salt of the new log.
// Each needs a checkpoint, because corruption can silently take back the end of SQLite's log.
Result<void> Journal::recover() {
    values_ = std::make_unique<ValueFiles>(database_.get(), options_);
    auto commits = read_commits(database_.get(), options_);
    if (!commits) return tl::unexpected<Error>(std::move(commits.error()));
    auto done = run("BEGIN IMMEDIATE", "write").and_then([&] { return fold_old_rows(); });
    recent_ = {};
    for (Commit& commit : *commits) apply(std::move(commit));
    auto log = done.and_then([&] { return fold_and_forget_log(); })
                   .and_then([&] { return values_->references_in(database_.get(), {}); })
                   .and_then([&](const auto& references) { return values_->recover(references); })
                   .and_then([&] { return CommitLog::open(database_.get(), options_); });
    if (!log) return tl::unexpected<Error>(std::move(log.error()));
    recent_ = {};
    fold_due_ = 0;
    return run(LogPosition{.salt = (*log)->salt()}.sql().c_str(), "write")
        .and_then([&] { return empty_log(); })
        .map([&] { log_ = std::move(*log); });
}

// REQUIRES: a transaction.
Result<void> Journal::fold_and_forget_log() {
    return fold_all()
        .and_then([&] { return run("DELETE FROM log; COMMIT", "write"); })
        .and_then([&] { return empty_log(); });
}

Result<void> Journal::end_commits() {
    const std::unique_ptr<CommitLog> log = std::move(log_);
    return run("BEGIN IMMEDIATE", "write").and_then([&] { return fold_and_forget_log(); }).map([&] {
        log->remove();
        while (values_->has_dropped()) values_->remove_some();
    });
}

}  // namespace starling::journal
