// What can be proved about the values that satisfy several subschemas at once. The compatibility
// check is built on it.
//
// Invariants:
//   I1  Every answer errs on the safe side: a set may be described as larger than it is, and
//       is_empty(), excludes() and is_same() return false when in doubt.
//   I2  Once is_exhausted(), answers are meaningless.
//
// Containers with addresses as keys are only searched, so their order has no effect.
// Not thread safe.
#pragma once

#include "base/schema/graph.hpp"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

namespace starling::schemas {

// The values of the given types that satisfy all `parts` and none of `excluded`.
struct ValueSet {
    Links parts{};  // closed under $ref and allOf
    Links excluded{};
    Types types = type::any;
    // The unions of `parts` from which one alternative was chosen and added to `parts`.
    std::vector<const Links*> decided{};
    // Subschemas that may apply too. They only tell which fields the writer uses.
    Links possible{};

    [[nodiscard]] auto key() const { return std::tuple(parts, excluded, types, decided, possible); }

    // The first anyOf or oneOf that is not decided, or null.
    [[nodiscard]] const Links* open_union() const;
    [[nodiscard]] Count count(Count Subschema::*member) const;
    // The fields that every object has, and those that every object with the field `given` has.
    [[nodiscard]] std::set<std::string> required() const;
    [[nodiscard]] std::set<std::string> required(const std::string& given) const;
};

// One end of a range of numbers.
struct Bound {
    Value at;
    bool is_open = false;  // without the number itself
    std::string_view keyword;
};

enum class Side : std::uint8_t { lower, upper };

// The tightest bound that any of the subschemas sets.
[[nodiscard]] std::optional<Bound> bound_of(const Links& parts, Side side);
// Whether every number that satisfies `inner` satisfies `outer`.
[[nodiscard]] bool implies(const std::optional<Bound>& inner, const Bound& outer, Side side,
                           bool only_integers);

class Prover {
public:
    // Picks the subschemas that one subschema has for a certain item or field.
    using Select = std::function<Links(const Subschema& parent)>;

    // Adds a subschema, which may be null, to the parts of a set.
    [[nodiscard]] ValueSet narrowed(ValueSet set, Link schema);
    // The values that an item or a field can have.
    [[nodiscard]] ValueSet members(const ValueSet& set, const Select& select);
    // All subschemas that may apply to a value of the set.
    [[nodiscard]] Links reachable(const ValueSet& set);

    // The types of the set, without those whose bounds contradict each other.
    [[nodiscard]] static Types types_in(const ValueSet& set);
    // All values of the set and perhaps more, if they can be listed.
    [[nodiscard]] std::optional<Value::List> values_of(const ValueSet& set);
    [[nodiscard]] bool is_empty(const ValueSet& set, int depth = 3);
    // Whether no value of the set satisfies the subschema.
    [[nodiscard]] bool excludes(const ValueSet& set, Link schema);

    // Whether two subschemas have the same keywords throughout, apart from annotations.
    [[nodiscard]] bool is_same(Link one, Link other);
    [[nodiscard]] bool are_same(const Links& one, const Links& other);

    // One budget limits reasoning and validation together.
    bool spend(std::uint64_t operations) { return budget_.spend(operations * operation_steps); }

    [[nodiscard]] Budget& budget() { return budget_; }

    [[nodiscard]] bool is_exhausted() const { return budget_.is_spent(); }

private:
    static constexpr std::uint64_t operation_steps = 16;

    [[nodiscard]] bool has_no_object(const ValueSet& set, int depth);

    Budget budget_{Schema::steps_max};
    std::map<std::pair<Link, Link>, bool> same_;
};

}  // namespace starling::schemas
