// The table `state`. It reads packed pages (features/scan/calls.hpp), and requests the next page
// while SQLite works on the present one.
#include "base/json_text.hpp"
#include "features/scan/calls.hpp"
#include "server/sql/table.hpp"

#include <sqlite3.h>

#include <algorithm>
#include <utility>

namespace starling::cli {
namespace {

// In the order of sql_state_table().
enum class StateColumn : std::uint8_t {
    key,
    value,
    type,
    agent,
    reason,
    trace,
    time,
    expires,
    node,
    version,
    conflicted,
};

// The first page is small, because LIMIT and joins often need only a few rows.
constexpr std::uint32_t first_scan_keys = 256;
constexpr std::uint32_t later_scan_keys = 8192;

bool uses_columns(const SqlScan& scan, StateColumn first, StateColumn last) {
    const auto bit = [](StateColumn column) { return 1ULL << static_cast<unsigned>(column); };
    return (scan.columns & (2 * bit(last) - bit(first))) != 0;
}

node::ScanAsk scan_ask_of(const SqlScan& scan, std::uint64_t moment) {
    constexpr std::size_t longer_than_keys = limits::key_bytes + 1;
    node::ScanAsk ask{.prefix = scan.prefix("key").substr(0, longer_than_keys),
                      .max = first_scan_keys,
                      .moment = moment};
    ask.with_values = uses_columns(scan, StateColumn::value, StateColumn::value);
    ask.with_authors = uses_columns(scan, StateColumn::agent, StateColumn::expires);
    ask.with_versions = uses_columns(scan, StateColumn::node, StateColumn::version);
    for (const SqlBound& bound : scan.bounds) {
        const std::string text = bound.value.as<std::string>()->substr(0, longer_than_keys);
        if (bound.op == SqlOperator::like) {
            ask.any_case = bound.prefix().substr(0, longer_than_keys);
        }
        if (bound.op == SqlOperator::above) ask.from = std::max(ask.from, text);
        if (bound.op == SqlOperator::below || bound.op == SqlOperator::equal) {
            const std::string until = text + '\1';
            if (ask.until.empty() || until < ask.until) ask.until = until;
        }
    }
    // All keys of a range begin as both of its ends do, so a token needs only that prefix.
    const std::string shared(ask.from.begin(), std::ranges::mismatch(ask.from, ask.until).in1);
    if (shared.size() > ask.prefix.size() && shared.starts_with(ask.prefix)) ask.prefix = shared;
    return ask;
}

calls::Request<node::ScanPage> scan_request(const node::ScanAsk& ask) {
    return {detail::EncodedCall{node::request_bytes(ask)},
            [](ByteView body, std::chrono::nanoseconds /*now*/) {
                Decoder decoder;
                return node::answer_from<node::ScanPage>(decoder, body);
            }};
}

class StateCursor final : public SqlCursor {
public:
    StateCursor(SqlSession& session, const SqlScan& scan)
        : session_(session),
          ask_(scan_ask_of(scan, session.moment)),
          coming_(session.reader.ask(scan_request(ask_))) {
        page_.more = true;
    }

    ~StateCursor() override { session_.memory.add(-weight_); }

    bool next() override {
        while (rest_.empty()) {
            if (!page_.more || !turn_page()) return false;
        }
        const auto tag = node::take_scanned_number<std::uint8_t>(rest_);
        if (tag == 0) {
            take_entry(page_.entries.at(entries_taken_++));
        } else {
            take_packed(static_cast<KeyType>(tag - 1));
        }
        return true;
    }

    void column(std::size_t index, sqlite3_context* result) override {
        switch (static_cast<StateColumn>(index)) {
            case StateColumn::key:
                return set_text(result, row_.key);
            case StateColumn::value:
                return set_value(result);
            case StateColumn::type:
                return set_text(result, name_of(row_.type));
            case StateColumn::agent:
                return set_text(result, row_.agent);
            case StateColumn::reason:
                return set_text(result, row_.reason);
            case StateColumn::trace:
                return set_text(result, row_.trace);
            case StateColumn::time:
                return set_sql_result(result, SqlType::time, row_.written_ms);
            case StateColumn::expires:
                return set_sql_result(result, SqlType::time, row_.expires_ms);
            case StateColumn::node:
                return set_text(result, row_.node);
            case StateColumn::version:
                return set_text(result, row_.version);
            case StateColumn::conflicted:
                return sqlite3_result_int(result, entry_ != nullptr && entry_->conflicted ? 1 : 0);
        }
    }

private:
    // It points into page_.
    struct Row {
        std::string_view key{};
        KeyType type{};
        ByteView stored{};
        std::string_view agent{};
        std::string_view reason{};
        std::string_view trace{};
        std::int64_t written_ms = 0;
        std::int64_t expires_ms = 0;
        std::string_view node{};
        std::string_view version{};
    };

