// A reader's node's copy of an output. It remembers what it has dropped, so that it can tell each
// reader exactly which of its chunks are void.
//
// Not thread safe.
#pragma once

#include "features/output/service/output.hpp"
#include <starling/task_output.hpp>

#include <map>
#include <optional>
#include <span>
#include <string>

namespace starling::node {

class OutputCopy {
public:
    // Makes these the chunks from `first` on, in an output of `total` chunks.
    // REQUIRES: it has at least `first` chunks.
    void merge(std::size_t first, std::span<const ScopedChunk> chunks, std::size_t total);

    // How many of the chunks before the cursor still count. Nothing: this copy never had them.
    [[nodiscard]] std::optional<std::size_t> kept_of(OutputMark cursor) const;

    // For an unknown cursor, all chunks are void.
    [[nodiscard]] OutputPage page_after(const OutputMark& cursor, bool is_complete) const;

    [[nodiscard]] const Output& output() const { return output_; }

    // A cursor is never empty, because an empty Last-Event-ID would not replace an earlier one.
    [[nodiscard]] static std::string cursor_of(const OutputMark& mark);
    [[nodiscard]] static std::optional<OutputMark> mark_in(const std::string& cursor);

private:
    void drop_from(std::size_t first);

    Output output_;
    std::map<OutputMark, OutputMark> dropped_;  // and the shorter prefix that stayed
};

}  // namespace starling::node
