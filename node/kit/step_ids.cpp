#include "node/kit/step_ids.hpp"

#include "base/characters.hpp"
#include "base/hash.hpp"
#include "node/calls/call.hpp"

namespace starling::node {

std::string cut_label(std::string_view name, std::size_t bytes) {
    std::string label = printable(name.substr(0, bytes + 1));
    return label.size() <= bytes ? label : shortened(label, bytes - 3);
}

std::optional<Hash256> StepIds::derive(CallId call, const StepContext& step,
                                       std::uint64_t arguments, std::string_view name,
                                       IsRefusal is_refusal) {
    const auto [place, is_new] = executions_.try_emplace(step.execution, Execution{step.task});
    if (is_new) oldest_first_.push_back(step.execution);
    Execution& execution = place->second;
    const std::uint64_t name_hash = short_hash(view_of(name), step.execution);
    const auto earlier = execution.named.find(name_hash);
    const bool is_resent = earlier != execution.named.end();
    const auto request = is_resent ? earlier->second : next_number(execution, arguments);
    if (!request) return std::nullopt;
    if (!is_resent) {
        if (!name.empty()) execution.named.emplace(name_hash, *request);
        unanswered_[call] = {step.execution, *request, name_hash, is_refusal};
    }
    return hash_of(step, *request);
}

std::optional<Hash256> StepIds::find(const StepContext& step, std::string_view name) const {
    const auto execution = executions_.find(step.execution);
    if (execution == executions_.end()) return std::nullopt;
    const auto request = execution->second.named.find(short_hash(view_of(name), step.execution));
    if (request == execution->second.named.end()) return std::nullopt;
    return hash_of(step, request->second);
}

Hash256 StepIds::hash_of(const StepContext& step, Numbered request) {
    Hasher id("starling/v1/step-request");
    return id.add(step.key).add(request.first).add(request.second).finish();
}

std::optional<StepIds::Numbered> StepIds::next_number(Execution& execution,
                                                      std::uint64_t arguments) {
    const auto returned = execution.returned.lower_bound({arguments, 0});
    if (returned != execution.returned.end() && returned->first == arguments) {
        return execution.returned.extract(returned).value();
    }
    if (execution.requests == requests_max) return std::nullopt;
    ++execution.requests;
    ++requests_;
    return Numbered{arguments, execution.counts[arguments]++};
}

void StepIds::trim(const std::function<bool(const TaskId&)>& runs_here) {
    for (int looks = 0; looks < 4 && requests_ > requests_max; ++looks) {
        const auto oldest = executions_.find(oldest_first_.front());
        oldest_first_.pop_front();
        if (runs_here(oldest->second.task)) {  // I4
            oldest_first_.push_back(oldest->first);
        } else {
            requests_ -= oldest->second.requests;
            executions_.erase(oldest);
        }
    }
}

void StepIds::give_back(CallId call) {
    const auto request = unanswered_.extract(call);
    if (!request) return;
    const auto execution = executions_.find(request.mapped().execution);
    if (execution == executions_.end()) return;
    execution->second.returned.insert(request.mapped().request);
    execution->second.named.erase(request.mapped().name);
}

void StepIds::on_answers(const Effects& out, Decoder& decoder) {
    if (receipts_ != nullptr) receipts_->on_answers(out, decoder);
    if (unanswered_.empty()) return;
    for (const Answer& answer : out.answers()) {
        const auto answered = unanswered_.find(answer.call);
        if (answered == unanswered_.end()) continue;
        const IsRefusal is_refusal = answered->second.is_refusal;
        const ByteView body = out.view(answer.body);
        Reader in = decoder.parse(body);
        const bool is_refused = in.boolean() ? is_refusal != nullptr && is_refusal(decoder, body)
                                             : error_from(in).changed == Changed::no && in.ok();
        if (is_refused) give_back(answer.call);  // I2
        unanswered_.erase(answer.call);
    }
}

}  // namespace starling::node
