#include "auction/custodian/copying.hpp"

#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/rng.hpp"
#include "base/stored.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

// The runners of further records repeat them.
constexpr std::size_t records_waiting = 128;
constexpr std::size_t copy_doublings_max = 3;

}  // namespace

Copying::Copying(Members& members, const Timing& timing, Custodian& custodian,
                 const LongResults& long_results, std::uint64_t seed)
    : members_(members),
      timing_(timing),
      custodian_(custodian),
      long_results_(long_results),
      last_request_(draw(seed, 6, 0) >> 1U) {}

void Copying::load(const RecordSource& records, bool may_have_forgotten) {
    const JournalId& id = members_.seats().memory;
    memory_ = {id, !id.is_zero() && !may_have_forgotten};
    if (const auto stored = records.read(Table::meta, starling::view_of(task_memory_key))) {
        Decoder decoder;
        const auto memory = loaded_record<Memory>(decoder, Table::meta,
                                                  starling::view_of(task_memory_key), *stored);
        memory_ = memory.id == id ? memory : Memory{id};
    }
    update_vote();
}

void Copying::on_seats(Effects& out) {
    const Seats& seats = members_.seats();
    if (seats.memory != memory_.id) {
        out.trace(Event::keys_dropped, seats.number, custodian_.erase_keyed(out));
        memory_ = {seats.memory, STARLING_MUTANT(346, false, !seats.memory.is_zero())};
        out.persist(Table::meta, starling::view_of(task_memory_key), memory_);  // I4
    }
    if (begun_in_ != seats.number || !is_wanted()) {  // I1
        begun_in_.reset();
        sources_.clear();
    }
    update_vote();
}

// Where all voters must agree, one that lost its disk cannot outvote one that remembers.
void Copying::update_vote() {
    const Seats& seats = members_.seats();
    const bool needs_all = seats.majority() == seats.size;
    members_.set_votes(members_.is_seated(members_.self()) && (memory_.is_complete || needs_all));
    custodian_.keep_all_finished(is_wanted());
}

bool Copying::is_wanted() const {
    if (memory_.id.is_zero() || members_.seats().size == 1) return false;
    return !memory_.is_complete || memory_.copied_in < members_.seats().copy_in;
}

void Copying::begin() {
    const Seats& seats = members_.seats();
    begun_in_ = seats.number;
    // A voter that copies again is one of the quorum itself.
    sources_left_ = memory_.is_complete ? seats.majority() - 1 : seats.sources;
    sources_left_ = STARLING_MUTANT(347, sources_left_, 1U);
    for (const NodeId& node : seats.seated) {
        if (node != members_.self()) sources_[node] = {{++last_request_, seats.number, {}, true}};
    }
}

void Copying::on_tick(BootTime now, Effects& out) {
    while (const auto task = request_timers_.take_due(now)) {
        requests_.erase(*task);
        waiting_.erase(*task);
    }
    if (pauses_ || !is_wanted()) return;
    if (!begun_in_) begin();
    const auto is_collecting = [&](const ContentsKey& key) { return long_results_.awaits(key); };
    for (auto each = sources_.begin(); each != sources_.end();) {
        Source& source = each->second;
        const bool is_complete = source.has_page && source.large.empty() &&
                                 std::ranges::none_of(source.pieces, is_collecting);  // I2
        if (is_complete && !source.through) {
            each = sources_.erase(each);
            if (--sources_left_ == 0) return finish(out);
            continue;
        }
        if (is_complete) source = {{++last_request_, *begun_in_, *source.through, true}};
        go_on(each->first, source, now, out);
        ++each;
    }
}

void Copying::go_on(const NodeId& node, Source& source, BootTime now, Effects& out) {
    if (now < source.ask_at) return;
    source.ask_at = now + doubled(timing_.answer_within, source.repetitions);
    source.repetitions = std::min(source.repetitions + 1, copy_doublings_max);
    if (!source.has_page) out.send(node, source.page);
    for (const TaskId& task : source.large) {
        out.send(node, TasksWanted{source.page.request, source.page.electorate, task, false});
    }
}

