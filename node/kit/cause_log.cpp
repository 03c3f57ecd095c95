#include "node/kit/cause_log.hpp"

#include "base/hash.hpp"
#include "node/kit/step_bytes.hpp"

#include <algorithm>
#include <array>

namespace starling::node {
namespace {

constexpr std::size_t traceparent_size = 55;
constexpr std::size_t trace_digits = 32;
constexpr std::size_t trace_digits_at = 3;
constexpr std::size_t step_digits_at = 36;
constexpr std::uint64_t fresh_step_domain = 0xff;  // no StepKind has this number

// Reads two lower-case digits for each byte of `out`.
bool read_trace_digits(std::string_view text, std::span<std::uint8_t> out) {
    const std::string_view digits = text.substr(0, 2 * out.size());
    return is_lower_hex(digits) && read_hex(digits, out);
}

std::optional<Cause> parsed_traceparent(std::string_view text) {
    const bool has_shape = text.size() == traceparent_size && text[trace_digits_at - 1] == '-' &&
                           text[step_digits_at - 1] == '-' && text[traceparent_size - 3] == '-';
    if (!has_shape) return std::nullopt;
    Cause cause;
    std::array<std::uint8_t, sizeof(StepId)> step{};
    if (!read_trace_digits(text.substr(trace_digits_at), cause.trace.bytes) ||
        !read_trace_digits(text.substr(step_digits_at), step) || cause.trace.is_zero()) {
        return std::nullopt;
    }
    cause.step = load_u64(step);
    return cause;
}

TraceId hashed_trace(ByteView bytes) {
    TraceId trace;
    store_u64(trace.bytes, short_hash(bytes, 1));
    store_u64(std::span(trace.bytes).subspan(8), short_hash(bytes, 2) | 1U);
    return trace;
}

StepId step_of_origin(const crdt::Origin& origin, std::uint64_t counter, std::uint64_t domain) {
    std::array<std::uint8_t, 24> identity{};
    store_u64(identity, origin.node.prefix());
    store_u64(std::span(identity).subspan(8), origin.boot.value);
    store_u64(std::span(identity).subspan(16), counter);
    return std::max<StepId>(short_hash(identity, domain), 1);
}

}  // namespace

Cause cause_in(std::string_view trace) {
    if (trace.empty()) return {};
    if (const auto parent = parsed_traceparent(trace)) return *parent;
    Cause cause;
    const bool is_id = trace.size() == trace_digits && read_trace_digits(trace, cause.trace.bytes);
    if (!is_id) cause.trace = hashed_trace(view_of(trace));
    return cause;
}

Cause cause_after(const Cause& before, StepId step) {
    if (!before.trace.is_zero()) return {before.trace, step};
    std::array<std::uint8_t, sizeof(StepId)> bytes{};
    store_u64(bytes, step);
    return {hashed_trace(bytes), step};
}

Cause cause_after(std::string_view trace, StepId step) {
    return cause_after(cause_in(trace), step);
}

std::string traceparent_of(const Cause& cause) {
    if (cause.trace.is_zero()) return {};
    if (cause.step == 0) return cause.trace.hex();
    std::string text;
    text.reserve(traceparent_size);
    text.append("00-").append(cause.trace.hex()).append("-").append(step_hex(cause.step));
    text.append("-01");
    return text;
}

std::string_view trace_id_in(std::string_view trace) {
    return parsed_traceparent(trace) ? trace.substr(trace_digits_at, trace_digits) : trace;
}

StepId step_id(StepKind kind, ByteView identity, std::uint64_t number) {
    StepId id = short_hash(identity, static_cast<std::uint64_t>(kind));
    if (number != 0) {
        std::array<std::uint8_t, sizeof(number)> bytes{};
        store_u64(bytes, number);
        id = short_hash(bytes, id);
    }
    return std::max<StepId>(id, 1);
}

StepId step_id(StepKind kind, std::string_view identity, std::uint64_t number) {
    return step_id(kind, view_of(identity), number);
}

StepId write_step_id(const crdt::Dot& batch) {
    return step_of_origin(batch.origin, batch.counter, static_cast<std::uint64_t>(StepKind::write));
}

std::string step_hex(StepId step) {
    std::array<std::uint8_t, sizeof(StepId)> bytes{};
    store_u64(bytes, step);
    return to_hex(bytes);
}

void CauseLog::record(const StepNote& step, Moment now) {
    if (!is_on_ || buffer_.size() >= buffer_bytes) return;
    if (buffer_.empty()) since_ = now.boot_time;
    append_step(buffer_, step, wall_us(now.wall));
}

StepId CauseLog::fresh_id() {
    return step_of_origin(self_, ++last_fresh_, fresh_step_domain);
}

}  // namespace starling::node
