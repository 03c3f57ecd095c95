#include "features/output/service/output.hpp"

#include "base/hash.hpp"
#include "node/kit/position.hpp"

#include <algorithm>
#include <set>

namespace starling::node {

Bytes OutputMark::bytes() const {
    if (count == 0) return {};
    Bytes both(output_mark_bytes);
    store_u64(std::span(both).first(8), count);
    store_u64(std::span(both).last(8), hash);
    return both;
}

std::optional<OutputMark> OutputMark::from(ByteView bytes) {
    if (bytes.empty()) return OutputMark{};
    if (bytes.size() != output_mark_bytes) return std::nullopt;
    return OutputMark{load_u64(bytes.first(8)), load_u64(bytes.last(8))};
}

void OutputEdits::shorten() {
    for (std::size_t at = edits.size(); at-- > 1;) {
        OutputEdit& edit = edits[at];
        if (edit.verb != OutputVerb::add || edit.chunk.scope != edits[at - 1].chunk.scope) continue;
        edit.verb = OutputVerb::more;
        edit.chunk.scope.clear();
    }
}

OutputEdits OutputEdits::of(const auction::LogEntry& entry, Decoder& decoder) {
    auto logged = decoded<OutputEdits>(decoder, entry.value).value_or(OutputEdits{});
    std::string_view scope;
    for (OutputEdit& edit : logged.edits) {
        if (edit.verb == OutputVerb::more) {
            edit.verb = OutputVerb::add;
            edit.chunk.scope = scope;
        }
        scope = edit.chunk.scope;
    }
    return logged;
}

Output Output::of(const auction::LogEntries& log, const std::optional<OutputMark>& until) {
    Output output;
    Decoder decoder;
    for (const auction::LogEntry& entry : log) {
        if (output.mark() == until) break;
        if (entry.is_fresh_start()) output = Output();
        if (!entry.is_output()) continue;
        const auto logged = OutputEdits::of(entry, decoder);
        for (const OutputEdit& edit : logged.edits) output.apply(edit);
    }
    return output;
}

void Output::apply(const OutputEdit& edit) {
    if (edit.verb == OutputVerb::add) return add(edit.chunk);
    if (edit.verb == OutputVerb::save) {
        saved_ = edit.kept;
        return;
    }
    const bool moves = edit.verb == OutputVerb::move;
    std::set<std::uint64_t> moved;
    for (ByteView rest = edit.scopes; rest.size() >= 8; rest = rest.subspan(8)) {
        moved.insert(load_u64(rest.first(8)));
    }
    const auto stays = [&](const ScopedChunk& chunk) {
        return moves ? !moved.contains(short_hash(view_of(chunk.scope), 0))
                     : chunk.scope != edit.chunk.scope;
    };
    std::size_t first = 0;
    for (std::uint64_t seen = 0; first < chunks_.size(); ++first) {
        if (!stays(chunks_[first]) && seen++ == edit.kept) break;
    }
    std::vector later(chunks_.begin() + static_cast<std::ptrdiff_t>(first), chunks_.end());
    truncate(first);
    const auto others = std::stable_partition(later.begin(), later.end(), stays);
    if (!moves) later.erase(others, later.end());
    for (ScopedChunk& chunk : later) add(std::move(chunk));
}

void Output::add(ScopedChunk chunk) {
    hashes_.push_back(short_hash(chunk.data, short_hash(view_of(chunk.scope), hashes_.back())));
    bytes_ += chunk.bytes();
    data_bytes_ += chunk.data.size();
    chunks_.push_back(std::move(chunk));
}

void Output::truncate(std::size_t count) {
    for (; chunks_.size() > count; chunks_.pop_back()) {
        bytes_ -= chunks_.back().bytes();
        data_bytes_ -= chunks_.back().data.size();
        hashes_.pop_back();
        last_cut_ = count;
    }
}

std::size_t Output::page_end(std::size_t first) const {
    const std::size_t most = std::min(chunks_.size(), first + limits::page_items / 2);
    std::size_t end = first;
    for (std::size_t size = 0; end < most && size < limits::value_bytes / 2; ++end) {
        size += chunks_[end].bytes();
    }
    return end;
}

}  // namespace starling::node
