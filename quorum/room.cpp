#include "quorum/room.hpp"

#include "quorum/names.hpp"

#include <algorithm>
#include <array>

namespace starling::quorum {
namespace {

constexpr std::size_t counted_prefixes_max = 256;

bool is_users_data(std::string_view name) {
    const std::string_view called = called_name(name);
    return !called.empty() && !called.starts_with("starling/");
}

bool is_decision_name(std::string_view name) {
    return name.starts_with(decision_name(""));
}

bool has_reserve(std::string_view name) {
    constexpr auto bulk =
        std::to_array<std::string_view>({"starling/question", "starling/vote", "starling/feature"});
    const auto is_under = [&](std::string_view prefix) {
        return called_name(name).starts_with(prefix);
    };
    return !is_decision_name(name) && std::ranges::none_of(bulk, is_under);
}

}  // namespace

void Room::count(std::string_view name, std::uint64_t before, std::uint64_t after) {
    all_ = all_ - before + after;
    if (is_decision_name(name)) decisions_ = decisions_ - before + after;
    if (!is_users_data(name)) return;
    data_ = data_ - before + after;
    const std::string_view called = called_name(name);
    const std::size_t slash = called.find('/');
    if (slash == std::string_view::npos) return;
    auto found = prefixes_.find(called.substr(0, slash + 1));
    if (found == prefixes_.end()) {
        if (prefixes_.size() == counted_prefixes_max) return;
        found = prefixes_.emplace(called.substr(0, slash + 1), 0).first;
    }
    found->second = found->second - std::min(found->second, before) + after;
    if (found->second == 0) prefixes_.erase(found);
}

std::uint64_t Room::coordination_size() const {
    return std::max(least_, data_size_);
}

bool Room::is_full_for(std::string_view name) const {
    if (is_users_data(name)) return data_ >= data_size_;
    const std::uint64_t size = coordination_size();
    return all_ - data_ >= size && (all_ - data_ >= size + size / 4 || !has_reserve(name));
}

}  // namespace starling::quorum
