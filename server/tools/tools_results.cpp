// Cuts results that a model could not read at once, and lets it read on.
#include "base/characters.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/tools/tools.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace starling::cli {
namespace {

// Editors refuse results of more than about 25,000 tokens. A value of 64 KiB is still shown whole.
constexpr std::size_t whole_result_bytes = 68 * 1024;
constexpr std::size_t result_piece_bytes = 32 * 1024;

// The piece that starts at `offset`. It is shorter if escaping it as JSON makes it longer.
std::string result_piece(const std::string& text, std::size_t offset) {
    for (std::size_t most = result_piece_bytes;; most /= 2) {
        std::string piece(text_start(std::string_view(text).substr(offset), most));
        if (json_text(piece).size() <= result_piece_bytes * 3 / 2) return piece;
    }
}

std::string how_to_read_on(const std::string& handle, std::size_t offset) {
    return fmt::format(R"(to read on, call result_read with {{"handle": "{}", "offset": {}}})",
                       handle, offset);
}

void read_result_on(ToolCall& call) {
    const std::string handle = call.arguments.required("handle");
    const std::size_t offset = call.arguments.number("offset", 0);
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    const std::string* text = call.answer.cut_results().find(handle);
    if (text == nullptr) {
        return call.answer.refuse(
            {ErrorCode::not_found, "result_gone",
             "this node does not have the truncated result " + printable(handle),
             "read it again with the tool that shows it, such as task_show", Changed::no});
    }
    if (offset > text->size() || is_inside_character(*text, offset)) {
        return call.answer.refuse(
            {ErrorCode::invalid, "invalid",
             fmt::format("offset {} is not the start of a character in the result's {} bytes",
                         offset, text->size()),
             "use the offset from the previous piece", Changed::no});
    }
    const std::string piece = result_piece(*text, offset);
    Value::Map shown{{"text", piece}, {"bytes", text->size()}};
    const std::size_t end = offset + piece.size();
    if (end < text->size()) shown["next"] = how_to_read_on(handle, end);
    call.answer.give(std::move(shown));
}

const std::vector<Tool> result_tool_table{
    {"result_read",
     "Reads the next piece of a result that says it was truncated.",
     Tool::reads,
     read_result_on,
     "text bytes:int next?",
     {{"handle", "from the truncated result", Field::text, Field::required},
      {.name = "offset", .help = "the first byte", .kind = Field::number, .preset = 0}}},
};

}  // namespace

void cut_long_fields(Value::Map& document, CutResults& results) {
    Value::Map truncated;
    for (auto& [name, value] : document) {
        std::string text = json_text(value);
        if (text.size() <= whole_result_bytes) continue;
        if (const auto* plain = value.as<std::string>()) text = *plain;
        std::string piece = result_piece(text, 0);
        const std::size_t bytes = text.size();
        truncated[name] =
            Value::Map{{"bytes", bytes},
                       {"next", how_to_read_on(results.keep(std::move(text)), piece.size())}};
        value = std::move(piece);
    }
    if (!truncated.empty()) document["truncated"] = std::move(truncated);
}

std::span<const Tool> result_tools() {
    return result_tool_table;
}

}  // namespace starling::cli
