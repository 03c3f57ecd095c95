#include "node/services/state/key_walk.hpp"

#include "node/kit/reserved.hpp"
#include "node/services/state/state_values.hpp"
#include "quorum/record.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t slow_key_cost = 8;

bool has_agreed_value(ByteView record) {
    return !record.empty() &&
           !quorum::Record::without_value(record).value_or(quorum::Record()).is_hidden();
}

}  // namespace

bool KeyWalk::each(std::string_view prefix, std::string from,
                   const std::function<bool(std::string_view key)>& visit) {
    const bool is_mixed = policy.has_kinds_under(prefix);
    const KeyStorage of_prefix = policy.storage_of(prefix);
    bool ran_out = false;
    bool resumes = false;
    std::string_view visited;
    const auto step = [&](std::string_view key, crdt::Type type, ByteView record) {
        if (!key.starts_with(prefix)) return false;
        ran_out = budget == 0;
        if (ran_out) return false;
        const bool is_agreed = type == crdt::Type::agreed;
        budget -= std::min(budget, is_agreed || is_mixed ? slow_key_cost : 1);
        const std::string_view hidden = hidden_range(key, listed);
        if (!hidden.empty()) {
            from = std::string(hidden) + '\xff';
            resumes = true;
            return false;
        }
        const KeyStorage storage = is_mixed ? policy.storage_of(key) : of_prefix;
        if (key == visited || !is_shown(storage, type, false)) return true;
        if (is_agreed && !has_agreed_value(record)) return true;
        visited = key;
        return visit(key);
    };
    do {
        values.each_name_from(std::max(from, std::string(prefix)), step, now_ms);
    } while (std::exchange(resumes, false));
    return !ran_out;
}

}  // namespace starling::node