    bool turn_page() {
        auto page = session_.reader.wait(std::exchange(coming_, std::nullopt));
        if (!page) {
            session_.error = page.error();
            return false;
        }
        page_ = std::move(*page);
        session_.moment = ask_.moment = page_.moment;
        if (page_.more) {
            ask_.from = page_.next;
            ask_.max = later_scan_keys;
            coming_ = session_.reader.ask(scan_request(ask_));
        }
        rest_ = page_.rows;
        entries_taken_ = 0;
        session_.note_as_of(page_.as_of);
        session_.partial = session_.partial || page_.partial;
        return count_page();
    }

    bool count_page() {
        std::int64_t weight = std::ssize(page_.rows);
        for (const Entry& entry : page_.entries) {
            for (const Value& value : entry.values) weight += sql_weight_of(value);
        }
        if (!session_.memory.take(weight - weight_)) {
            session_.error = sql_out_of_memory();
            return false;
        }
        weight_ = weight;
        return true;
    }

    void take_entry(const Entry& entry) {
        entry_ = &entry;
        has_json_ = false;
        row_ = {entry.key,
                entry.type,
                {},
                entry.agent,
                entry.reason,
                entry.trace,
                static_cast<std::int64_t>(entry.written_ms),
                static_cast<std::int64_t>(entry.expires_ms),
                entry.node,
                entry.version};
    }

    void take_packed(KeyType type) {
        const auto text = [this] { return starling::text_of(node::take_scanned_text(rest_)); };
        entry_ = nullptr;
        has_json_ = false;
        row_.type = type;
        row_.key = text();
        if (ask_.with_values) row_.stored = node::take_scanned_text(rest_);
        if (ask_.with_authors) {
            row_.agent = text();
            row_.reason = text();
            row_.trace = text();
            row_.written_ms = node::take_scanned_number<std::int64_t>(rest_);
            row_.expires_ms = node::take_scanned_number<std::int64_t>(rest_);
        }
        if (ask_.with_versions) {
            row_.version = text();
            row_.node = row_.version.substr(0, row_.version.find('.'));
        }
    }

    static void set_text(sqlite3_context* result, std::string_view text) {
        sqlite3_result_text64(result, text.empty() ? "" : text.data(), text.size(),
                              SQLITE_TRANSIENT, SQLITE_UTF8);
    }

    void set_value(sqlite3_context* result) {
        if (entry_ != nullptr && entry_->unavailable && entry_->value().is_null())
            return sqlite3_result_null(result);
        if (!std::exchange(has_json_, true)) {
            if (entry_ != nullptr) {
                json_ = entry_->value().json();
            } else {
                json_.clear();
                append_stored_json(json_, row_.stored);
            }
        }
        set_sql_json(result, json_);
    }

    SqlSession& session_;
    node::ScanAsk ask_;
    std::optional<Pending<node::ScanPage>> coming_;
    node::ScanPage page_;
    std::int64_t weight_ = 0;
    ByteView rest_;
    std::size_t entries_taken_ = 0;
    Row row_;
    const Entry* entry_ = nullptr;  // null: the row was packed
    std::string json_;
    bool has_json_ = false;
};

}  // namespace

SqlTable sql_state_table() {
    return {
        "state",
        "The keys of this node's replica, except those under starling/.",
        "key, type",
        {{"key", SqlType::text, "the key", SqlUse::ordered},
         {"value", SqlType::json, "the value; the sum of a counter, the elements of a set"},
         {"type", SqlType::text, "lww, mv, counter, set or strict"},
         {"agent", SqlType::text, "the agent that wrote it"},
         {"reason", SqlType::text, "the reason of the write"},
         {"trace", SqlType::text, "the trace of the write"},
         {"time", SqlType::time, "when it was written"},
         {"expires", SqlType::time, "when it expires, or NULL"},
         {"node", SqlType::text, "the id of the node that wrote it"},
         {"version", SqlType::text, "the version"},
         {"conflicted", SqlType::integer, "1 if a concurrent write or delete conflicts with it"}}};
}

std::unique_ptr<SqlCursor> open_state_cursor(SqlSession& session, const SqlScan& scan) {
    return std::make_unique<StateCursor>(session, scan);
}

}  // namespace starling::cli
