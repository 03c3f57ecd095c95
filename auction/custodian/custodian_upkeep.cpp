#include "auction/custodian/custodian.hpp"
#include "auction/custodian/recovery.hpp"
#include "auction/messages/encoding.hpp"
#include "auction/retention/bid_archive.hpp"
#include "base/assert.hpp"
#include "base/blob_ref.hpp"
#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/stored.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr Duration suspended_in_memory_for = std::chrono::seconds{1};
constexpr Duration queued_in_memory_for = std::chrono::seconds{2};  // longer than an offer takes
constexpr Duration queued_step = std::chrono::milliseconds{100};

// A task has two records in the journal: what never changes under its id, and the rest beside it,
// so that an epoch granted does not write the payload again.
struct CustodyState {
    Epoch highest;
    std::optional<Held> held;
    bool accepted = false;
    Attempts attempts;
    std::uint64_t finished_ms = 0;
    Duration deadline_left{};
    std::optional<Contents> contents;
    HeadPtr head;

    void encode(Writer& out) const {
        const bool more = contents || head != nullptr;
        out.list(6U + (more ? 1U : 0U) + (head != nullptr ? 1U : 0U));
        highest.encode(out);
        put_optional(out, held);
        out.boolean(accepted);
        put_list(out, attempts);
        out.uint(finished_ms);
        out.duration(deadline_left);
        if (more) put_optional(out, contents);
        if (head != nullptr) head->encode(out);
    }

    static bool decode(Reader& in, CustodyState& state) {
        take(in, state.highest);
        take_optional(in, state.held);
        state.accepted = in.boolean();
        take_list(in, state.attempts, limits::attempts_kept);
        state.finished_ms = in.uint();
        state.deadline_left = in.duration();
        if (in.remaining() > 0) take_optional(in, state.contents);
        if (in.remaining() > 0) state.head = take_head(in);
        return in.ok();
    }
};

std::optional<BootTime> deadline_after(BootTime now, Duration left) {
    if (left <= Duration{0}) return std::nullopt;
    return now + left;
}

// A run cannot store its steps until a coordinator has given it the highest epoch.
bool needs_award(const Custody& entry, const Members& members) {
    const Attempt* run = entry.running_attempt();
    return run != nullptr && members.is_alive(run->node) &&
           (!run->executed || run->epoch < entry.highest);
}

void restore(Custody& custody, CustodyState state) {
    custody.highest = state.highest;
    custody.held = std::move(state.held);
    custody.accepted = state.accepted && custody.held;
    custody.attempts = std::move(state.attempts);
    custody.finished_ms = state.finished_ms;
    custody.contents = state.contents;
    custody.head = std::move(state.head);
}

}  // namespace

std::optional<Custody> custody_from(ByteView record, ByteView state) {
    Decoder decoder;
    auto task = decoded<Record>(decoder, record);
    auto rest = decoded<CustodyState>(decoder, state);
    if (!task || !rest) return std::nullopt;
    Custody custody;
    custody.record = std::move(*task);
    restore(custody, std::move(*rest));
    return custody;
}

std::optional<SalvagedTask> SalvagedTask::of(ByteView record, ByteView state) {
    Decoder decoder;
    auto task = decoded<Record>(decoder, record);
    if (!task || task->spec.key.empty()) return std::nullopt;
    auto rest = decoded<CustodyState>(decoder, state);
    if (!rest || (rest->accepted && !rest->held)) return std::nullopt;
    rest->head = head_to_copy(*rest);
    return SalvagedTask{
        {std::move(*task), rest->highest, std::move(rest->held), rest->accepted,
         std::move(rest->attempts), rest->finished_ms, rest->deadline_left, rest->head},
        rest->contents};
}

// ------------------------------------------------------------------------- finished tasks, journal

