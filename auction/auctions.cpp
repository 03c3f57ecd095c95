#include "auction/auctions.hpp"

#include "auction/auctions_step.hpp"
#include "base/fetch_tags.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::auction {
namespace {

template <class T>
std::vector<T> joined(std::vector<T> a, std::vector<T> b) {
    a.insert(a.end(), std::make_move_iterator(b.begin()), std::make_move_iterator(b.end()));
    return a;
}

bool reaches_voters(const Members& members) {
    const auto is_alive = [&](const NodeId& node) { return members.is_alive(node); };
    const Seats& seats = members.seats();
    return std::cmp_greater_equal(std::ranges::count_if(seats.seated, is_alive), seats.majority());
}

}  // namespace

Auctions::Auctions(Setup setup, const RecordSource& records, Moment now)
    : near_(setup.timing),
      timing_(setup.timing),
      members_(setup.self, setup.boot, now.boot_time + setup.timing.settle, setup.numbers,
               setup.seats),
      digests_(members_, timing_),
      long_results_(members_, timing_, counters_),
      log_reads_(members_, timing_, setup.random_seed),
      custodian_(members_, timing_, counters_, {long_results_, log_reads_}, setup.random_seed),
      copying_(members_, timing_, custodian_, long_results_, setup.random_seed),
      announcer_({members_, timing_, counters_, digests_}, setup.random_seed),
      participant_(*this, setup.random_seed),
      ledger_(members_, timing_, setup.random_seed),
      pickups_(long_results_) {
    if (setup.may_have_forgotten) custodian_.forgot();
    long_results_.load(records);
    custodian_.load(records, now);
    copying_.load(records, setup.may_have_forgotten);
    participant_.load(records, now);
}

void Auctions::route(Moment now, Effects& out) {
    for (const Custody& custody : custodian_.take_adoptions()) announcer_.adopt(custody, now, out);
    for (const Record& record : announcer_.take_moved())
        custodian_.on_moved(record, now.boot_time, out);
    for (const auto& [call, task] : announcer_.take_handed_over()) {
        ledger_.keep_watching(call, task, now, out);
    }
    for (const TaskId& task : custodian_.take_resumed_ends())
        ledger_.look_again(task, now.boot_time);
    for (const auto& [asked, record] : ledger_.take_to_cancel()) {
        announcer_.adopt_to_cancel(record, asked, now, out);
    }
    const auto hand_on = [&](auto all) {
        for (auto& news : all) pickups_.add(std::move(news), now.boot_time, out);
    };
    hand_on(joined(announcer_.take_finished(), ledger_.take_finished()));
    hand_on(joined(announcer_.take_cancelled(), ledger_.take_cancelled()));
    hand_on(ledger_.take_shown());
}

// ------------------------------------------------------------------------------------------- reads

// What waited for a long result is handled as if it came just now.
void Auctions::use_collected(Moment now, Effects& out) {
    for (const LongResults::Collected& each : long_results_.take_collected()) {
        step(now, out, [&] { pickups_.on_collected(each.key, each.whole, out); });
        for (const Waiting& asked : each.waiting) {
            if (each.whole) {
                ask_again(each.key.task, asked, now, out);
            } else {
                step(now, out, [&] { custodian_.on_missing(asked, out); });
            }
        }
    }
}

void Auctions::use_log_reads(Moment now, Effects& out) {
    for (LogReads::Ended& read : log_reads_.take_ended()) {
        if (read.wish.reader == LogReader::program) {
            steps_read_[read.read] = entries_in(read.segments.value_or(std::vector<Bytes>()));
        } else if (read.wish.reader == LogReader::worker) {
            step(now, out, [&] { participant_.on_log_read(read, now, out); });
        } else {
            custodian_.on_log_read(std::move(read), now.boot_time, out);
        }
    }
    for (const auto& [task, waiting] : custodian_.take_ready()) ask_again(task, waiting, now, out);
}

bool Auctions::on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Moment now,
                          Effects& out) {
    if (archive_.on_fetched(tag, stored, out) || log_reads_.on_fetched(tag, stored, out))
        return true;
    if (custodian_.on_dormant_read(tag, stored, now.boot_time, out)) {
        use_log_reads(now, out);
        return true;
    }
    if (fetcher_of(tag) == Fetcher::long_results) {
        step(now, out, [&] { long_results_.on_fetched(tag, stored, out); });
        use_collected(now, out);
        return true;
    }
    if (fetcher_of(tag) == Fetcher::pickups) {
        pickups_.on_fetched(tag, stored, out);
        return true;
    }
    if (fetcher_of(tag) != Fetcher::late_answers) return false;
    const auto ready = custodian_.on_fetched(tag, stored, out);
    if (!ready) return true;
    for (const Waiting& each : ready->waiting) ask_again(ready->task, each, now, out);
    custodian_.on_answered(ready->task);
    return true;
}

// ------------------------------------------------------------------------------------------ facts

void Auctions::on_member_alive(const NodeId& node, Boot boot, Moment now, Effects& out) {
    if (node == members_.self() || members_.is_boot(node, boot)) return;
    step(now, out, [&] {
        const bool was_cut_off = !reaches_voters(members_);
        members_.alive(node, boot);
        if (was_cut_off && reaches_voters(members_))
            members_.silent(members_.self(), now.boot_time);
        custodian_.on_members_changed(now.boot_time);
        custodian_.on_back(node, out);
        announcer_.on_member_alive(node, boot, now, out);
    });
}

