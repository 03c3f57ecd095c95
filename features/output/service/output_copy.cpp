#include "features/output/service/output_copy.hpp"

#include "node/kit/public_values.hpp"

namespace starling::node {
namespace {

constexpr std::size_t dropped_marks_max = 65'536;

}  // namespace

std::string OutputCopy::cursor_of(const OutputMark& mark) {
    return mark.count == 0 ? "0" : to_hex(mark.bytes());
}

std::optional<OutputMark> OutputCopy::mark_in(const std::string& cursor) {
    const auto bytes = cursor == "0" ? Bytes() : from_hex(cursor);
    return bytes ? OutputMark::from(*bytes) : std::nullopt;
}

void OutputCopy::drop_from(std::size_t first) {
    for (std::size_t count = first + 1; count <= output_.chunks().size(); ++count) {
        if (dropped_.size() == dropped_marks_max) dropped_.clear();
        dropped_[output_.mark_at(count)] = output_.mark_at(first);
    }
    output_.truncate(first);
}

void OutputCopy::merge(std::size_t first, std::span<const ScopedChunk> chunks, std::size_t total) {
    for (const ScopedChunk& chunk : chunks) {
        if (first == output_.chunks().size() || output_.chunks()[first] != chunk) {
            drop_from(first);
            output_.add(chunk);
        }
        ++first;
    }
    if (first == total) drop_from(total);
}

std::optional<std::size_t> OutputCopy::kept_of(OutputMark cursor) const {
    while (!output_.has(cursor)) {
        const auto dropped = dropped_.find(cursor);
        if (dropped == dropped_.end()) return std::nullopt;
        cursor = dropped->second;
    }
    return cursor.count;
}

OutputPage OutputCopy::page_after(const OutputMark& cursor, bool is_complete) const {
    const std::size_t first = kept_of(cursor).value_or(0);
    const std::size_t end = output_.page_end(first);
    OutputPage page{
        {}, cursor_of(output_.mark_at(end)), is_complete && end == output_.chunks().size()};
    if (first != cursor.count) {
        page.items.push_back({first, "", {}, cursor_of(output_.mark_at(first)), true});
    }
    for (std::size_t index = first; index < end; ++index) {
        const auto& [scope, data] = output_.chunks()[index];
        page.items.push_back({index, detail::unpacked(data), scope.substr(scope.empty() ? 0 : 1),
                              cursor_of(output_.mark_at(index + 1))});
    }
    return page;
}

}  // namespace starling::node