void Custodian::finish(Custody& entry, Moment now, Effects& out) {
    STARLING_ASSERT(entry.held.has_value());
    const Outcome& outcome = entry.held->outcome;
    const TaskId task = entry.record.id;
    if (outcome.ending == Ending::done) {
        note_run(entry.attempts, outcome.origin, outcome.executor);
        Attempt& attempt = attempt_of(entry.attempts, outcome.origin, outcome.executor);
        attempt.end = AttemptEnd::done;
        if (attempt.ended_ms == 0) attempt.ended_ms = wall_ms(now.wall);
    }
    // A dead letter keeps its payload, so that it can be tried again.
    const bool is_letter = outcome.ending == Ending::dead && !outcome.dropped;
    const Bytes& payload = entry.record.spec.payload;
    const bool is_shown = outcome.ending == Ending::done && payload.size() <= done_payload_bytes &&
                          !has_blob_marker(payload);
    if (!is_letter && !is_shown) drop_payload(entry.record.spec);
    if (outcome.ending != Ending::dead) entry.record.spec.sources = std::vector<OfferSource>();
    const bool is_news = !entry.accepted;
    if (is_news) {
        entry.accepted = true;
        if (entry.finished_ms == 0) entry.finished_ms = wall_ms(now.wall);  // a copy has it
        unfinished_.erase(task);
        orphans_.erase(task);
        timers_.clear(task);
    }
    retain_by_outcome(entry, is_news, now);
    finished_rows_.put(entry);
    if (!entry.record.before.empty()) {
        rehomed_.insert(task);
        for (const NodeId& node : entry.record.before) {
            if (members_.is_alive(node)) tell_moved(entry, node, out);
        }
    }
    std::optional<std::uint64_t> accepted;
    if (is_piece_list(outcome.result)) accepted = ContentsKey::of(task, outcome.result).hash;
    long_results_.release(task, Need::custody, out, accepted);  // what others made of it
    put_away(entry, out);
    index_payload(entry);
    BidArchive::put_away(task, entry.attempts, out);
    end_log(entry, out);
    keep_record(entry, out);
    keep_state(entry, now.boot_time, out);
    if (is_news) announce_end(entry, now.boot_time);
    prune(now.boot_time, out);
}

void Custodian::erase(const TaskId& task, Effects& out) {
    const auto known = entries_.find(task);
    if (known != entries_.end()) {
        forget_contents(known->second, out);
        BidArchive::erase(task, known->second.attempts, out);
        finished_rows_.remove(known->second);
        release(known->second);
        unindex(known->second);
        drop_log(known->second, out);
        entries_.erase(known);
    }
    payloads_.remove(task);
    subtasks_.forget(task);
    erase_dormant(task, out);
    erase_archived(task, out);
    unfinished_.erase(task);
    orphans_.erase(task);
    rehomed_.erase(task);
    timers_.clear(task);
    long_results_.release(task, Need::custody, out);
    out.erase(Table::tasks, task.view());
    out.erase(Table::tasks, state_key(task));
}

void Custodian::forget(Effects& out) {
    while (!entries_.empty()) erase(TaskId{entries_.begin()->first}, out);
    while (!dormant_.rows().empty()) erase(TaskId{dormant_.rows().begin()->first}, out);
    while (!archive_.rows().empty()) erase(TaskId{archive_.rows().begin()->first}, out);
    alarms_.clear();
    tombstones_.erase_all(out);
    outlasting_.clear();
    dead_ = {};
    results_.clear();
    questions_.clear();
    adoptions_.clear();
    forgot_ = true;
}

void Custodian::keep_record(const Custody& entry, Effects& out) const {
    // Only the stored record has the payload then, and only a move matters more than that.
    if (lacks_payload(entry) && entry.record.before.empty()) return;
    out.persist(Table::tasks, entry.record.id.view(), entry.record);
}

// Every change of a task passes here, so the indexes follow it.
void Custodian::keep_state(Custody& entry, BootTime now, Effects& out) {
    if (entry.head != nullptr && entry.head->epoch.life() < entry.record.first_life) {
        drop_log(entry, out);
        entry.head.reset();  // the cost of a new offer begins at zero
    }
    if (std::exchange(entry.is_vouched, false) && !entry.accepted)
        timers_.bring_forward(entry.record.id, now + timing_.duty / 2);  // I5
    reindex(entry, now);
    persist_state(entry, now, out);
}

void Custodian::persist_state(const Custody& entry, BootTime now, Effects& out) {
    const Duration left = left_until(entry.deadline, now);
    if (STARLING_MUTANT(49, false, entry.accepted)) return;
    out.persist(Table::tasks, state_key(entry.record.id),
                CustodyState{entry.highest, entry.held, entry.accepted, entry.attempts,
                             entry.finished_ms, left, entry.contents, entry.head});
}

