// Keeps the receipts of the calls that local steps make, and writes them into their tasks' logs.
//
//   request ──> sent ──response──> taken ──the step's result──> forgotten
//                 └──────────────────┴──a failure, the run's end, or two seconds──> in the log
//
// Invariants:
//   I1  A step that succeeds within two seconds writes nothing.
//   I2  A receipt enters the log before the failure of its step, and leaves this node only after
//       the write that it stands for is durable.
//   I3  After a call in doubt, its run makes no such call and does not complete the task.
//   I4  Receipts take at most bytes_max of a log. A step that needs more records a gap.
//
// Errors: call_changed, offered_elsewhere, steps_full. Not thread safe.
#pragma once

#include "auction/news.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service.hpp"
#include "node/services/steps/receipts.hpp"

#include <map>
#include <optional>
#include <set>
#include <string>

namespace starling::node {

class StepReceipts final : public ReceiptBook {
public:
    static constexpr std::size_t bytes_max = std::size_t{8} * 1024 * 1024;  // of one task

    explicit StepReceipts(const Cores& cores);

    [[nodiscard]] ReceiptVerdict recall(CallId call, const StepContext& step, OnceCall once,
                                        const Turn& turn) override;
    void on_answers(const Effects& out, Decoder& decoder) override;

    // Whether the client of a call that recall() has let through still waits for the response.
    [[nodiscard]] bool is_open(CallId call) const { return open_.contains(call); }

    // I3. Null unless the run has stopped.
    [[nodiscard]] const Doubt* doubt_of(const auction::Award& award) const;
    // Whether the choice only says how a run unwinds that other code's call has stopped.
    [[nodiscard]] bool is_unwinding(const auction::Award& award, const TaskChoice& choice) const;
    // Takes the `changed` from the mark of a step that begins.
    void on_began(const TaskId& task, const std::string& step, const Value& changed);

    [[nodiscard]] bool has_run_of(const TaskId& task) const { return runs_.contains(task); }

    void on_recorded(const TaskId& task, const std::string& step);  // I1
    void write(const TaskId& task, const Turn& turn);               // I2

    // The runs of a worker end when this call does.
    void on_serving(CallId call) { servers_.insert(call); }

    void on_call_ended(CallId call);

    void drain() { is_draining_ = true; }

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Step {
        Receipts receipts{};
        std::map<std::string, std::uint64_t> unwritten{};  // ids, and the order of their changes
        std::set<std::string> written{};
        std::map<std::string, std::uint32_t> requests{};  // unrefused, of receipts that are `sent`
        std::size_t unwritten_bytes = 0;
        BootTime unwritten_since{};
    };

    struct Run {
        auction::Award award;
        BootTime until;
        std::map<std::string, Step> steps{};  // by key
        std::size_t logged_bytes = 0;
        std::optional<Doubt> doubt{};
    };

    struct OpenCall {
        auction::Award award;
        std::string step;
        std::string id;
        OnceCall::Keep keep;
    };

    [[nodiscard]] Run* run_of(const TaskId& task);
    static void read(Run& run, const auction::LogEntries& log);
    [[nodiscard]] Receipt receipt_for(const StepContext& step, const OnceCall& once,
                                      const Turn& turn) const;
    [[nodiscard]] ReceiptVerdict repeat(const Receipt& receipt, const Receipt& call,
                                        const OnceCall& once) const;
    [[nodiscard]] Error stop(Run& run, const std::string& key, const Receipt& call,
                             const Receipt& earlier, const Turn& turn);
    void change(Step& step, Receipt receipt);
    void on_answer(const OpenCall& call, ByteView body, Decoder& decoder);
    void write(Run& run, const std::string& key, Step& step, const Bytes& position);

    auction::Workers& workers_;
    std::string node_;  // the start of its id
    Position here_;
    std::map<TaskId, Run> runs_;
    std::map<CallId, OpenCall> open_;
    std::set<CallId> servers_;
    std::uint64_t changes_ = 0;
    Moment now_{};
    BootTime sweeps_at_{};
    bool is_draining_ = false;
};

}  // namespace starling::node
