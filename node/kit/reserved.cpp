#include "node/kit/reserved.hpp"

#include "base/ids.hpp"
#include "crdt/operation.hpp"

#include <algorithm>
#include <array>

namespace starling::node {

std::string_view service_range(std::string_view key) {
    constexpr auto services = std::to_array<std::string_view>(
        {"authority", "conflict", "departed", "feature", "hold", "level", "limit", "lock", "mark",
         "question", "schedule", "skill", "subtask", "token", "transaction", "vote"});
    if (!key.starts_with(reserved_prefix)) return {};
    const std::size_t start = reserved_prefix.size();
    const std::size_t slash = key.find('/', start);
    if (slash == std::string_view::npos) return {};
    const std::string_view name = key.substr(start, key.find_first_of("-/", start) - start);
    if (std::ranges::find(services, name) == services.end()) return {};
    return key.substr(0, slash + 1);
}

std::string_view hidden_range(std::string_view key, std::string_view prefix) {
    if (!key.starts_with(reserved_prefix) || prefix.starts_with(reserved_prefix)) return {};
    for (const std::string_view range : {group_prefix, contract_prefix}) {
        if (key.starts_with(range)) return range;
    }
    return service_range(key);
}

bool is_group_name(std::string_view name) {
    constexpr std::size_t group_name_bytes = 200;
    return name.size() <= group_name_bytes && crdt::is_key(name) &&
           name.find('/') == std::string_view::npos;
}

bool is_question_of_wait(std::string_view id) {
    constexpr std::size_t task_end = 5 + 2 * TaskId::size;
    const std::size_t dash = id.rfind('-');
    return id.starts_with("task-") && dash > task_end + 1 && id[task_end] == '-' &&
           id.size() - dash - 1 == wait_suffix_digits &&
           id.find_first_not_of("0123456789abcdef-", 5) == std::string_view::npos;
}

std::string_view task_of_question(std::string_view id) {
    return is_question_of_wait(id) ? id.substr(5, 2 * TaskId::size) : std::string_view();
}

}  // namespace starling::node
