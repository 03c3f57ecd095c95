#include "node/kit/step_bytes.hpp"

#include "base/characters.hpp"
#include "features/causes/calls.hpp"

#include <cstring>

namespace starling::node {
namespace {

constexpr std::size_t step_head_bytes = 44;
constexpr std::size_t step_id_offset = 4;
constexpr std::size_t step_cause_bytes = TraceId::size + 8;
constexpr std::size_t step_dot_bytes = NodeId::size + 16;
constexpr std::size_t step_flag_behind = 1;
constexpr std::size_t step_flag_agent_node = 2;

template <class T>
std::span<const T> first_of_step_list(std::span<const T> all, std::size_t limit) {
    return all.first(std::min(all.size(), limit));
}

// Writes into room that the caller has made.
struct StepWriter {
    std::uint8_t* at;

    void byte(std::size_t value) { *at++ = static_cast<std::uint8_t>(value); }

    void length(std::size_t value) {
        byte(value >> 8U);
        byte(value);
    }

    void bytes(ByteView view) {
        if (!view.empty()) std::memcpy(at, view.data(), view.size());
        at += view.size();
    }

    void number(std::uint64_t value) {
        store_u64({at, sizeof(value)}, value);
        at += sizeof(value);
    }

    void text(std::string_view value, std::size_t limit = StepNote::text_bytes) {
        const std::string_view cut = text_start(value, limit);
        length(cut.size());
        bytes(view_of(cut));
    }
};

// After the end it gives zeros and empty texts, and is not ok.
struct StepReader {
    ByteView rest;
    bool ok = true;

    ByteView bytes(std::size_t size) {
        ok = ok && size <= rest.size();
        if (!ok) return {};
        const ByteView taken = rest.first(size);
        rest = rest.subspan(size);
        return taken;
    }

    std::size_t byte() {
        const ByteView taken = bytes(1);
        return ok ? taken[0] : 0;
    }

    std::size_t length() {
        const std::size_t high = byte();
        return high << 8U | byte();
    }

    std::uint64_t number() {
        const ByteView taken = bytes(8);
        return ok ? load_u64(taken) : 0;
    }

    template <class T>
    T id() {
        return T::from_bytes(bytes(T::size)).value_or(T{});
    }

    std::string_view text() { return text_of(bytes(length())); }
};

std::size_t room_for_step(const StepNote& step) {
    const auto room = [](std::string_view text) {
        return 2 + std::min(text.size(), StepNote::subject_bytes);
    };
    std::size_t size = step_head_bytes + 3 + room(step.subject) + room(step.agent) +
                       room(step.name) + room(step.reason) + room(step.detail);
    for (const auto other : first_of_step_list(step.others, StepNote::others_max)) {
        size += room(other);
    }
    if (step.agent_node != nullptr) size += NodeId::size;
    return size + std::min(step.also.size(), StepNote::also_max) * step_cause_bytes +
           std::min(step.lacked.size(), StepNote::lacked_max) * step_dot_bytes;
}

void write_step_links(StepWriter& out, const StepNote& step) {
    const auto also = first_of_step_list(step.also, StepNote::also_max);
    out.byte(also.size());
    for (const Cause& cause : also) {
        out.bytes(cause.trace.view());
        out.number(cause.step);
    }
    const auto lacked = first_of_step_list(step.lacked, StepNote::lacked_max);
    out.byte(lacked.size());
    for (const crdt::Dot& dot : lacked) {
        out.bytes(dot.origin.node.view());
        out.number(dot.origin.boot.value);
        out.number(dot.counter);
    }
}

void read_step_links(StepReader& in, RecordedStep& step) {
    for (std::size_t left = in.byte(); left > 0 && in.ok; --left) {
        step.causes.push_back({in.id<TraceId>(), in.number()});
    }
    std::erase_if(step.causes,
                  [&](const Cause& cause) { return cause.step == 0 || cause.step == step.id; });
    for (std::size_t left = in.byte(); left > 0 && in.ok; --left) {
        step.lacked.push_back({{in.id<NodeId>(), Boot{in.number()}}, in.number()});
    }
}

}  // namespace

void append_step(Bytes& out, const StepNote& step, std::uint64_t at_us) {
    const std::size_t start = out.size();
    out.resize(start + room_for_step(step));
    std::uint8_t* const begin = out.data() + start;
    StepWriter writer{begin + 2};
    writer.byte(static_cast<std::size_t>(step.kind));
    writer.byte((step.behind ? step_flag_behind : 0) |
                (step.agent_node != nullptr ? step_flag_agent_node : 0));
    writer.number(step.id);
    writer.bytes(cause_after(step.cause, step.id).trace.view());
    writer.number(at_us);
    writer.number(step.cause.step);
    writer.text(step.subject, StepNote::subject_bytes);
    const auto others = first_of_step_list(step.others, StepNote::others_max);
    writer.byte(others.size());
    for (const std::string_view other : others) writer.text(other);
    for (const auto text : {step.agent, step.name, step.reason, step.detail}) writer.text(text);
    write_step_links(writer, step);
    if (step.agent_node != nullptr) writer.bytes(step.agent_node->view());
    const auto size = static_cast<std::size_t>(writer.at - begin);
    StepWriter{begin}.length(size);
    out.resize(start + size);
}

bool take_step(ByteView& rest, StepHead& head) {
    const std::size_t size = StepReader{rest}.length();
    if (size < step_head_bytes || size > std::min(rest.size(), step_bytes_max)) return false;
    head.bytes = rest.first(size);
    StepReader in{head.bytes.subspan(step_id_offset)};
    head.id = in.number();
    head.trace = in.id<TraceId>();
    head.at_us = in.number();
    (void)in.number();
    head.subjects.assign(1, in.text());
    for (std::size_t left = in.byte(); left > 0; --left) head.subjects.push_back(in.text());
    for (int skipped = 0; skipped < 4; ++skipped) (void)in.text();
    head.continued = in.byte() > 0 && in.id<TraceId>().is_zero() ? in.number() : 0;
    if (in.ok) rest = rest.subspan(size);
    return in.ok;
}

std::optional<RecordedStep> decoded_step(ByteView bytes) {
    StepReader in{bytes};
    const bool is_whole = in.length() == bytes.size();
    const std::size_t kind = in.byte();
    if (!is_whole || kind > static_cast<std::size_t>(last_of(StepKind{}))) return std::nullopt;
    RecordedStep step{.kind = static_cast<StepKind>(kind)};
    const std::size_t flags = in.byte();
    step.behind = (flags & step_flag_behind) != 0;
    step.id = in.number();
    step.trace = in.id<TraceId>();
    step.at_us = in.number();
    step.causes.push_back({step.trace, in.number()});
    step.subjects.emplace_back(text_start(in.text(), StepNote::subject_bytes));
    for (std::size_t left = in.byte(); left > 0; --left) {
        step.subjects.emplace_back(text_start(in.text(), StepNote::text_bytes));
    }
    for (std::string* text : {&step.agent, &step.name, &step.reason, &step.detail}) {
        *text = text_start(in.text(), StepNote::text_bytes);
    }
    read_step_links(in, step);
    if ((flags & step_flag_agent_node) != 0) step.agent_node = in.id<NodeId>();
    if (!in.ok) return std::nullopt;
    return step;
}

}  // namespace starling::node
