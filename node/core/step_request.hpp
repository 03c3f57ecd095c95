// Gives a request from inside a step the id that it lacks (node/kit/step_ids.hpp), and the response
// of its receipt if it has one (node/kit/receipt_book.hpp).
//
// The arguments of a request are the fields that say what it does. They omit the agent, the trace
// and times to wait, which may differ when another worker repeats the step. ActService and
// ScheduleService derive ids themselves, because their requests have no field for one.
//
// Invariants:
//   I1  A service never answers id_differs to two requests with equal arguments.
//   I2  An id that the client chose is kept, unless it is provisional.
//
// Included in node/core only. Not thread safe.
#pragma once

#include "base/hash.hpp"
#include "features/asking/calls.hpp"
#include "features/marks/calls.hpp"
#include "features/questions/calls.hpp"
#include "node/calls/agreement.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/state.hpp"
#include "node/calls/votes.hpp"
#include "node/calls/work.hpp"
#include "node/kit/step_ids.hpp"

#include <functional>
#include <optional>
#include <string>

namespace starling::node {

struct Serving;

class StepRequest {
public:
    enum Fate : std::uint8_t { to_serve, answered, held };

    StepRequest(const Serving& request, const StepContext& step);

    // These have one effect for all tries of the step.
    void identify(WriteAsk& ask);
    void identify(RegisterCasAsk& ask);
    void identify(MailSendAsk& ask);
    void identify(MarkAddAsk& ask);
    void identify(TaskOfferAsk& ask);
    void identify(QuestionOpenAsk& ask);
    void identify(SettleAsk& ask);

    // These are no writes, and are made anew after each failure of the step.
    void identify(OneAnswerAsk& ask);
    void identify(AllAnswersAsk& ask);
    void identify(VoteAsk& ask);
    void identify(ReserveAsk& ask);

    // A client that stops waiting for its vote knows only the provisional id.
    void identify(DecideShowAsk& ask);

    // Call this after identify(), with the same request. It may change the request's id.
    [[nodiscard]] Fate consult_receipts();

private:
    template <class... Fields>
    void add_arguments(const Fields&... fields);

    // Returns whether it has set `id`.
    bool fill(std::string& id, Call kind, StepIds::IsRefusal is_refusal = nullptr);
    // As fill(), for a request that gets a receipt. `once` says what it changes.
    template <class Ask>
    bool fill_once(std::string& id, OnceCall once);

    // As fill_once(), but the id also depends on the step's failures, so that the request is made
    // anew if it has no receipt. `matched` has the arguments without those.
    template <class Ask>
    void fill_overwrite(std::string& id, OnceCall once, const Hasher& matched);
    void identify_overwrite(WriteAsk& ask);

    Hasher arguments_{"starling/v1/step-arguments"};
    const Serving& request_;
    StepIds& ids_;
    const StepContext& step_;

    std::optional<OnceCall> once_;
    std::string* id_ = nullptr;
    std::function<void(const Serving& request, const ReceiptVerdict& done)> answer_;
    std::function<void()> on_held_;      // a write that would be refused need not be held
    const WriteAsk* derived_ = nullptr;  // its response is kept with its values
    TaskOfferAsk* offer_ = nullptr;
};

}  // namespace starling::node
