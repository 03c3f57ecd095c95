// The human inbox (starling/question.hpp). Each question is one strict record.
//
//   ask ──> open ──answer, withdraw, expire──> ended ──retention──> removed
//            └── publish the event, then mark the record as announced
//
// Every node follows all records and takes the steps that need no client (question_steps.cpp).
//
// Invariants:
//   I1  A question ends by one compare-and-set, so it ends once.
//   I2  One wrong clock cannot expire a question early. A node expires it after it has seen it for
//       its whole time, by the boot-time clock. That misses restarts and pauses, so a voter notes
//       in the record when its wall clock passes the deadline, and a quorum of notes expires it.
//   I3  An open question is announced even if the node that stored it dies.
//
// Not thread safe.
#pragma once

#include "features/questions/calls.hpp"
#include "features/questions/service/question_drafts.hpp"
#include "features/questions/service/question_index.hpp"
#include "node/kit/clock_steps.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service.hpp"
#include "node/kit/step_timers.hpp"
#include "node/kit/strict_records.hpp"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>

namespace starling::node {

class QuestionService final : public Service {
public:
    using Asks = std::tuple<QuestionOpenAsk, QuestionWaitAsk, QuestionAnswerAsk,
                            QuestionWithdrawAsk, QuestionFindAsk, QuestionListAsk>;

    explicit QuestionService(const Cores& cores);

    void on(CallId call, const QuestionOpenAsk& ask, const Turn& turn);
    void on(CallId call, const QuestionWaitAsk& ask, const Turn& turn);
    void on(CallId call, const QuestionAnswerAsk& ask, const Turn& turn);
    void on(CallId call, const QuestionWithdrawAsk& ask, const Turn& turn);
    void on(CallId call, const QuestionFindAsk& ask, const Turn& turn);
    void on(CallId call, const QuestionListAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    using Edit = std::function<std::optional<Error>(QuestionRecord& record, const Turn& turn)>;

    // Fills in the versions and values of the evidence, from the key at `place` on, then stores it.
    void cite_keys(CallId call, QuestionRequest request, std::size_t place, const Cause& cause);
    void store(CallId call, const QuestionRequest& request, const Cause& cause, const Turn& turn);
    // Records the answer, expiry or withdrawal that `cause` has led to.
    void record_end(const Result<Value>& value, const Cause& cause, Moment now);
    void refuse_answer(CallId call, const QuestionAnswerAsk& ask, const Error& error,
                       const Turn& turn);

    // Changes an existing question. Error: question_missing.
    void edit(const std::string& id, Edit change, StrictRecords::Then then, const Turn& turn);
    [[nodiscard]] StrictRecords::Then responder(CallId call, const std::string& id);
    [[nodiscard]] std::optional<QuestionRecord> replica(const std::string& id, const Turn& turn);
    [[nodiscard]] HumanQuestion shown(QuestionRecord record, const Turn& turn);
    void end_waits(const std::string& id, const Result<HumanQuestion>& end, const Turn& turn);

    // question_steps.cpp
    void on_record(const StrictRecord& stored, bool is_live, const Turn& turn);
    void plan_expiry(const QuestionRecord& record, Moment now);
    [[nodiscard]] bool may_note_overdue(const QuestionRecord& record) const;
    void expire_if_due(QuestionRecord& record, Moment now) const;
    void expire(const std::string& id, const Turn& turn);
    void announce(const std::string& id, const Turn& turn);
    void publish(const QuestionRecord& record);
    void look_up(const std::string& id, const Turn& turn);
    void remove(const std::string& id, const Turn& turn);

    const Setup& setup_;
    crdt::Store& store_;
    const quorum::Quorum& quorum_;
    auction::Alarms& alarms_;
    const StandingRules& rules_;
    ServiceCalls& calls_;
    CauseLog& causes_;
    Position position_;
    StrictRecords records_;
    QuestionDrafts drafts_;
    QuestionIndex index_;
    StepTimers expiries_;
    ClockSteps clock_steps_;
    StepTimers announcements_;
    StepTimers lookups_;  // questions that a client waits for, and of which there is no replica
    StepTimers removals_;
    std::optional<BootTime> sweep_at_;
    std::set<std::string> announcing_;
    std::set<std::pair<std::string, CallId>> waits_;
    std::map<CallId, std::string> awaited_;
};

}  // namespace starling::node
