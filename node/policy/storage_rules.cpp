#include "node/policy/storage_rules.hpp"

#include "base/sizes.hpp"

namespace starling::node {
namespace {

std::optional<std::string> take_size(const Value& value, std::string_view least,
                                     std::uint64_t& into) {
    const auto* text = value.as<std::string>();
    const auto bytes = text == nullptr ? std::nullopt : parse_size(*text);
    if (!bytes || bytes < parse_size(least) || bytes > parse_size("1T")) {
        return "expected a size from " + std::string(least) + R"( to 1T, such as "512M" or "8G")";
    }
    into = *bytes;
    return std::nullopt;
}

}  // namespace

std::vector<std::string> StorageRules::fields() {
    return {"events", "registers", "dead_letters", "tasks"};
}

std::optional<std::string> StorageRules::take(std::string_view field, const Value& value) {
    if (field == "events") return take_size(value, "256K", events);
    if (field == "registers") return take_size(value, "64K", registers);
    const auto* count = value.as<std::int64_t>();
    if (field == "tasks") {
        if (count == nullptr || *count < 10 || *count > std::int64_t{limits::tasks_waiting})
            return "expected a number of tasks from 10 to 1,000,000";
        tasks = static_cast<std::uint64_t>(*count);
        return std::nullopt;
    }
    constexpr std::int64_t dead_letters_max = 100'000;
    if (count == nullptr || *count < 1 || *count > dead_letters_max)
        return "expected a number of tasks from 1 to 100,000";
    dead_letters = static_cast<std::uint64_t>(*count);
    return std::nullopt;
}

}  // namespace starling::node
