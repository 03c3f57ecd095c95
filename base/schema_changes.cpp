#include "base/schema_changes.hpp"

#include "base/schema/comparison.hpp"

#include <algorithm>

namespace starling {

std::optional<SchemaLevel> schema_level(std::string_view name) {
    const auto* found =
        std::ranges::find(schema_levels, name, &std::pair<std::string_view, SchemaLevel>::first);
    return found == schema_levels.end() ? std::nullopt : std::optional(found->second);
}

std::optional<Breach> breach_of(const Schema& before, const Schema& after, SchemaLevel level) {
    std::optional<Breach> backward;
    if (level.backward) backward = schemas::Comparison(false).run(before.root(), after.root());
    if (!level.forward || (backward && !backward->is_undecided)) return backward;
    // A definite breach is more useful to report than a doubt.
    auto forward = schemas::Comparison(true).run(after.root(), before.root());
    return forward && !(backward && forward->is_undecided) ? forward : backward;
}

}  // namespace starling
