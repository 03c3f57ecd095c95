// Values and names between the public API and the calls of a node.
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "base/limits.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::detail {

// Names one write.
struct VersionToken {
    NodeId node;
    Boot boot;
    std::uint64_t counter = 0;

    friend bool operator==(const VersionToken&, const VersionToken&) = default;
};

// Names one award of a task.
struct EpochToken {
    std::uint32_t round = 0;
    NodeId granter;
    Boot boot;  // of the granter
    std::uint64_t term = 0;

    friend bool operator==(const EpochToken&, const EpochToken&) = default;
};

// value_too_long or value_too_deep, as packed() says.
[[nodiscard]] std::optional<Error> fault_in(const Value& value,
                                            std::size_t most = limits::value_bytes);

// Whether a value has at most `most` bytes. `bytes` is its encoding.
[[nodiscard]] bool is_within(const Value& value, const Bytes& bytes, std::size_t most);

// Canonical bytes.  value_too_long: they are more than `most`; the contents count of a text and of
// bytes.  value_too_deep: nobody could read it back.
[[nodiscard]] Result<Bytes> packed(const Value& value, std::size_t most = limits::value_bytes);

// Bytes that are no value come as bytes.
[[nodiscard]] Value unpacked(const Bytes& bytes);
[[nodiscard]] std::vector<Value> unpacked(const std::vector<Bytes>& values);

// Opaque texts: fields joined by dots.
[[nodiscard]] std::string text_of(const VersionToken& version);
[[nodiscard]] std::string text_of(const EpochToken& epoch);

// Nothing: the text names no write.
[[nodiscard]] std::optional<VersionToken> version_of(const std::string& text);

// award_malformed.
[[nodiscard]] Result<EpochToken> epoch_of(const std::string& text);

// task_malformed, node_malformed: the text is no id.
[[nodiscard]] Result<TaskId> task_of(const std::string& text);
[[nodiscard]] Result<NodeId> node_of(const std::string& text);

[[nodiscard]] std::string text_or_nothing(const NodeId& node);  // empty: zero

}  // namespace starling::detail