void Custodian::load(const RecordSource& records, Moment now) {
    Decoder decoder;
    records.scan(Table::tasks, [&](ByteView key, ByteView value) {
        if (const auto task = TaskId::from_bytes(key)) {
            entries_[*task].record = loaded_record<Record>(decoder, Table::tasks, key, value);
            return;
        }
        const auto task = TaskId::from_bytes(key.first(std::min(key.size(), TaskId::size)));
        const auto entry = task ? entries_.find(*task) : entries_.end();
        auto state = loaded_record<CustodyState>(decoder, Table::tasks, key, value);
        if (entry == entries_.end()) return;
        entry->second.deadline = deadline_after(now.boot_time, state.deadline_left);
        restore(entry->second, std::move(state));
        load_state(entry->second, now);
    });
    // Both records of a task are written in one batch: one without the other is not ours.
    counters_.malformed += std::erase_if(
        entries_, [](const auto& entry) { return entry.second.highest.granter.is_zero(); });
    on_seats();
    tombstones_.load(records, now.boot_time);
    index_loaded(now.boot_time);
    load_pieces(records);
}

// It may remove entries. The deadline of a suspended task keeps running while the node is down, and
// so does that of a task which no other node stores.
void Custodian::load_state(Custody& entry, Moment now) {
    const Record& record = entry.record;
    const bool is_timed_here = entry.is_suspended() || record.spec.local_key;
    if (is_timed_here && entry.deadline && record.home.life == record.first_life) {
        const std::uint64_t time = wall_ms(now.wall);
        const std::uint64_t passed =
            std::min(time - std::min(time, record.offered_ms),
                     static_cast<std::uint64_t>(count_ms(record.spec.deadline)));
        entry.deadline = std::min(*entry.deadline, now.boot_time + record.spec.deadline -
                                                       std::chrono::milliseconds{passed});
    }
    if (entry.accepted) {
        subtasks_.set(record, false);
        if (!entry.held->outcome.is_dead_letter()) retain(entry, now, true);
        index_payload(entry);
        return archive_idle(now.boot_time);
    }
    reindex(entry, now.boot_time);
    unfinished_.insert(record.id);
    const bool is_surplus = unfinished_.size() > in_memory_max_ && is_only_queued(entry);
    if (!entry.is_suspended() && !is_surplus) return;
    members_.update_custodians(entry.record);
    make_dormant(TaskId{record.id}, now.boot_time);
}

void Custodian::index_loaded(BootTime now) {
    std::vector<std::pair<std::uint64_t, TaskId>> ended;
    for (const auto& [task, entry] : entries_) {
        if (entry.accepted) {
            ended.emplace_back(entry.finished_ms, task);
            if (!entry.record.before.empty()) rehomed_.insert(task);
            continue;
        }
        unfinished_.insert(task);
        if (STARLING_MUTANT(52, true, false))
            timers_.set(task, std::max(now, members_.settled()));  // I5
    }
    for (const auto& [task, row] : archive_.rows()) ended.emplace_back(row.finished_ms, task);
    std::sort(ended.begin(), ended.end());
    for (const auto& [when, task] : ended) {
        if (const TaskArchive::Row* row = archive_.find(task)) {
            if (row->result_bytes > 0) results_.push_back(task);
            if (row->log_bytes > 0) ended_logs_.push_back(task);
            results_bytes_ += row->result_bytes;
            ended_log_bytes_ += row->log_bytes;
            continue;
        }
        Custody& entry = entries_.at(task);
        index_loaded_contents(entry);
        count_log(entry);
        if (entry.held->outcome.is_dead_letter()) dead_.add(task, entry.record.spec.skill);
    }
}

// ------------------------------------------------------------------------- watching over runners

