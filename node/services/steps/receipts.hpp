// The receipts of one step, and the rules by which a call of a later execution finds its own.
//
// An execution claims each receipt of other executions at most once. A write claims the oldest one
// with equal arguments, or with its chosen id on one of its keys. A function that changes what it
// captures has several arguments, all of which are equal.
//
// A key is *counted* if it has a receipt that is no overwrite. On other keys, a later overwrite
// *cancels* an earlier one, or one with guards if it makes those true again. The equal write of a
// later execution is then made anew. An unclaimed receipt without a chosen id is *owed* if its key
// is counted, or if it has guards and is not cancelled. A write that claims nothing is *different*
// while one of its keys has an owed receipt.
//
// Invariants:
//   I1  Neither a write with a chosen id nor a plain overwrite of uncounted keys is different.
//   I2  A resent call finds the receipt that it found before.
//   I3  A new call never gets the id of another call's receipt.
//
// Pure. Not thread safe.
#pragma once

#include "base/fields.hpp"
#include "node/calls/call.hpp"
#include "node/kit/receipt.hpp"
#include "node/kit/receipt_book.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

// The call at which a run has stopped.
struct Doubt {
    std::string step;  // its key
    Error error{};

    // Whether the task stops. Otherwise the step has lacked receipts, which dead-letters it.
    [[nodiscard]] bool is_of_other_code() const { return error.name == "call_changed"; }

    [[nodiscard]] std::string step_name() const;
};

// `key` is that of the step, and `label` that of an earlier try's receipt.
[[nodiscard]] Error error_for_difference(const std::string& key, const std::string& label);
[[nodiscard]] Error error_for_omission(const std::string& key, const std::string& label);
[[nodiscard]] Error error_for_gap(const std::string& key);

class Receipts {
public:
    struct Found {
        enum Kind : std::uint8_t {
            nothing,   // the call is new, and `id` is that of its receipt
            own,       // of this execution
            earlier,   // claimed
            declared,  // claimed, because the step's writes are declared to be reused
            doubt,
            different,  // `id` is that of an owed receipt
        };

        Kind kind{};
        std::string id{};  // of the receipt
        // The new call takes the place of these overwrites, whose kind must become `replaced`.
        std::vector<std::string> replaces{};
    };

    Receipts() = default;
    Receipts(Receipts&&) = default;  // a copy would point to the receipts of its original
    Receipts& operator=(Receipts&&) = default;
    ~Receipts() = default;

    // `call` is the receipt that the call would get. A probe is never different.
    [[nodiscard]] Found match(const Receipt& call, std::uint64_t mesh_ms, bool is_probe = false);

    // Whether the execution has already made another write under this call's chosen id. `known` is
    // the receipt that the call has found.
    [[nodiscard]] bool uses_id_again(const Receipt& call, const Receipt& known);

    // The receipt that makes this call different, or null.
    [[nodiscard]] const Receipt* owed_before(const Receipt& call, std::uint64_t mesh_ms);

    // Null, or a receipt that this execution had to claim before it returned: one on a counted key
    // that it has written, or one on keys that it has not written between two equal claimed ones.
    [[nodiscard]] const Receipt* omitted_by(std::uint64_t execution) const;

    // Receipt::restores for an overwrite of these keys.
    [[nodiscard]] std::vector<std::uint64_t> restored_by(
        const Receipt& call, const std::function<Value(std::uint64_t key)>& leaves) const;

    // Whether this overwrite would cancel a receipt that later executions could claim.
    [[nodiscard]] bool cancels(const Receipt& call) const;

    [[nodiscard]] bool is_empty() const { return kept_.empty(); }

    // Null if there is none.
    [[nodiscard]] Receipt* at(const std::string& id);

    // Adds, replaces or withdraws a receipt.
    void put(Receipt receipt);

    // Declares whether the earlier writes stand for different ones, or are dropped.
    void resolve(bool reuses) { reuses_ = reuses; }

private:
    struct Kept {
        Receipt receipt;
        std::uint64_t place = 0;
    };

    // Places under hashes, such as those of keys.
    using Index = std::set<std::pair<std::uint64_t, std::uint64_t>>;

    struct Execution {
        std::uint64_t began = 0;                           // orders the executions
        std::set<std::uint64_t> unclaimed{};               // places
        Index open{};                                      // the same, under open_tags()
        std::map<std::string, Found> found{};              // I2, by the id of the call
        std::map<std::string, std::uint64_t> arguments{};  // of its writes, by a chosen receipt

        void add(const Kept& kept);
        void remove(const Kept& kept);
    };

    [[nodiscard]] Execution& execution_of(const Receipt& call);
    [[nodiscard]] std::optional<Found> found_before(Execution& execution, const Receipt& call);
    [[nodiscard]] Found claim(Execution& execution, const Receipt& call, Found found);
    [[nodiscard]] Found as_new(Execution& execution, const Receipt& call);
    void remove(const Kept& kept);

    // The oldest unclaimed receipt under the tag that passes the test, or null.
    template <class Test>
    [[nodiscard]] const Kept* first_open(const Execution& execution, std::uint64_t tag,
                                         Test test) const;
    [[nodiscard]] std::uint64_t last_place(std::uint64_t tag) const;  // 0: none
    [[nodiscard]] bool is_counted(const Receipt& receipt) const;
    [[nodiscard]] bool is_cancelled(const Kept& kept) const;
    [[nodiscard]] bool is_spent(const Kept& kept, std::uint64_t mesh_ms) const;
    [[nodiscard]] const Kept* equal_write(const Execution& execution, const Receipt& call) const;
    [[nodiscard]] const Kept* first_owed(const Execution& execution, const Receipt& call,
                                         std::uint64_t mesh_ms) const;
    [[nodiscard]] std::vector<std::string> free_overwrites(const Execution& execution,
                                                           const Receipt& call,
                                                           std::uint64_t mesh_ms) const;
    [[nodiscard]] bool lacks_receipts(const Receipt& call);

    [[nodiscard]] std::uint64_t origin_of(std::uint64_t arguments) const;
    [[nodiscard]] const Kept* same_origin(const Execution& execution, const Receipt& call) const;

    std::map<std::string, Kept> kept_;
    std::map<std::uint64_t, const Kept*> by_place_;  // all but the gap
    Index written_;                                  // the same, under written_tags()
    std::uint64_t places_ = 0;
    std::map<std::uint64_t, std::uint64_t> origins_;  // arguments, and the first that led to them
    std::map<std::uint64_t, Execution> executions_;
    std::optional<bool> reuses_;
};

}  // namespace starling::node
