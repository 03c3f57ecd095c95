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

std::optional<std::string> take_count(const Value& value, std::int64_t least, std::int64_t most,
                                      std::string_view range, std::uint64_t& into) {
    const auto* count = value.as<std::int64_t>();
    if (count == nullptr || *count < least || *count > most)
        return "expected a number of tasks from " + std::string(range);
    into = static_cast<std::uint64_t>(*count);
    return std::nullopt;
}

}  // namespace

std::vector<std::string> StorageRules::fields() {
    return {"events",  "registers", "dead_letters", "tasks",  "finished_tasks",
            "results", "steps",     "values",       "memory", "when_dead_letters_full"};
}

std::optional<std::string> StorageRules::take(std::string_view field, const Value& value) {
    if (field == "events") return take_size(value, "256K", events);
    if (field == "registers") return take_size(value, "64K", registers);
    if (field == "results") return take_size(value, "64K", results);
    if (field == "steps") return take_size(value, "64K", steps);
    if (field == "values") return take_size(value, "1M", values);
    if (field == "memory") return take_size(value, "64M", memory);
    if (field == "when_dead_letters_full") {
        drops_dead_letters = value == Value("drop");
        if (*drops_dead_letters || value == Value("refuse")) return std::nullopt;
        return R"(expected "refuse" or "drop")";
    }
    if (field == "tasks")
        return take_count(value, 10, limits::tasks_waiting, "10 to 1,000,000", tasks);
    if (field == "finished_tasks")
        return take_count(value, 100, 10'000'000, "100 to 10,000,000", finished_tasks);
    return take_count(value, 1, 100'000, "1 to 100,000", dead_letters);
}

}  // namespace starling::node
