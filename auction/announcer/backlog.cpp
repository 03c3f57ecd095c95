#include "auction/announcer/backlog.hpp"

#include "base/limits.hpp"

#include <algorithm>
#include <set>

namespace starling::auction {
namespace {

constexpr Duration backlog_sweep_period = std::chrono::seconds{1};
constexpr std::size_t backlog_reads_max = 128;
constexpr std::size_t backlog_page = 1024;
constexpr std::size_t backlog_rows_scanned = 32 * backlog_page;

}  // namespace

void Backlog::store(const Work& work, const TaskView& view, WaitingLines::Line line) {
    const TaskId& task = view.id;
    TaskRows::Row& row = rows_.put(view, false, work.deadline);
    row.deadline_ms = wall_deadline_ms(work.record);
    row.group = tally_group_of({&members_.self(), 1}, false);
    stubs_[task] = {line, work.rank.offered, work.intent, work.awarded_before};
    if (!work.waits.empty()) waits_[task] = work.waits;
    if (work.deadline) deadlines_.set(task, *work.deadline);
    lines_.add_stored(line, {work.rank.offered, task});
}

void Backlog::load(const TaskId& task) {
    const auto stub = stubs_.find(task);
    if (stub == stubs_.end() || std::exchange(stub->second.is_coming, true)) return;
    WaitingLines::add_coming(stub->second.line);
    lines_.remove_stored(stub->second.line, {stub->second.offered, task});
    read(task);
}

void Backlog::read(const TaskId& task) {
    if (!std::exchange(stubs_.at(task).is_read, true)) unread_.push_back(task);
}

// This node comes first if it is one of them.
std::vector<NodeId> Backlog::custodians_of(const TaskId& task) const {
    const TaskRows::Row& row = *rows_.find(task);
    auto nodes = row.has_key() ? members_.custodians_of_key(task) : rows_.lists()[row.custodians];
    std::stable_partition(nodes.begin(), nodes.end(),
                          [&](const NodeId& node) { return node == members_.self(); });
    return nodes;
}

void Backlog::ask(std::uint64_t request, BootTime now, Effects& out) {
    Read& reading = reads_.at(request);
    if (!rows_.contains(reading.task)) return static_cast<void>(reads_.erase(request));
    // One stalled peer stretches the timeout to 48 s. Asking sooner is safe: a late answer counts.
    read_timers_.set(request, now + std::min(timing_.answer_within, timing_.resend_cap));
    const std::vector<NodeId> nodes = custodians_of(reading.task);
    for (std::size_t left = nodes.size(); left > 0; --left) {
        const NodeId& node = nodes[reading.asked++ % nodes.size()];
        if (members_.is_away(node, now)) continue;
        return out.send(node, Query{.request = request, .task = reading.task, .after = {}});
    }
}

std::optional<Backlog::Loaded> Backlog::on_answer(const QueryAnswer& message, BootTime now) {
    for (const TaskView& view : message.views) {
        const TaskRows::Row* row = rows_.find(view.id);
        if (row == nullptr || view.epoch.life() < rows_.epoch_of(*row).life()) continue;
        if (is_final(view.state) || view.epoch > rows_.epoch_of(*row)) hand_over(view.id);
    }
    const auto reading = reads_.find(message.request);
    if (reading == reads_.end()) return std::nullopt;
    const TaskId task = reading->second.task;
    const TaskRows::Row* row = rows_.find(task);
    const auto& record = message.record;
    if (row != nullptr &&
        (!record || record->id != task || record->home.life != rows_.epoch_of(*row).life())) {
        // A custodian that is away may have it, so only a round of all of them settles that.
        const std::size_t count = custodians_of(task).size();
        const std::size_t lacking = ++reading->second.lacking;
        if (lacking >= 2 * count) hand_over(task);  // I2
        if (lacking != count) read_timers_.set(message.request, now);
        return std::nullopt;
    }
    reads_.erase(reading);
    read_timers_.clear(message.request);
    if (row == nullptr) return std::nullopt;
    Loaded loaded{stubs_.at(task), rows_.epoch_of(*row), {}, {}, {}};
    if (row->deadline != BootTime{}) loaded.deadline = row->deadline;
    const auto homeless = homeless_.find(rows_.lists()[row->custodians]);
    if (homeless != homeless_.end()) loaded.homeless_since = homeless->second;
    if (auto waits = waits_.extract(task)) loaded.waits = std::move(waits.mapped());
    if (!loaded.stub.is_coming) lines_.remove_stored(loaded.stub.line, {loaded.stub.offered, task});
    erase(task);
    return loaded;
}

void Backlog::on_epoch(const TaskId& task, const Epoch& later) {
    const TaskRows::Row* row = rows_.find(task);
    if (row != nullptr && later > rows_.epoch_of(*row)) hand_over(task);
}

void Backlog::hand_over(const TaskId& task) {
    for (const CallId call : drop(task)) handed_over_.emplace_back(call, task);
}

std::vector<CallId> Backlog::drop(const TaskId& task) {
    const auto stub = stubs_.find(task);
    if (stub == stubs_.end()) return {};
    if (stub->second.is_coming) {
        lines_.remove_coming(stub->second.line);
    } else {
        lines_.remove_stored(stub->second.line, {stub->second.offered, task});
    }
    erase(task);
    auto waits = waits_.extract(task);
    return waits ? std::move(waits.mapped()) : std::vector<CallId>();
}

void Backlog::erase(const TaskId& task) {
    deadlines_.clear(task);
    checks_.revoke(stubs_.extract(task).mapped().is_vouched);
    rows_.erase(task);
    if (stubs_.empty()) homeless_.clear();
}

bool Backlog::wait(const TaskId& task, CallId call) {
    if (rows_.contains(task)) waits_[task].push_back(call);
    return rows_.contains(task);
}

void Backlog::forget(CallId call) {
    for (auto& [task, calls] : waits_) std::erase(calls, call);
    std::erase_if(waits_, [](const auto& each) { return each.second.empty(); });
}

void Backlog::forget(CallId call, const TaskId& task) {
    const auto calls = waits_.find(task);
    if (calls == waits_.end()) return;
    std::erase(calls->second, call);
    if (calls->second.empty()) waits_.erase(calls);
}

void Backlog::on_time_jump(const TimeJump& jump) {
    for (auto& [task, row] : rows_.rows()) {
        if (row.deadline == BootTime{}) continue;
        row.deadline = jump.moved(row.deadline, row.deadline_ms);
        deadlines_.set(task, row.deadline);
    }
}

void Backlog::ask_state(const NodeId& custodian, const TaskId& task, Effects& out) {
    out.send(custodian,
             Query{.request = first_request, .task = task, .after = {}, .watches = true});
}

// I3
void Backlog::check_awaited(BootTime now, Effects& out) {
    if (now < check_at_) return;
    auto each = waits_.upper_bound(checked_);
    for (std::size_t left = backlog_page / 4; each != waits_.end() && left > 0; ++each, --left) {
        checked_ = each->first;
        const Epoch epoch = rows_.epoch_of(*rows_.find(checked_));
        for (const NodeId& node : custodians_of(checked_)) {
            if (members_.is_alive(node)) checks_.ask(node, checked_, epoch, out);
        }
    }
    if (each != waits_.end()) return;
    checked_ = {};
    check_at_ = now + timing_.duty;
}

void Backlog::move_homeless(BootTime now, bool may_move) {
    std::vector<bool> is_due;
    for (const std::vector<NodeId>& nodes : rows_.lists()) {
        Record record;
        record.custodians = nodes;
        const bool is_homeless = !nodes.empty() && members_.lacks_majority(record, now);
        if (!is_homeless) homeless_.erase(nodes);
        is_due.push_back(is_homeless && now >= homeless_.try_emplace(nodes, now).first->second +
                                                   timing_.rehome_after);
    }
    if (!may_move || std::ranges::count(is_due, true) == 0) return;
    auto row = rows_.rows().upper_bound(moved_);
    for (std::size_t left = backlog_rows_scanned;
         row != rows_.rows().end() && left > 0 && read_count() < backlog_page; ++row, --left) {
        moved_ = row->first;
        if (is_due[row->second.custodians]) read(row->first);
    }
    if (row == rows_.rows().end()) moved_ = {};
}

void Backlog::on_tick(BootTime now, bool may_move, Effects& out) {
    while (const auto task = deadlines_.take_due(now)) read(*task);
    if (!stubs_.empty() && now >= sweep_at_) {
        sweep_at_ = now + backlog_sweep_period;
        lines_.retry();
        check_awaited(now, out);
        move_homeless(now, may_move);
    }
    while (const auto request = read_timers_.take_due(now)) ask(*request, now, out);
    for (; !unread_.empty() && reads_.size() < backlog_reads_max; unread_.pop_front()) {
        reads_.emplace(++last_request_, Read{unread_.front()});
        ask(last_request_, now, out);
    }
}

std::optional<BootTime> Backlog::next_deadline() const {
    if (!unread_.empty() && reads_.size() < backlog_reads_max) return BootTime{};
    const auto next = earlier(deadlines_.next(), read_timers_.next());
    return stubs_.empty() ? next : earlier(next, sweep_at_);
}

WaitingLines::Counts Backlog::coming_by_line() const {
    WaitingLines::Counts coming;
    for (const auto& [task, stub] : stubs_) {
        if (stub.is_coming) ++coming[stub.line->first];
    }
    return coming;
}

std::size_t Backlog::count_vouched() const {
    const auto is_vouched = [](const auto& each) { return each.second.is_vouched; };
    return static_cast<std::size_t>(std::ranges::count_if(stubs_, is_vouched));
}

void Backlog::check(Invariants& invariants) const {
    std::size_t stored = 0;
    std::size_t timed = 0;
    for (const auto& [task, stub] : stubs_) {
        const TaskRows::Row* row = rows_.find(task);
        const bool has_deadline = row != nullptr && row->deadline != BootTime{};
        const bool has_timer = deadlines_.has(task);
        invariants.require(row != nullptr, "Backlog: every stub has a row");
        invariants.require(has_timer ? has_deadline : !has_deadline || stub.is_read,
                           "Backlog: a deadline has a timer until its task is read");
        invariants.require(
            stub.line->second.stored.contains({stub.offered, task}) != stub.is_coming,
            "Backlog: a task is either stored in its line or coming");
        if (has_timer) ++timed;
        if (!stub.is_coming) ++stored;
    }
    std::size_t places = 0;
    for (const auto& [key, line] : lines_.all()) places += line.stored.size();
    invariants.require(places == stored, "Backlog: every stored place belongs to a task");
    invariants.require(timed == deadlines_.size(), "Backlog: every timer belongs to a task");
    invariants.require(rows_.rows().size() <= stubs_.size(), "Backlog: every row has a stub");
    for (const auto& [task, calls] : waits_) {
        invariants.require(!calls.empty() && stubs_.contains(task),
                           "Backlog: calls wait only for stored tasks");
    }
    check_reads(invariants);
}

// A read may outlive its task, because it is dropped only when it is due.
void Backlog::check_reads(Invariants& invariants) const {
    std::set<TaskId> pending(unread_.begin(), unread_.end());
    for (const auto& [request, reading] : reads_) {
        pending.insert(reading.task);
        invariants.require(read_timers_.has(request), "Backlog: every read has a timer");
    }
    invariants.require(read_timers_.size() <= reads_.size() && reads_.size() <= backlog_reads_max,
                       "Backlog: the open reads are bounded, and only they have timers");
    for (const auto& [task, stub] : stubs_) {
        invariants.require(stub.is_read ? pending.contains(task) : !stub.is_coming,
                           "Backlog: a task that is being loaded has a read");
    }
}

}  // namespace starling::auction
