// Turns what a program asks for into operations that know what they end.
//
//   asked ──bind(first dot)──> operations, each aware of the live values and of those before it
//
// Pure: looks at the values, changes nothing.  Not thread safe.
#pragma once

#include "crdt/operation.hpp"
#include "crdt/values.hpp"

#include <map>
#include <set>
#include <utility>
#include <vector>

namespace starling::crdt {

class Draft {
public:
    // `values` must outlive the draft.
    Draft(const Values& values, const Dot& first) : values_(values), first_(first) {}

    // Adds one operation; a clear of any type becomes one operation per type.  An error names what
    // is wrong and makes the whole draft void.
    [[nodiscard]] Result<void> add(Operation asked);

    [[nodiscard]] std::vector<Operation> take() { return std::move(operations_); }

private:
    // A slot as the draft leaves it.
    struct Touched {
        std::vector<Dot> dots;  // with tombstones
        bool is_live = false;
    };

    struct Total {
        std::uint64_t counter = 0;  // of the row's dot
        std::uint64_t total = 0;
    };

    struct Counter {
        std::int64_t sum = 0;
        std::map<Origin, Total> totals;  // of the live rows
    };

    [[nodiscard]] Dot next_dot() const {
        return {first_.origin, first_.counter + operations_.size()};
    }

    Touched& touch(const SlotKey& key);
    Counter& touch_counter(const std::string& key);
    [[nodiscard]] bool has_element(const std::string& key) const;
    [[nodiscard]] std::set<Type> types_of(const std::string& key) const;
    [[nodiscard]] Result<void> check_type(const Operation& asked) const;
    void replace_deadline(const Operation& asked, std::vector<Dot>& seen);

    [[nodiscard]] Result<void> write(Operation asked);
    [[nodiscard]] bool is_overtaken(const Operation& asked) const;
    [[nodiscard]] Result<void> count(Operation asked);
    [[nodiscard]] Result<void> erase(Operation asked);
    [[nodiscard]] Result<void> clear(const Operation& asked);
    [[nodiscard]] Result<void> clear_register(Operation asked);
    [[nodiscard]] Result<void> clear_counter(Operation asked);
    [[nodiscard]] Result<void> clear_set(Operation asked);
    [[nodiscard]] Result<void> end_named(Operation asked);
    [[nodiscard]] Result<void> add_ending(Operation operation, std::vector<Dot> seen);

    const Values& values_;
    Dot first_;
    std::vector<Operation> operations_;
    std::map<SlotKey, Touched> touched_;
    std::map<std::string, Counter> counters_;
    std::set<std::string> cleared_sets_;  // their stored elements are gone
    bool has_set_deadline_ = false;
};

}  // namespace starling::crdt
