// Answers of the state's core in the types of the public API.
//
// Pure functions, thread safe.
#pragma once

#include "base/hlc.hpp"
#include "base/moment.hpp"
#include "crdt/dot.hpp"
#include "crdt/values.hpp"
#include "node/policy/policy.hpp"
#include <starling/state.hpp>

#include <optional>
#include <string>
#include <vector>

namespace starling::node {

[[nodiscard]] KeyType key_type_of(crdt::Type type);
[[nodiscard]] crdt::Type type_of(KeyType type);

[[nodiscard]] std::string version_text(const crdt::Dot& dot);

// Of a view or a change; an agreed value has a number.
template <class Shown>
[[nodiscard]] std::string version_text(const Shown& shown) {
    return shown.type == crdt::Type::agreed ? std::to_string(shown.agreed)
                                            : version_text(shown.version);
}

// A value that is made of concurrent ones names all of them.
[[nodiscard]] std::string version_text(const crdt::View& view);

// By this node's clock; never negative.
[[nodiscard]] Duration age_of(HybridTime time, WallTime now);

// Whether a strict key has acts but no value. Readers see such a key as absent.
[[nodiscard]] bool has_only_acts(const crdt::View& view);
// Whether the key is absent for readers both before and after the change.
[[nodiscard]] bool has_only_acts(const crdt::Change& change);

// The versions of volatile writes count from here, so that none names a stored write.
inline constexpr std::uint64_t volatile_counters = crdt::counter_max / 2 + 1;

// Under a strict prefix only agreed values count, under a volatile one only volatile values, and
// elsewhere all others.
[[nodiscard]] constexpr bool is_shown(KeyStorage storage, crdt::Type type, bool is_volatile) {
    switch (storage) {
        case KeyStorage::memory:
        case KeyStorage::disk:
            return !is_volatile && type != crdt::Type::agreed;
        case KeyStorage::strict:
            return type == crdt::Type::agreed;
        case KeyStorage::transient:
            return is_volatile;
    }
    return false;
}

// The same for a view or a change.
template <class Shown>
[[nodiscard]] bool is_shown(const Policy& policy, const Shown& shown) {
    bool is_volatile = false;
    if constexpr (requires { shown.version.counter; }) {
        is_volatile = shown.version.counter >= volatile_counters;
    }
    if constexpr (requires { shown.is_deleted; }) {
        if (shown.is_deleted) return false;
    }
    return is_shown(policy.storage_of(shown.key), shown.type, is_volatile);
}

// Applies the conflict rule of the key. False: the view stays as it is.
bool settle_view(crdt::View& view, const Policy& policy);

// The views that readers see, with their conflicts settled.
[[nodiscard]] std::vector<crdt::View> shown_views(std::vector<crdt::View> views,
                                                  const Policy& policy);

[[nodiscard]] Entry entry_of(const crdt::View& view, WallTime now);
[[nodiscard]] Contest contest_of(const crdt::View& view);
// Of the views of one key, which have different types.
[[nodiscard]] Contest contest_of_types(const std::vector<crdt::View>& views);

// Whether its entry fits into a response.
[[nodiscard]] bool fits_response(const crdt::View& view);

// About what its entry takes in an answer.
[[nodiscard]] std::size_t size_of(const crdt::View& view);

// The same with its large values.
[[nodiscard]] std::size_t listed_size_of(const crdt::View& view);

// `settled`: what the rules made of the concurrent values that the change left.
[[nodiscard]] StateChange state_change_of(const crdt::Change& change,
                                          const std::optional<crdt::View>& settled, WallTime now);

}  // namespace starling::node
