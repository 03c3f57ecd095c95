#include "auction/custodian/dormant_tasks.hpp"

#include "base/fetch_tags.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {
namespace {

constexpr std::uint64_t dormant_tags = first_tag(Fetcher::dormant_tasks);
constexpr std::size_t dormant_tasks_read = 64;
constexpr std::size_t dormant_questions = 4096;

}  // namespace

std::array<std::uint8_t, TaskId::size + 1> state_key(const TaskId& task) {
    std::array<std::uint8_t, TaskId::size + 1> key{};
    std::ranges::copy(task.bytes, key.begin());
    key.back() = 's';
    return key;
}

bool DormantTasks::await(const TaskId& task, std::optional<Waiting> asked, Effects& out) {
    const auto [found, is_new] = waiting_.try_emplace(task);
    if (is_new) in_turn_.push_back(task);
    begin_reads(out);
    if (!asked) return true;
    std::vector<Waiting>& waiting = found->second;
    if (!waiting.empty() && is_repeated(waiting.back(), *asked)) {
        waiting.back() = std::move(*asked);
        return true;
    }
    if (waiting_count_ >= dormant_questions) return false;
    ++waiting_count_;
    waiting.push_back(std::move(*asked));
    return true;
}

void DormantTasks::begin_reads(Effects& out) {
    for (; !in_turn_.empty() && reading_.size() < dormant_tasks_read; in_turn_.pop_front()) {
        const TaskId& task = in_turn_.front();
        const std::uint64_t tag = dormant_tags | ++last_tag_;
        reading_.emplace(tag, task);
        out.fetch(tag, Table::tasks, task.view(), state_key(task));
    }
}

std::optional<DormantTasks::Read> DormantTasks::take(std::uint64_t tag, Effects& out) {
    const auto reading = reading_.extract(tag);
    if (!reading) return std::nullopt;
    Read read{reading.mapped(), {}, std::move(waiting_.extract(reading.mapped()).mapped())};
    waiting_count_ -= read.waiting.size();
    const Row* row = find(read.task);
    if (row != nullptr && row->deadline != BootTime{}) read.deadline = row->deadline;
    begin_reads(out);
    return read;
}

}  // namespace starling::auction
