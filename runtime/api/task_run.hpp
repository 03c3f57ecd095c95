// One run of a task by a C++ handler, and the requests that end it. A blocking handler and a
// coroutine send them in different ways.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "runtime/api/task_blocks.hpp"
#include "runtime/api/task_choices.hpp"
#include "runtime/api/task_path.hpp"
#include <starling/task_wait.hpp>

#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace starling::detail {

struct TaskRun {
    Assignment assignment;
    bool ended = false;  // its last report has been sent
    std::unique_ptr<TaskChoices> choices = std::make_unique<TaskChoices>(assignment);
    std::unique_ptr<TaskBlocks> blocks = std::make_unique<TaskBlocks>(assignment);
    std::unique_ptr<TaskPath> path = std::make_unique<TaskPath>(assignment);

    // Error: needs_key.
    [[nodiscard]] std::optional<Error> lack_of_replay() const;

    // No attempt of a task without a key could make this call, so a failure after it is final.
    void note_need_of_key(const std::string& call) const;

    // Each takes the choices that the run has not sent yet. If the run has lost a lock's lease,
    // a hand-over replaces its result or its failure, and the report does not count. Neither does
    // that of a stop, which replaces the result if the run has not reached all records.
    [[nodiscard]] calls::Request<TaskReport> hand_over_request() const;
    [[nodiscard]] calls::Request<TaskReport> finish_request(const Value& result) const;
    [[nodiscard]] calls::Request<TaskReport> failure_request(RunFailure failure) const;
    [[nodiscard]] calls::Request<TaskReport> decline_request(const std::string& reason) const;
    // This replaces a last report that could not be made, so that every run ends.
    [[nodiscard]] calls::Request<TaskReport> plain_failure_request(const Error& refusal) const;
    [[nodiscard]] calls::Request<TaskReport> end_block_request(const std::string& name,
                                                               const Value& value) const;

    // After a rejection, the node drops the output of the steps that the run has not reached. These
    // name a skipped step, and say before the result that all were named. Nothing: no rejection.
    [[nodiscard]] std::optional<calls::Request<TaskReport>> skip_notice(
        const std::string& step) const;
    [[nodiscard]] std::optional<calls::Request<TaskReport>> result_notice() const;
};

// Stops the task, which then waits for an acceptance. The report does not count.
[[nodiscard]] calls::Request<TaskReport> stop_request(const Award& award, const Divergence& stop);

// REQUIRES: an exception is being handled.
[[nodiscard]] std::string text_of_exception();

// Makes a request with a longer response give a TaskReport. `whole` gets that response.
template <class Report>
[[nodiscard]] calls::Request<TaskReport> as_task_report(
    const calls::Request<Report>& request,
    std::shared_ptr<Report> whole = std::make_shared<Report>()) {
    const auto brief = [read = request.read, whole = std::move(whole)](
                           ByteView body, std::chrono::nanoseconds now) {
        return read(body, now).map([&](Report report) {
            *whole = std::move(report);
            return TaskReport{whole->counts};
        });
    };
    return {request.call, brief};
}

}  // namespace starling::detail
