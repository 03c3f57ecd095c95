// Proves that a reader's schema accepts every value of a writer's schema, or says where it cannot.
//
// The writer's side is a ValueSet, which is split into the alternatives of its unions when needed.
// The reader's side is one subschema, and each of its keywords must follow from the set. A pair
// that is met again further down a recursive schema is assumed to fit, which is sound because
// values are finite. base/schema_changes.hpp states the guarantees.
//
// Not thread safe.
#pragma once

#include "base/schema/value_sets.hpp"
#include "base/schema_changes.hpp"

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::schemas {

class Comparison {
public:
    // Forward: the writer has the new schema.
    explicit Comparison(bool is_forward) : is_forward_(is_forward) {}

    [[nodiscard]] std::optional<Breach> run(const Subschema& writer, const Subschema& reader);

private:
    using Place = const std::string&;
    using Goal = std::pair<decltype(ValueSet().key()), Link>;
    using Select = Prover::Select;

    // Each returns false after it has set the breach. comparison.cpp has these.
    bool fits(const ValueSet& from, Link reader, Place place);
    bool child_fits(const ValueSet& from, Link reader, Place parent);
    bool prove(const ValueSet& from, const Subschema& to, Place place);
    bool cases_fit(const ValueSet& from, const Links& cases, const Subschema& to, Place place);
    bool keywords_fit(const ValueSet& from, const Subschema& to, Place place);
    bool union_fits(const ValueSet& from, const Subschema& to, bool is_one_of, Place place);
    bool alternative_fits(const ValueSet& from, const Links& all, bool is_one_of, Place place);
    bool negation_fits(const ValueSet& from, const Subschema& to, Place place);
    bool condition_fits(const ValueSet& from, const Subschema& to, Place place);
    bool numbers_fit(const ValueSet& from, const Subschema& to, Place place);
    bool strings_fit(const ValueSet& from, const Subschema& to, Place place);
    bool counts_fit(const Count& from, const Count& to, Place place, std::string_view keyword);

    // comparison_members.cpp has these.
    bool arrays_fit(const ValueSet& from, const Subschema& to, Place place);
    bool contains_fits(const ValueSet& from, const Subschema& to, Place place);
    bool objects_fit(const ValueSet& from, const Subschema& to, Place place);
    bool named_fields_fit(const ValueSet& from, const Subschema& to, Place place);
    bool other_fields_fit(const ValueSet& from, const Subschema& to, Place place);
    bool unnamed_fields_fit(const ValueSet& from, const Subschema& to, const PatternField* pattern,
                            Place place);
    bool names_fit(const ValueSet& from, const Subschema& to, Place place);
    bool dependencies_fit(const ValueSet& from, const Subschema& to, Place place);
    bool unevaluated_fits(const ValueSet& from, const Subschema& to, Link Subschema::*keyword,
                          Place place);
    // The values of a member. `select` picks what applies to it, and `maybe` what else can.
    ValueSet member_values(const ValueSet& from, const Links& reachable, const Select& select,
                           const Select& maybe);
    ValueSet field_values(const ValueSet& from, const Links& reachable, const std::string& name);
    // Whether the writer leaves the field open without naming it.
    bool is_unused(const Links& reachable, const std::string& name);

    // "the old schema <one>, the new one <other>"
    bool broken(Place rule, const std::string& one, const std::string& other);
    bool undecided(Place rule, const std::string& one, const std::string& other);
    // Marks the present breach as undecided if `has_doubt`, and returns false.
    bool doubted(bool has_doubt);

    bool is_forward_;
    Prover prover_;
    Breach breach_;
    std::size_t depth_ = 0;
    std::set<Goal> assumed_;                       // proved, or being proved
    std::vector<std::set<Goal>::iterator> trail_;  // the same in order, to retract a failed proof
};

}  // namespace starling::schemas
