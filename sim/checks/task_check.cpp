#include "sim/checks/task_check.hpp"

#include <string>

namespace starling::sim {
namespace {

constexpr const char* one_award_accepted = "one_award_accepted";

}  // namespace

TaskCheck::TaskCheck(Findings& findings) : findings_(findings) {
    findings_.expect(one_award_accepted);
}

void TaskCheck::on_traced(std::uint32_t host, const TraceRecord& record, Duration now) {
    const std::uint64_t task = record.fields[0];
    if (record.event == Event::task_rehomed) moved_.insert(task);
    if (record.event == Event::task_recorded && record.fields[1] == 1) alone_[task] = host;
    if (record.event == Event::task_started) started_[host].insert(task);
    if (record.event == Event::task_reported) started_[host].erase(task);
    if (record.event != Event::task_accepted) return;
    findings_.looked(one_award_accepted);
    std::set<Award>& awards = accepted_[task];
    awards.emplace(record.fields[1], record.fields[2]);
    if (awards.size() == 1 || moved_.contains(task)) return;
    findings_.violated(
        one_award_accepted,
        {now, host, std::to_string(awards.size()) + " awards of task " + std::to_string(task)});
}

void TaskCheck::on_started(std::uint32_t host, Boot /*boot*/, Duration /*now*/) {
    for (const std::uint64_t task : started_[host]) crashed_[task].insert(host);
    started_.erase(host);
}

std::set<std::uint32_t> TaskCheck::crashed_with(const TaskId& task) const {
    const auto found = crashed_.find(task.prefix());
    return found == crashed_.end() ? std::set<std::uint32_t>{} : found->second;
}

void TaskCheck::on_fault(const Fault& fault, Phase phase, Duration /*now*/) {
    if (!forgets(fault.kind) || phase != Phase::begins) return;
    for (const auto& [task, host] : alone_) {
        if (host == fault.host) gone_.insert(task);
    }
}

std::optional<Duration> TaskCheck::next_time() const {
    return std::nullopt;
}

void TaskCheck::on_time(Duration) {}

}  // namespace starling::sim
