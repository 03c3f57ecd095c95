// Numbers the equal requests of a step, so that each gets the same id in every execution.
//
// The counts are not stored, because a node that restarts also loses the runs of its workers.
//
// Invariants:
//   I1  An id depends only on the step's key, the arguments, and the number of equal requests that
//       this execution has made before.
//   I2  A request that is refused without an effect gives its number back. The tries of a retry
//       loop therefore share one id, however many of them an execution needs.
//   I3  A resent request gets the id that it got before.
//   I4  The counts of a task that runs on this node are never forgotten.
//
// Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "base/effects.hpp"
#include "node/kit/receipt_book.hpp"
#include "node/kit/step_context.hpp"

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

namespace starling::node {

class StepIds {
public:
    static constexpr std::size_t requests_max = 65'536;  // of one execution

    // Whether a successful response nevertheless refuses the request.
    using IsRefusal = bool (*)(Decoder& decoder, ByteView body);

    // Returns the hash from which the id is made, or nothing after requests_max requests. `name` is
    // the same whenever the client resends this request, and is empty if it never does.
    [[nodiscard]] std::optional<Hash256> derive(CallId call, const StepContext& step,
                                                std::uint64_t arguments, std::string_view name,
                                                IsRefusal is_refusal = nullptr);

    // Returns the hash that derive() has given the request of this name, unless it was refused.
    [[nodiscard]] std::optional<Hash256> find(const StepContext& step, std::string_view name) const;

    // Forgets a few of the oldest executions if there are more than requests_max requests in all.
    void trim(const std::function<bool(const TaskId&)>& runs_here);

    // The book outlives all calls.
    void keep_receipts_in(ReceiptBook& book) { receipts_ = &book; }

    [[nodiscard]] ReceiptBook& receipts() const { return *receipts_; }

    void on_answers(const Effects& out, Decoder& decoder);

    // I2, for a request that has not been answered, and will be served again.
    void give_back(CallId call);

    void on_call_ended(CallId call) { unanswered_.erase(call); }

private:
    using Numbered = std::pair<std::uint64_t, std::uint64_t>;  // the arguments, and a number

    struct Execution {
        TaskId task{};
        std::size_t requests = 0;                         // the sum of `counts`
        std::map<std::uint64_t, std::uint64_t> counts{};  // by arguments
        std::set<Numbered> returned{};
        std::map<std::uint64_t, Numbered> named{};  // by the hash of a request's name
    };

    struct Unanswered {
        std::uint64_t execution = 0;
        Numbered request{};
        std::uint64_t name = 0;
        IsRefusal is_refusal = nullptr;
    };

    [[nodiscard]] static Hash256 hash_of(const StepContext& step, Numbered request);
    [[nodiscard]] std::optional<Numbered> next_number(Execution& execution,
                                                      std::uint64_t arguments);

    std::map<std::uint64_t, Execution> executions_;
    std::deque<std::uint64_t> oldest_first_;
    std::size_t requests_ = 0;
    std::map<CallId, Unanswered> unanswered_;
    ReceiptBook* receipts_ = nullptr;
};

}  // namespace starling::node
