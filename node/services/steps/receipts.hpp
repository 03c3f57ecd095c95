// The receipts of one step, and the rules by which a call of a later execution finds its own.
//
// An execution claims each receipt of earlier executions at most once. A call tries in turn:
//
//   1. the oldest receipt whose captured values, before or after its call, lead to its own
//   2. the receipt with its id
//   3. under other code, a receipt on one of its keys that has its chosen id, or any if the step's
//      mark says `reuse`
//
// A call that claims nothing is new. It is in doubt if other code has left an unclaimed receipt on
// one of its keys, or if receipts are missing that the node's ids no longer replace.
//
// Invariants:
//   I1  Calls under the same code, or without one, are never in doubt because of a receipt.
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
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

// The call at which a run has stopped.
struct Doubt {
    std::string step;  // its key
    Error error{};

    // Otherwise the step has lacked receipts under the same code.
    [[nodiscard]] bool is_of_other_code() const { return error.name == "call_changed"; }

    [[nodiscard]] std::string step_name() const;
};

// Whether two values of StepContext::code give one name different hashes.
[[nodiscard]] bool is_other_code(std::string_view one, std::string_view other);

class Receipts {
public:
    struct Found {
        enum Kind : std::uint8_t {
            nothing,   // the call is new, and `id` is that of its receipt
            own,       // of this execution
            earlier,   // claimed
            declared,  // claimed, because the step's mark says `reuse`
            doubt,
        };

        Kind kind{};
        std::string id{};  // of the receipt
    };

    // `call` is the receipt that the call would get.
    [[nodiscard]] Found find(const Receipt& call);

    // Null if there is none.
    [[nodiscard]] Receipt* at(const std::string& id);

    // Adds, replaces or withdraws a receipt.
    void put(Receipt receipt);

    // The `changed` of the step's mark: whether the calls of other code stand for the new ones.
    void resolve(bool reuses) { reuses_ = reuses; }

private:
    struct Kept {
        Receipt receipt;
        std::uint64_t place = 0;
    };

    struct Execution {
        std::map<std::uint64_t, std::string> unclaimed{};  // ids by place
        std::map<std::string, Found> found{};              // I2, by the id of the call
    };

    [[nodiscard]] Execution& execution_of(const Receipt& call);
    [[nodiscard]] std::uint64_t origin_of(std::uint64_t arguments) const;
    [[nodiscard]] const Kept* same_call(const Execution& execution, const Receipt& call) const;
    [[nodiscard]] Found under_other_code(const Execution& execution, const Receipt& call) const;

    std::map<std::string, Kept> kept_;
    std::uint64_t places_ = 0;
    std::set<std::string> codes_;
    std::map<std::uint64_t, std::uint64_t> origins_;  // arguments, and the first that led to them
    std::map<std::uint64_t, Execution> executions_;
    std::optional<bool> reuses_;
};

}  // namespace starling::node
