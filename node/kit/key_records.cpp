#include "node/kit/key_records.hpp"

#include "base/limits.hpp"
#include "crdt/operation.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace starling::node {
namespace {

constexpr char trace_stamp_mark = '\xff';  // before and after the time; UTF-8 never contains it
constexpr std::uint64_t imported_ms_end = 9'214'646'400'000;  // 2262, where nanoseconds overflow

Error record_refusal(const KeyRecord& record, const std::string& cause, std::string hint) {
    return {ErrorCode::invalid, "invalid", "cannot import '" + record.key + "': " + cause,
            std::move(hint), Changed::no};
}

}  // namespace

std::optional<Error> fault_in_record(const KeyRecord& record) {
    if (const auto fine = crdt::checked(crdt::Operation::clear(record.key)); !fine) {
        return fine.error();
    }
    if (record.key.starts_with(reserved_prefix)) {
        return record_refusal(record, "keys under starling/ are reserved",
                              "use starling apply and starling contract push for the policy");
    }
    if (record.type == KeyType::counter && record.value.as<std::int64_t>() == nullptr) {
        return record_refusal(record, "the value of a counter must be a 64-bit integer",
                              "write it without quotes and without a fraction");
    }
    if (std::max(record.written_ms, record.expires_ms) >= imported_ms_end) {
        return record_refusal(record, "its time is after the year 2261", "correct the time");
    }
    for (const auto& [name, text] :
         {std::pair{"agent", &record.agent}, std::pair{"reason", &record.reason}}) {
        if (text->size() <= limits::name_bytes) continue;
        return record_refusal(record,
                              std::string("its ") + name + " has " + std::to_string(text->size()) +
                                  " bytes, the limit is " + std::to_string(limits::name_bytes),
                              "shorten it");
    }
    return detail::fault_in(record.value, limits::large_value_bytes);
}

std::string stamped_trace(const KeyRecord& record) {
    constexpr std::size_t trace_kept_bytes = 240;
    const std::string trace = record.trace.substr(0, trace_kept_bytes);
    if (record.written_ms == 0) return record.trace.substr(0, limits::name_bytes);
    return trace_stamp_mark + std::to_string(record.written_ms) + trace_stamp_mark + trace;
}

ShownTrace shown_trace(std::string_view stored, std::uint64_t written_ms) {
    const bool is_marked = stored.starts_with(trace_stamp_mark);
    const std::size_t end = is_marked ? stored.find(trace_stamp_mark, 1) : std::string_view::npos;
    if (end == std::string_view::npos)
        return {plain_trace(stored), written_ms, std::string(stored)};
    std::uint64_t original = 0;
    const char* last = stored.data() + end;
    const auto read = std::from_chars(stored.data() + 1, last, original);
    if (read.ec != std::errc() || read.ptr != last || original >= imported_ms_end) {
        return {plain_trace(stored), written_ms, std::string(stored)};
    }
    stored.remove_prefix(end + 1);
    return {plain_trace(stored), original, std::string(stored)};
}

}  // namespace starling::node