void Custodian::watch(const Custody& entry, BootTime now) {
    if (entry.accepted) return;
    const bool is_adopted = orphans_.erase(entry.record.id) > 0 && !timers_.has(entry.record.id);
    if (entry.is_suspended()) return timers_.set(entry.record.id, now + suspended_in_memory_for);
    // A coordinator's last frames can arrive after the news that it is gone.
    if (!is_adopted && members_.is_gone(entry.highest.granter, entry.highest.boot, now))
        return timers_.set(entry.record.id, now + timing_.adopt_step);
    if (unfinished_.size() > in_memory_max_ && is_only_queued(entry))
        return timers_.set(entry.record.id, rounded_down(now + queued_in_memory_for, queued_step));
    const Duration step = timing_.duty_step();
    const BootTime look = rounded_down(now + timing_.duty + step, step);
    const bool early = STARLING_BUGGIFY(duty_looked_at_early);
    timers_.set(entry.record.id, early ? now + timing_.duty / 8 : look);
    if (STARLING_MUTANT(51, false, true)) timers_.clear(entry.record.id);
}

// A runner that speaks for itself is at work; of one to whose record others gave in, who were
// offered the same key, that is not known: it may have given in to them.
void Custodian::look_later(const Custody& entry, bool heard_runner, BootTime now) {
    if (heard_runner && !entry.shared) {
        watch(entry, now);
    } else {
        ask_soon(entry, now);
    }
}

// Two nodes were offered one key, and each may have given in to the other: does anybody run it?
void Custodian::ask_soon(const Custody& entry, BootTime now) {
    if (entry.accepted || orphans_.contains(entry.record.id)) return;
    // The wait grows with the round trip, whose estimate can be seconds after a peer's pause.
    const Duration wait = std::min(2 * timing_.joint_within, timing_.duty);
    timers_.bring_forward(entry.record.id, now + wait);
}

void Custodian::adopt_soon(const Custody& entry, BootTime now) {
    if (entry.is_suspended() || orphans_.contains(entry.record.id)) return;
    if (entry.awaits_silent_node(members_, now) && !needs_award(entry, members_))
        return timers_.set(entry.record.id, now + timing_.adopt_step);
    orphans_.insert(entry.record.id);
    // The rank counts only custodians that can be reached, so that nobody waits for the dead.
    int rank = 0;
    for (const NodeId& node : entry.record.custodians) {
        if (node == members_.self()) break;
        if (members_.is_alive(node)) ++rank;
    }
    const Duration jitter = rng_.between(Duration{0}, timing_.adopt_jitter);
    timers_.set(entry.record.id, now + rank * timing_.adopt_step + jitter);
}

void Custodian::look_after(Custody& entry, Moment now) {
    const Epoch& highest = entry.highest;
    const TaskId task = entry.record.id;
    if (entry.is_suspended()) return make_dormant(task, now.boot_time);
    subtasks_.look_for_parent(entry, now.boot_time);
    if (orphans_.contains(task)) {
        watch(entry, now.boot_time);  // I5: should the adoption come to nothing
        STARLING_PROBE(orphan_adopted);
        adoptions_.push_back(entry);
        return;
    }
    if (members_.is_gone(highest.granter, highest.boot, now.boot_time)) {
        adopt_soon(entry, now.boot_time);
        return;
    }
    STARLING_PROBE(runner_asked);
    questions_[highest.granter].duties.push_back({task, highest, DutyNote::asked});
    const bool is_crowded =
        unfinished_.size() > in_memory_max_ || STARLING_BUGGIFY(queued_task_made_dormant);
    if (is_crowded && is_only_queued(entry)) return make_dormant(task, now.boot_time);
    watch(entry, now.boot_time);
}

void Custodian::on_members_changed(BootTime now) {
    comparison_.bring_forward(now + timing_.answer_within);
    queues_.on_members_changed();
    for (const TaskId& task : unfinished_) {
        const Custody& entry = entries_.at(task);
        const Epoch& highest = entry.highest;
        const bool gone = members_.is_gone(highest.granter, highest.boot, now);
        if (gone) adopt_soon(entry, now);
        if (!gone && orphans_.contains(task)) watch(entry, now);
    }
}

void Custodian::on_moved(const Record& record, BootTime now, Effects& out) {
    const auto known = entries_.find(record.id);
    if (known == entries_.end()) return;
    Custody& entry = known->second;
    if (entry.accepted || !record.home.replaces(entry.record.home)) return;
    if (record.spec.key.empty() && !record.rank_of(members_.self())) {
        erase(record.id, out);
        return;
    }
    if (record.home.revives(entry.record.home)) begin_life(entry, out);
    entry.record = record;
    members_.update_custodians(entry.record);
    keep_record(entry, out);
    keep_state(entry, now, out);
}

