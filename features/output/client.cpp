// The requests for the output of tasks.
#include "features/output/calls.hpp"
#include "node/client/questions.hpp"

namespace starling::calls {

Request<TaskReport> emit_output(const Award& award, const Value& data) {
    auto request = emit_outputs({Emission{award, {EmittedChunk{data}}}});
    return {std::move(request.call),
            [read = std::move(request.read)](ByteView bytes, Duration now) -> Result<TaskReport> {
                const auto reports = read(bytes, now);
                if (!reports) return tl::unexpected(reports.error());
                const EmitReport& report = reports->items.at(0);
                if (report.error) return tl::unexpected(*report.error);
                return TaskReport{report.counts};
            }};
}

Request<EmitReports> emit_outputs(const std::vector<Emission>& runs) {
    return detail::request_of(node::EmitAsk{runs});
}

Request<OutputPage> task_output(const std::string& task, const std::string& after,
                                std::chrono::nanoseconds wait) {
    return detail::request_of(node::OutputAsk{task, after, wait});
}

Request<OutputPage> task_tree_output(const std::string& task, const std::string& after,
                                     std::chrono::nanoseconds wait) {
    return detail::request_of(node::OutputAsk{task, after, wait, true});
}

}  // namespace starling::calls