void Auctions::on_member_gone(const NodeId& node, Leaving leaving, Moment now, Effects& out) {
    if (node == members_.self()) return;
    step(now, out, [&] {
        AttemptEnd end = AttemptEnd::crashed;
        if (leaving == Leaving::left) {
            end = AttemptEnd::left;
            members_.left(node);
            digests_.forget(node);
        } else if (leaving == Leaving::silent) {
            end = AttemptEnd::lease_lost;
            members_.silent(node, now.boot_time);
        } else {
            members_.gone(node);
        }
        custodian_.on_members_changed(now.boot_time);
        participant_.on_member_gone(node);
        announcer_.on_member_gone(node, end, now, out);
    });
}

void Auctions::on_member_lag(const NodeId& node, bool behind, Moment now, Effects& out) {
    step(now, out, [&] {
        members_.lag(node, behind);
        if (!behind) announcer_.on_capacity();
    });
}

void Auctions::on_link_up(const NodeId& node, Moment now, Effects& out) {
    step(now, out, [&] { digests_.link_up(node, out); });
}

void Auctions::on_link_down(const NodeId& node) {
    digests_.link_down(node);
}

void Auctions::on_round_trip(Duration farthest) {
    if (std::exchange(farthest_, farthest) != farthest) timing_ = near_.stretched(farthest);
}

void Auctions::drain(Moment now, Effects& out) {
    step(now, out, [&] {
        custodian_.refuse_new(true);
        participant_.drain(now, out);
    });
}

void Auctions::on_seats(Seats seats, Moment now, Effects& out) {
    const bool is_other = seats.number != members_.seats().number;
    members_.set_seats(std::move(seats));
    step(now, out, [&] {
        copying_.on_seats(out);
        if (!is_other) return;
        custodian_.on_seats();
        announcer_.on_seats(now, out);
    });
}

void Auctions::set_acceptances(Acceptances acceptances, Moment now, Effects& out) {
    std::set<TaskId> tasks;
    for (const AcceptanceEntry& entry : acceptances.entries) {
        if (!entry.task.is_zero()) tasks.insert(entry.task);
    }
    step(now, out, [&] {
        const std::string skill = acceptances.skill;
        participant_.set_acceptances(std::move(acceptances), now.boot_time);
        announcer_.set_accepted(skill, std::move(tasks), now, out);
        announcer_.start_quote_rounds(now, out);
    });
}

void Auctions::set_gated(const std::string& skill, bool is_gated, Moment now, Effects& out) {
    step(now, out, [&] {
        announcer_.set_gated(skill, is_gated, now, out);
        announcer_.start_quote_rounds(now, out);
    });
}

void Auctions::set_permit(const TaskId& task, Permit permit, Moment now, Effects& out) {
    step(now, out, [&] {
        announcer_.set_permit(task, permit, now, out);
        announcer_.start_quote_rounds(now, out);
    });
}

// ------------------------------------------------------------------------------------------ time

void Auctions::on_tick(Moment now, Effects& out) {
    step(now, out, [&] {
        custodian_.on_tick(now, out);
        participant_.on_tick(now, out);
        ledger_.on_tick(now, out);
        route(now, out);
        announcer_.on_tick(now, out);
        digests_.on_tick(now.boot_time, out);
        long_results_.on_tick(now.boot_time, out);
        copying_.on_tick(now.boot_time, out);
        log_reads_.on_tick(now.boot_time, out);
    });
    use_collected(now, out);
    use_log_reads(now, out);
}

std::optional<BootTime> Auctions::next_deadline() const {
    auto next = earlier(custodian_.next_deadline(), announcer_.next_deadline());
    next = earlier(next, participant_.next_deadline());
    next = earlier(next, ledger_.next_deadline());
    next = earlier(next, copying_.next_deadline());
    next = earlier(next, long_results_.next_deadline());
    next = earlier(next, log_reads_.next_deadline());
    return earlier(next, digests_.next_deadline());
}

// ----------------------------------------------------------------------------------------- showing

OpenTasks::Counts Auctions::open_tasks() const {
    OpenTasks::Counts counts = announcer_.open_tasks().counts();
    for (const auto& [skill, count] : announcer_.stored().skills().counts()) counts[skill] += count;
    return counts;
}

bool Auctions::is_on_disk_with_key(const TaskId& task) const {
    const TaskRows::Row* row = custodian_.dormant().find(task);
    if (row == nullptr) row = announcer_.stored().find(task);
    return row != nullptr && row->has_key();
}

Gauges Auctions::gauges() const {
    const std::size_t suspended = custodian_.dormant().suspended_count();
    const std::size_t queued = custodian_.dormant().rows().size() - suspended;
    return {announcer_.open_count(),
            announcer_.waiting_count(),
            participant_.running_count(),
            participant_.reporting_count(),
            custodian_.unfinished_count() + queued,
            custodian_.finished_count(),
            suspended};
}

void Auctions::check(Invariants& invariants) const {
    announcer_.check(invariants);
    custodian_.check(invariants);
    participant_.check(invariants);
}

}  // namespace starling::auction