void Custodian::on_tick(Moment now, Effects& out) {
    while (const auto task = timers_.take_due(now.boot_time)) {
        look_after(entries_.at(*task), now);
        ask_runners_in_chunks(out);
    }
    for (const auto& [runner, question] : std::exchange(questions_, {})) out.send(runner, question);
    watch_queues(now.boot_time, out);
    prune_finished(now.boot_time, out);
    prune(now.boot_time, out);
    archive_idle(now.boot_time);
    tombstones_.on_tick(now.boot_time, out);
    comparison_.on_tick(now.boot_time, out);
    put_away_loaded(now.boot_time, out);
    collect_loaded(now.boot_time, out);
}

void Custodian::ask_runners_in_chunks(Effects& out) {
    for (auto& [runner, question] : questions_) {
        if (question.duties.size() < limits::list_entries) continue;
        out.send(runner, question);
        question.duties.clear();
    }
    std::erase_if(questions_, [](const auto& each) { return each.second.duties.empty(); });
}

std::optional<BootTime> Custodian::next_deadline() const {
    if (!loaded_.empty() || !incomplete_.empty()) return BootTime{};
    auto next = earlier(timers_.next(), tombstones_.next_deadline());
    next = earlier(next, queues_.next_deadline());
    next = earlier(next, comparison_.next_deadline());
    if (!outlasting_.empty()) next = earlier(next, outlasting_.front().at + timing_.finished_for);
    if (may_read_archive()) next = earlier(next, retention_.next_deadline());
    return earlier(next, archive_.next_deadline());
}

// --------------------------------------------------------------------------------------- showing

const Custody* Custodian::find(const TaskId& task) const {
    const auto known = entries_.find(task);
    return known == entries_.end() ? nullptr : &known->second;
}

std::optional<TaskView> Custodian::view(const TaskId& task, BootTime now) const {
    TaskView view;
    if (dormant_.contains(task)) {
        view = dormant_.view(task, now);
        if (!view.key.empty()) view.custodians = members_.custodians_of_key(task);
    } else {
        const Custody* entry = find(task);
        if (entry == nullptr) return std::nullopt;
        view = view_of(entry->record, entry->highest, entry->attempts);
        view.deadline_left = left_until(entry->deadline, now);
        if (entry->head != nullptr) view.log = entry->head->tip();
        if (entry->is_suspended()) show_suspended(view, *entry->head);
        if (entry->accepted) show_outcome(view, entry->held->outcome);
        view.finished_ms = entry->finished_ms;
    }
    if (view.blocked_ms > 0 && stuck_) view.is_stuck = stuck_(view.skill, view.blocked_ms, now);
    return view;
}

bool Custodian::may_be_over(const Custody& entry, BootTime now) const {
    const bool fresh = entry.taken && now - *entry.taken < timing_.widen_after;
    return fresh && !entry.accepted && !entry.is_suspended() &&
           members_.is_alive(entry.highest.granter);
}

std::vector<TaskView> Custodian::views_after(const TaskId& after, ListFilter filter,
                                             std::size_t limit, BootTime now) const {
    std::vector<TaskView> views;
    auto each = STARLING_MUTANT(79, entries_.upper_bound(after), entries_.lower_bound(after));
    for (; each != entries_.end(); ++each) {
        if (views.size() >= limit) break;
        const Custody& entry = each->second;
        const bool dead = entry.accepted && state_of(entry.held->outcome) == TaskState::dead;
        if (filter == ListFilter::unfinished && entry.accepted) continue;
        // Others may still take a task that was retried for the dead letter that it was.
        const bool was_dead = entry.record.home.life > 0;
        if (filter == ListFilter::dead && !dead && !was_dead) continue;
        // Such a view only displaces the dead letter that the last runner remembers.
        if (filter != ListFilter::dead && may_be_over(entry, now)) continue;
        views.push_back(*view(each->first, now));
    }
    const std::size_t most = views.size() + limit;
    auto row = dormant_.rows().upper_bound(after);
    for (; row != dormant_.rows().end() && views.size() < most; ++row) {
        const bool was_dead = row->second.round >= Epoch::rounds_of_life;
        if (filter != ListFilter::dead || was_dead) views.push_back(*view(row->first, now));
    }
    return views;
}

}  // namespace starling::auction
