// The valid chunks of a task, the edits that make them, and the frames that carry them to readers
// (docs/internals/design/output.md).
//
// Invariants:
//   I1  A mark identifies a prefix of the chunks by its contents, so it is valid at every node.
//
// Values, not thread safe.
#pragma once

#include "auction/steps/step_log.hpp"
#include "base/fields.hpp"
#include "base/kinds.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

struct ScopedChunk {
    static constexpr char step_scope = 's';
    static constexpr char part_scope = 'p';

    std::string scope{};  // empty for the handler itself; otherwise one of those letters and a name
    Bytes data{};

    friend bool operator==(const ScopedChunk&, const ScopedChunk&) = default;

    [[nodiscard]] std::size_t bytes() const { return scope.size() + data.size() + 16; }

    STARLING_FIELDS(scope, data)
};

struct OutputMark {
    std::uint64_t count = 0;
    std::uint64_t hash = 0;

    friend auto operator<=>(const OutputMark&, const OutputMark&) = default;

    // No bytes stand for no chunks.
    [[nodiscard]] Bytes bytes() const;
    [[nodiscard]] static std::optional<OutputMark> from(ByteView bytes);

    STARLING_FIELDS(count, hash)
};

enum class OutputVerb : std::uint8_t {
    add,
    cut,   // the scope keeps only its first `kept` chunks
    save,  // later runs start after the handler's first `kept` chunks
    move,  // the chunks of `scopes` go to the end
    more,  // only in the log: adds to the scope of the edit before it
};

constexpr OutputVerb last_of(OutputVerb) {
    return OutputVerb::more;
}

struct OutputEdit {
    OutputVerb verb{};
    ScopedChunk chunk{};
    std::uint64_t kept = 0;
    Bytes scopes{};  // the 8-byte hash of each

    STARLING_FIELDS(verb, chunk, kept, scopes)
};

// The value of an entry in the step log.
struct OutputEdits {
    std::vector<OutputEdit> edits{};

    // Stores the name of a step once for a run of its chunks, which may be far shorter than it.
    void shorten();

    // Returns the edits of an output entry, each with its scope.
    [[nodiscard]] static OutputEdits of(const auction::LogEntry& entry, Decoder& decoder);

    STARLING_FIELDS(edits)
};

class Output {
public:
    // Replays a log, to its end or until the output has the mark `until`.
    [[nodiscard]] static Output of(const auction::LogEntries& log,
                                   const std::optional<OutputMark>& until = {});

    void apply(const OutputEdit& edit);
    void add(ScopedChunk chunk);
    void truncate(std::size_t count);

    [[nodiscard]] const std::vector<ScopedChunk>& chunks() const { return chunks_; }

    [[nodiscard]] std::size_t bytes() const { return bytes_; }

    [[nodiscard]] std::size_t data_bytes() const { return data_bytes_; }

    [[nodiscard]] std::size_t saved() const { return saved_; }

    [[nodiscard]] std::size_t last_cut() const { return last_cut_; }

    [[nodiscard]] OutputMark mark_at(std::size_t count) const { return {count, hashes_.at(count)}; }

    [[nodiscard]] OutputMark mark() const { return mark_at(chunks_.size()); }

    [[nodiscard]] bool has(const OutputMark& mark) const {
        return mark.count <= chunks_.size() && mark_at(mark.count) == mark;
    }

    // Where a page ends that begins at `first`.
    [[nodiscard]] std::size_t page_end(std::size_t first) const;

private:
    std::vector<ScopedChunk> chunks_;
    std::vector<std::uint64_t> hashes_{0};  // of each prefix
    std::size_t bytes_ = 0;
    std::size_t data_bytes_ = 0;
    std::size_t saved_ = 0;
    std::size_t last_cut_ = 0;
};

// The worker's node responds once, when it has something else than `after`.
struct OutputWish {
    std::uint64_t reader = 0;
    TaskId task{};
    OutputMark after{};
    bool at_once = false;

    STARLING_FIELDS(reader, task, after, at_once)
};

struct OutputSlice {
    std::uint64_t reader = 0;
    TaskId task{};
    bool has_run = false;  // false: the wish stays, until a run of the task emits
    bool is_over = false;
    OutputMark after{};
    std::vector<ScopedChunk> chunks{};
    std::uint64_t total = 0;

    STARLING_FIELDS(reader, task, has_run, is_over, after, chunks, total)
};

struct OutputWanted {
    static constexpr Kind kind = Kind::output_wanted;
    static constexpr std::string_view name = "output_wanted";
    static constexpr std::size_t body_bytes = limits::body_bytes;

    std::vector<OutputWish> wishes{};

    STARLING_FIELDS(wishes)
};

struct OutputGiven {
    static constexpr Kind kind = Kind::output_given;
    static constexpr std::string_view name = "output_given";
    static constexpr std::size_t body_bytes = limits::body_bytes;

    std::vector<OutputSlice> slices{};

    STARLING_FIELDS(slices)
};

}  // namespace starling::node
