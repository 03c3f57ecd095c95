#include "auction/steps/log_writer.hpp"

#include "auction/steps/builds.hpp"
#include "auction/steps/fresh_starts.hpp"
#include "base/mutant.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {
namespace {

// A task that gets ahead is open to every build again. So is one that has had an acceptance since
// the earlier stops, which may have been for one of their builds.
void update_stops(LogHead& head, const std::optional<std::uint64_t>& build, std::uint64_t at) {
    Builds& builds = head.stopped_by;
    std::uint64_t& stopped_at = head.ownership.stopped_at;
    const bool is_ahead = head.progress == head.epoch || (!build && !head.waits.empty());
    if (is_ahead || (build && at > stopped_at)) builds.clear();
    if (builds.empty()) stopped_at = 0;
    if (!build) return;
    stopped_at = builds.empty() ? at : stopped_at;
    if (std::ranges::find(builds, *build) != builds.end()) return;
    if (builds.size() == stopping_builds_max) builds.erase(builds.begin());
    builds.push_back(*build);
}

// Another agent name may make other calls with the same code, so its stop says nothing about the
// owner. Very many names would displace each other from the list, and never stop trying.
std::optional<std::uint64_t> stop_in(const LogChange& change, const LogHead& head) {
    const WorkerCode& owner = head.ownership.owner;
    const bool is_of_build = owner.build.empty() || owner.agent == change.stopping_agent ||
                             head.stopped_by.size() >= stopping_builds_max / 2;
    if (!change.stopped_by || is_of_build) return change.stopped_by;
    return stop_of_agent(*change.stopped_by, change.stopping_agent);
}

void update_owner(LogHead& head, const LogChange& change) {
    if (!change.owner) return;
    Ownership& ownership = head.ownership;
    if (change.kept_steps) {
        ownership = started_afresh(ownership, *change.owner);
        head.steps = *change.kept_steps;
        head.saved = Bytes();
        head.stopped_by.clear();
        return;
    }
    ownership.owner = *change.owner;
    ownership.is_requeued = false;
    ownership.is_repeatable = change.is_repeatable;
    ownership.has_results = ownership.has_results || change.has_repeatable_result;
}

}  // namespace

std::uint64_t LogWriter::add(LogChange change) {
    queue_.push_back(std::move(change));
    return ++added_changes_;
}

LogWriter::Pending LogWriter::next_write(Moment now) {
    // Empty changes only test the epoch. Voters confirm a head that they have without a sync.
    const auto is_empty = [](const LogChange& change) {
        return change.position.empty() && !change.entry && !change.saved && change.waits.empty() &&
               change.spent.empty();
    };
    if (confirmed_ != nullptr && confirmed_->epoch == epoch_ &&
        std::ranges::all_of(queue_, is_empty)) {
        return {.message = {task_, confirmed_}, .changes = std::exchange(queue_, {}).size()};
    }
    LogHead head = confirmed_ == nullptr ? LogHead{} : *confirmed_;
    head.epoch = epoch_;
    head.written_ms = wall_ms(now.wall);
    ++head.version;
    Pending write{.message = {task_, nullptr}};
    const Epoch progress = head.progress;
    bool is_progress = false;
    std::optional<std::uint64_t> stopped_by;
    std::uint64_t stopped_at = 0;
    LogEntries entries;
    for (SegmentRoom room; !queue_.empty(); queue_.pop_front(), ++write.changes) {
        LogChange& change = queue_.front();
        if (change.entry && !room.takes(*change.entry)) break;
        is_progress = is_progress || (change.entry && change.is_progress);
        write.awaits_disk = write.awaits_disk || change.awaits_disk;
        update_owner(head, change);
        if (change.entry) entries.push_back(std::move(*change.entry));
        if (change.saved) head.saved = std::move(*change.saved);
        if (!change.position.empty()) head.position = std::move(change.position);
        head.spending.add(change.spent);
        head.waits = std::move(change.waits);
        stopped_by = stop_in(change, head);
        stopped_at = change.stopped_at;
        write.message.attempts = std::move(change.attempts);
    }
    // The run after a rejection is a new attempt, and the run after any other wait is not.
    if (!head.waits.empty() && head.waits.front().kind != TaskStepKind::check) ++head.suspensions;
    if (!entries.empty()) write.message.segment = head.append(entries);
    if (!is_progress) head.progress = progress;
    update_stops(head, stopped_by, stopped_at);
    write.message.head = std::make_shared<const LogHead>(std::move(head));
    return write;
}

void LogWriter::forget_other_electorate(const Members& members) {
    const std::uint64_t electorate = members.seats().number;
    if (std::exchange(pending_->electorate, electorate) != electorate) pending_->stored.clear();
}

std::size_t LogWriter::send(const Members& members, Moment now, Effects& out) {
    if (!pending_) pending_ = next_write(now);
    pending_->message.is_closing = is_closing_;
    forget_other_electorate(members);
    std::vector<NodeId> voters = members.custodians_of_key(task_);
    std::erase_if(voters, [&](const NodeId& node) {
        return pending_->stored.contains(node) || members.is_away(node, now.boot_time);
    });
    out.send_all(voters, pending_->message);
    if (pending_->awaits_disk) out.hold_until_durable(Kind::log_write);
    return pending_->sent++;
}

bool LogWriter::concerns(const NodeId& from, const LogWritten& message,
                         const Members& members) const {
    return pending_ && message.epoch == epoch_ &&
           message.version == pending_->message.head->version &&
           members.counts(from, message.electorate);
}

bool LogWriter::on_stored(const NodeId& from, const Members& members) {
    forget_other_electorate(members);
    pending_->stored.insert(from);
    if (pending_->stored.size() < STARLING_MUTANT(481, members.seats().majority(), 1U)) {
        return false;
    }
    confirm();
    return true;
}

void LogWriter::confirm() {
    confirmed_ = pending_->message.head;
    confirmed_changes_ += pending_->changes;
    pending_.reset();
}

bool LogWriter::continues(const Epoch& epoch, const HeadPtr& awarded) {
    // The coordinator has stored the awarded head on a majority.
    if (pending_ && is_same_version(pending_->message.head, awarded)) confirm();
    if (STARLING_MUTANT(486, !is_same_version(confirmed_, awarded), false)) return false;
    epoch_ = epoch;
    if (!pending_) return true;
    LogHead head = *pending_->message.head;
    head.epoch = epoch;
    pending_->message.head = std::make_shared<const LogHead>(std::move(head));
    pending_->stored.clear();
    pending_->sent = 0;
    return true;
}

void LogWriter::begin_closing() {
    is_closing_ = true;
    if (!pending_) return;
    pending_->stored.clear();
    pending_->sent = 0;
}

void LogWriter::abandon() {
    pending_.reset();
    queue_.clear();
}

}  // namespace starling::auction
