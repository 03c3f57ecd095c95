#include "server/sql/table.hpp"

#include "base/timestamp.hpp"
#include "base/vectors.hpp"
#include "server/common/words.hpp"
#include "server/sql/query.hpp"

#include <fmt/format.h>
#include <sqlite3.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <utility>

namespace starling::cli {

Error sql_invalid(std::string message, std::string hint) {
    return {ErrorCode::invalid, "sql_invalid", std::move(message), std::move(hint), Changed::no};
}

Error sql_limit(std::string message, std::string hint) {
    return {ErrorCode::invalid, "sql_limit", std::move(message), std::move(hint), Changed::no};
}

Error sql_out_of_memory() {
    return sql_limit(
        fmt::format("the query needs more than {} MiB of memory", sql_memory_bytes >> 20U),
        "sort, group or join fewer rows, or select fewer columns");
}

SqlReader::SqlReader(Node& node, std::chrono::milliseconds timeout)
    : node_(node), began_(std::chrono::steady_clock::now()), timeout_(timeout) {}

void SqlReader::stop() {
    const std::scoped_lock held(lock_);
    is_stopped_ = true;
}

bool SqlReader::must_stop() const {
    return is_stopped_ || elapsed() >= timeout_;
}

Error SqlReader::timeout_error() const {
    return sql_limit("the query did not finish within " + duration_text(timeout_),
                     "narrow it with a condition on the key, or raise the timeout to at most 60s");
}

std::chrono::nanoseconds SqlReader::elapsed() const {
    return std::chrono::steady_clock::now() - began_;
}

// An invalid call never reaches the event loop, and its handler is due at once.
void SqlReader::post(std::function<void()> then) {
    const std::scoped_lock held(lock_);
    if (is_stopped_) return;
    node_.ask(calls::Request<Unit>{tl::unexpected(Error{}), {}})
        .then([then = std::move(then)](const Result<Unit>& /*refusal*/) { then(); });
}

void SqlSession::note_as_of(std::optional<std::chrono::nanoseconds> age) {
    if (!std::exchange(has_read_keys, true)) as_of = age;
    as_of = as_of && age ? std::optional(std::max(*as_of, *age)) : std::nullopt;
}

std::string SqlBound::prefix() const {
    const auto* text = value.as<std::string>();
    if (text == nullptr || op == SqlOperator::above || op == SqlOperator::below) return {};
    if (op == SqlOperator::equal) return *text;
    // A pattern ends at a zero byte.
    const std::string_view pattern = text->c_str();  // NOLINT(readability-redundant-string-cstr)
    return std::string(
        pattern.substr(0, pattern.find_first_of(op == SqlOperator::like ? "%_" : "*?[")));
}

const Value& SqlScan::equal(std::string_view column) const {
    static const Value none;
    const auto found = std::ranges::find_if(bounds, [&](const SqlBound& bound) {
        return bound.column == column && bound.op == SqlOperator::equal;
    });
    return found == bounds.end() ? none : found->value;
}

std::string SqlScan::prefix(std::string_view column) const {
    const auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); };
    std::string longest;
    for (const SqlBound& bound : bounds) {
        if (bound.column != column) continue;
        std::string start = bound.prefix();
        if (bound.op == SqlOperator::like) {
            start.erase(std::ranges::find_if(start, is_letter), start.end());
        }
        if (start.size() > longest.size()) longest = std::move(start);
    }
    return longest;
}

std::string sql_time_text(std::uint64_t ms) {
    std::string text = time_text(ms);
    std::ranges::replace(text, 'T', ' ');
    text.pop_back();
    return text;
}

std::string sql_comparable_time(std::string_view text) {
    constexpr std::size_t date = 10;
    std::string same(text);
    if (text.size() <= date) return same;
    if (text[date] == 'T') same[date] = ' ';
    // A sort compares the values of a column many times, and those have the form already.
    if (same.size() == 23 && same[date] == ' ' && same.find_last_not_of("0123456789") == 19 &&
        same[19] == '.') {
        return same;
    }
    const auto time = Timestamp::parse(text);
    if (const auto ms = time ? time->utc_ms() : std::nullopt) same = sql_time_text(*ms);
    return same;
}

void set_sql_json(sqlite3_context* result, const std::string& json) {
    const auto is_all = [&json](auto& number) {
        const char* last = json.data() + json.size();
        const auto [end, error] = std::from_chars(json.data(), last, number);
        return error == std::errc() && end == last;
    };
    if (std::int64_t whole = 0; is_all(whole)) return sqlite3_result_int64(result, whole);
    if (double real = 0; is_all(real)) return sqlite3_result_double(result, real);
    // With its terminator, SQLite's JSON functions need not copy the text again.
    sqlite3_result_text(result, json.c_str(), -1, SQLITE_TRANSIENT);
}

void set_sql_result(sqlite3_context* result, SqlType type, const Value& value) {
    const auto set_text = [&](const std::string& text) {
        sqlite3_result_text64(result, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
    };
    if (type == SqlType::json) return set_sql_json(result, value.json());
    if (const auto* text = value.as<std::string>()) return set_text(*text);
    if (const auto* real = value.as<double>()) return sqlite3_result_double(result, *real);
    if (const auto* flag = value.as<bool>()) return sqlite3_result_int(result, *flag ? 1 : 0);
    const auto* whole = value.as<std::int64_t>();
    if (whole != nullptr && type != SqlType::time) return sqlite3_result_int64(result, *whole);
    if (whole == nullptr || *whole <= 0) return sqlite3_result_null(result);
    set_text(sql_time_text(static_cast<std::uint64_t>(*whole)));
}

Result<std::vector<float>> sql_vector_of(const Value& argument) {
    const auto* text = argument.as<std::string>();
    const auto* bytes = argument.as<Value::Bytes>();
    const bool is_short = sql_weight_of(argument) <= 1024 * 1024;
    if (is_short && text != nullptr) {
        if (const auto list = Value::from_json(*text)) return vector_from(*list);
    }
    if (is_short && bytes != nullptr && !bytes->empty() && bytes->size() % sizeof(float) == 0) {
        std::vector<float> numbers(bytes->size() / sizeof(float));
        std::memcpy(numbers.data(), bytes->data(), bytes->size());
        return vector_from(value_of_vector(numbers));  // checks that they are finite
    }
    return tl::unexpected(
        sql_invalid("a vector must be a JSON array, or a blob of float32, of 1 to 4,096 numbers",
                    "pass a list as a parameter, or a field such as value->'$.embedding'"));
}

}  // namespace starling::cli
