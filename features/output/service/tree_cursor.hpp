// How far a reader has read a task and the tasks below it.
//
// It names a subtask or a question by its number in the task's outline, and runs of unread or
// closed ones by their length. So its size depends only on the tasks that are partly read.
//
// Values, not thread safe.
#pragma once

#include "features/output/service/output.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

// NOLINTNEXTLINE(misc-no-recursion): the size of a tree bounds its depth
struct TreeCursor {
    bool is_closed = false;  // it has ended, and the reader has all of it; nothing else is kept
    OutputMark mark{};
    // Of a task: 1 more than the last life whose failure the reader has. Of a question: 1 if the
    // reader knows that it is open.
    std::uint32_t told = 0;
    std::uint32_t chain = 0;  // OutlinedWait::chain; a text keeps only that of the last wait
    std::vector<TreeCursor> waits{};

    [[nodiscard]] bool is_unread() const;

    // These keep `chain`.
    void clear() { *this = {.chain = chain}; }

    void close() { *this = {.is_closed = true, .chain = chain}; }

    // Never empty, and safe in a URL. REQUIRES: it is not closed.
    [[nodiscard]] std::string text() const;
    [[nodiscard]] static std::optional<TreeCursor> from(std::string text);
};

}  // namespace starling::node
