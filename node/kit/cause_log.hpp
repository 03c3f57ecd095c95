// Where the services record their steps: an append to a buffer, which the cause service stores.
//
//   causes.record({.kind = StepKind::offer, .id = step_id(StepKind::offer, task.view()),
//                  .cause = cause_in(spec.trace), .agent = agent, .subject = id}, turn.now);
//
// The `trace` text of a call carries its cause, as a W3C traceparent. The id of a step can be
// derived from the identity of its subject, so that another node can name the step without being
// told.
//
// Invariants:
//   I1  record() cannot fail, and has no effect on anything but the buffer. It cuts long texts and
//       lists, and drops the step if recording is off or the buffer is full.
//   I2  Equal arguments give equal ids on every node, and no id is 0.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"
#include "crdt/dot.hpp"
#include <starling/cause.hpp>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

using TraceId = Id<struct TraceTag, 16>;
using StepId = std::uint64_t;

// A zero trace is no trace, and step 0 is no step.
struct Cause {
    TraceId trace{};
    StepId step = 0;
};

// Accepts a traceparent, a trace id of 32 hexadecimal digits, or any other text, which it hashes.
[[nodiscard]] Cause cause_in(std::string_view trace);

// The cause that names `step`, which was recorded with the cause `before` or that `trace` text.
[[nodiscard]] Cause cause_after(const Cause& before, StepId step);
[[nodiscard]] Cause cause_after(std::string_view trace, StepId step);

// Without a step it gives the trace id alone, and without a trace an empty text.
[[nodiscard]] std::string traceparent_of(const Cause& cause);

// The trace id of a traceparent, as a view into it. Any other text is returned as it is.
[[nodiscard]] std::string_view trace_id_in(std::string_view trace);

[[nodiscard]] StepId step_id(StepKind kind, ByteView identity, std::uint64_t number = 0);
[[nodiscard]] StepId step_id(StepKind kind, std::string_view identity, std::uint64_t number = 0);
[[nodiscard]] StepId write_step_id(const crdt::Dot& batch);
[[nodiscard]] std::string step_hex(StepId step);

// The names that tell a claim from an act, and a register from a key.
inline constexpr std::string_view claim_step_name = "a claim";
inline constexpr std::string_view register_step_name = "register";

// The step of a transaction has the kind `trace`, because released clients decode no new kind.
inline constexpr std::string_view transaction_step_name = "a transaction";

// A step, as views of the caller's data.
struct StepNote {
    static constexpr std::size_t text_bytes = 256;
    static constexpr std::size_t subject_bytes = 1024;
    static constexpr std::size_t also_max = 16;
    static constexpr std::size_t others_max = 64;
    static constexpr std::size_t lacked_max = 8;

    StepKind kind{};
    StepId id = 0;
    Cause cause{};  // without a trace, the step begins one
    std::string_view agent{};
    std::string_view subject{};  // the text by which `why` finds the step
    std::string_view name{};
    std::string_view reason{};
    std::string_view detail{};
    std::span<const Cause> also{};               // further direct causes
    std::span<const std::string_view> others{};  // further subjects
    bool behind = false;
    std::span<const crdt::Dot> lacked{};  // the sender had seen these batches, and this node not
    const NodeId* agent_node = nullptr;   // where the agent runs, if that is not this node
};

class CauseLog {
public:
    static constexpr std::size_t buffer_bytes = 4U << 20U;

    CauseLog(const crdt::Origin& self, bool is_on) : self_(self), is_on_(is_on) {}

    // A caller asks this before it spends time on the texts of a step.
    [[nodiscard]] bool is_on() const { return is_on_; }

    void record(const StepNote& step, Moment now);

    // For a step that nobody has to derive.
    [[nodiscard]] StepId fresh_id();

    // ---- for the core and the cause service
    void set_disk_low(bool is_low) { is_disk_low_ = is_low; }

    [[nodiscard]] bool is_disk_low() const { return is_disk_low_; }

    // Encoded as node/kit/step_bytes.hpp describes.
    [[nodiscard]] ByteView buffered() const { return buffer_; }

    [[nodiscard]] BootTime buffered_since() const { return since_; }

    void clear() { buffer_.clear(); }

private:
    crdt::Origin self_;
    bool is_on_;
    bool is_disk_low_ = false;
    std::uint64_t last_fresh_ = 0;
    Bytes buffer_;
    BootTime since_{};
};

}  // namespace starling::node
