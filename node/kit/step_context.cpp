#include "node/kit/step_context.hpp"

#include "base/hash.hpp"
#include "node/kit/public_values.hpp"

#include <algorithm>
#include <charconv>

namespace starling::node {
namespace {

constexpr std::string_view derived_id_prefix = "step-";
constexpr std::size_t derived_id_digits = 24;
constexpr std::size_t step_code_bytes = 512;

bool is_prefixed_hex(std::string_view id, std::string_view prefix, std::size_t size) {
    return id.size() == size && id.starts_with(prefix) &&
           id.find_first_not_of("0123456789abcdef", prefix.size()) == std::string_view::npos;
}

bool take_step_code(std::string_view items, StepContext& step) {
    if (items.size() > step_code_bytes) return false;
    while (!items.empty()) {
        if (!items.starts_with(',')) return false;
        const std::string_view item = items.substr(1, items.find(',', 1) - 1);
        items.remove_prefix(item.size() + 1);
        const std::size_t border = item.find('=');
        if (border == std::string_view::npos) return false;
        if (item.starts_with("after=")) step.after = item.substr(border + 1);
    }
    return true;
}

}  // namespace

std::optional<StepContext> StepContext::from(std::string_view text) {
    const std::size_t border = text.find(';');
    if (border == std::string_view::npos) return std::nullopt;
    const auto epoch = detail::epoch_of(std::string(text.substr(0, border)));
    std::uint64_t count = 0;
    const char* end = text.data() + text.size();
    const auto [next, error] = std::from_chars(text.data() + border + 1, end, count);
    const char* code_end = std::find(next, end, ';');
    if (!epoch || error != std::errc() || code_end == end) return std::nullopt;
    const std::string_view key(code_end + 1, end);
    const auto id = TaskId::from_hex(key.substr(0, key.find('/')));
    if (!id) return std::nullopt;
    Hasher execution("starling/v1/step-execution");
    execution.add(std::string_view(text.data(), next)).add(key);
    StepContext step{*id, epoch->round, count, execution.finish64(), std::string(key)};
    if (!take_step_code({next, code_end}, step)) return std::nullopt;
    return step;
}

std::optional<StepContext> step_of_call(const Turn& turn) {
    return turn.context == nullptr ? std::nullopt : StepContext::from(turn.context->step);
}

std::string derived_id(const Hash256& hash) {
    return std::string(derived_id_prefix) + hash.hex().substr(0, derived_id_digits);
}

bool is_derived_id(std::string_view id) {
    return is_prefixed_hex(id, derived_id_prefix, derived_id_prefix.size() + derived_id_digits);
}

bool is_provisional_id(std::string_view id) {
    return is_prefixed_hex(id.substr(0, provisional_id_bytes), "auto:", provisional_id_bytes);
}

}  // namespace starling::node