void Copying::finish(Effects& out) {
    memory_.is_complete = true;
    memory_.copied_in = members_.seats().number;
    out.persist(Table::meta, starling::view_of(task_memory_key), memory_);  // I4
    out.trace(Event::keys_copied, memory_.copied_in,
              custodian_.unfinished_count() + custodian_.finished_count() +
                  custodian_.dormant().rows().size());
    begun_in_.reset();
    sources_.clear();
    custodian_.sort_finished();
    update_vote();
}

std::optional<BootTime> Copying::next_deadline() const {
    std::optional<BootTime> next = request_timers_.next();
    if (pauses_ || !is_wanted()) return next;
    if (!begun_in_) return BootTime{};
    for (const auto& [node, source] : sources_) next = earlier(next, source.ask_at);
    return next;
}

Verdict Copying::request(const TaskId& task, std::optional<Waiting> asked, BootTime now,
                         Effects& out) {
    if (!requests_.contains(task)) {
        if (requests_.size() >= limits::tasks_in_custody) return Verdict::crowded;
        const Seats& seats = members_.seats();
        requests_[task] = ++last_request_;
        request_timers_.set(task, now + 2 * timing_.answer_within);
        for (const NodeId& node : seats.seated) {
            if (node == members_.self() || members_.is_away(node, now)) continue;
            out.send(node, TasksWanted{last_request_, seats.number, task, false});
        }
    }
    if (asked && waiting_.size() < records_waiting)
        waiting_.insert_or_assign(task, std::move(*asked));
    return Verdict::later;
}

Verdict Copying::on_given(const NodeId& from, const TasksGiven& message, Moment now, Effects& out) {
    const TasksWanted& wanted = message.wanted;
    if (!members_.counts(from, wanted.electorate) || pauses_) return Verdict::too_late;
    const auto source = sources_.find(from);
    const bool is_of_page =
        source != sources_.end() && source->second.page.request == wanted.request;
    const auto request = requests_.find(wanted.task);
    const bool is_requested = request != requests_.end() && request->second == wanted.request;
    if (!is_of_page && !is_requested) return Verdict::too_late;
    if (!merge_all(from, message, now, out)) return Verdict::later;
    if (is_requested) {
        on_requested(wanted.task);
    } else if (wanted.is_page) {
        on_page(source->second, message);
    } else {
        on_large(source->second, message);
    }
    return Verdict::done;
}

// Returns false if a task has to wait for the pieces of its result, or for a read. After a read
// the message comes again.
bool Copying::merge_all(const NodeId& from, const TasksGiven& message, Moment now, Effects& out) {
    for (const Tombstone& each : message.ended) custodian_.take_tombstone(each, now.boot_time, out);
    bool has_all = true;
    for (const TaskCopy& each : message.tasks) {
        if (custodian_.take_copy(from, each, now, out)) continue;
        if (std::exchange(has_all, false))
            custodian_.retry_later(each.record.id, {from, message}, out);
    }
    return has_all;
}

void Copying::on_page(Source& source, const TasksGiven& message) const {
    if (std::exchange(source.has_page, true)) return;
    source.through = message.through;
    source.repetitions = 0;
    source.ask_at = {};
    for (const auto& [task, life] : message.large) {
        if (custodian_.archive().has_life(task, life)) continue;
        const Custody* known = custodian_.find(task);
        const bool has_result =
            known != nullptr && known->accepted && known->contents && known->contents->is_result;
        // Another voter may have a later part of the output.
        if (!has_result || known->record.home.life < life || head_to_copy(*known) != nullptr)
            source.large.insert(task);
    }
}

void Copying::on_large(Source& source, const TasksGiven& message) const {
    if (source.large.erase(message.wanted.task) == 0) return;
    const Custody* known = custodian_.find(message.wanted.task);
    if (known != nullptr && known->contents) {
        source.pieces.push_back({message.wanted.task, known->contents->hash});
    }
}

// The request stays open, because another voter may still reply with a tombstone.
void Copying::on_requested(const TaskId& task) {
    const bool is_kept = custodian_.find(task) != nullptr || custodian_.archive().contains(task);
    if (!is_kept && !custodian_.tombstones().last_life_of(task)) return;
    if (auto waiting = waiting_.extract(task)) {
        ready_.emplace_back(task, std::move(waiting.mapped()));
    }
}

}  // namespace starling::auction
