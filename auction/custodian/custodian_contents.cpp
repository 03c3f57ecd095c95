// Custodian: long results of done tasks and long payloads of dead letters lie on the disk alone.
#include "auction/custodian/custodian.hpp"
#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {
namespace {

bool is_done(const Custody& entry) {
    return entry.held && entry.held->outcome.ending == Ending::done;
}

// A dead letter has no result, and the payload of a done task stays in its record.
Bytes& contents_of(Custody& entry) {
    return is_done(entry) ? entry.held->outcome.result : entry.record.spec.payload;
}

ContentsKey key_of(const Custody& entry) {
    return {entry.record.id, entry.contents->hash};
}

void let_go(Custody& entry) {
    if (is_done(entry)) {
        entry.held->outcome.result = Bytes();
    } else {
        drop_payload(entry.record.spec);
    }
}

}  // namespace

void Custodian::put_away(Custody& entry, Effects& out) {
    const Bytes& contents = contents_of(entry);
    const bool is_short = contents.size() <= limits::contents_in_memory &&
                          !is_piece_list(contents) &&
                          (contents.empty() || !STARLING_BUGGIFY(short_contents_on_disk));
    if (is_short && !entry.contents) return;
    const Contents news{ContentsKey::of(entry.record.id, contents).hash, whole_bytes(contents),
                        is_done(entry)};
    if (entry.contents != news) {
        forget_contents(entry, out);
        if (is_short) return;
        entry.contents = news;
        out.persist(Table::contents, key_of(entry).bytes(), ByteView(contents));
        late_.kept_anew(key_of(entry));
        index_contents(entry);
    }
    let_go(entry);
}

void Custodian::index_contents(const Custody& entry) {
    if (!entry.contents->is_result) return;
    results_.push_back(entry.record.id);
    results_bytes_ += entry.contents->bytes;
}

void Custodian::forget_contents(Custody& entry, Effects& out) {
    if (!entry.contents) return;
    out.erase(Table::contents, key_of(entry).bytes());
    if (entry.contents->is_result) results_bytes_ -= entry.contents->bytes;
    entry.contents.reset();
}

void Custodian::index_loaded_contents(const Custody& entry) {
    if (entry.contents) return index_contents(entry);
    const std::size_t long_part =
        (is_done(entry) ? entry.held->outcome.result : entry.record.spec.payload).size();
    if (long_part > limits::contents_in_memory) loaded_.push_back(entry.record.id);
}

// An earlier release kept all of an ended task in memory: a part of them each turn.
void Custodian::put_away_loaded(BootTime now, Effects& out) {
    for (std::size_t bytes = 0; !loaded_.empty() && bytes < limits::batch_bytes;) {
        const auto known = entries_.find(loaded_.front());
        loaded_.pop_front();
        if (known == entries_.end() || !known->second.accepted) continue;
        put_away(known->second, out);
        if (known->second.contents) bytes += known->second.contents->bytes;
        keep_record(known->second, out);
        keep_state(known->second, now, out);
    }
}

// How a task ended is remembered for longer than its result: a key must not be done twice.
void Custodian::prune_results(BootTime now, Effects& out) {
    for (; !results_.empty(); results_.pop_front()) {
        const TaskId task = results_.front();
        const auto known = entries_.find(task);
        TaskArchive::Row* row = known == entries_.end() ? archive_.find(task) : nullptr;
        const bool is_in_memory =
            known != entries_.end() && known->second.contents && known->second.contents->is_result;
        if (!is_in_memory && (row == nullptr || row->result_bytes == 0)) continue;
        if (results_bytes_ <= retention_.rules().result_bytes) return;
        if (row != nullptr && !may_read_archive()) return;
        const auto& ticket = row == nullptr ? known->second.retained : row->retained;
        if (!retention_.is_over(ticket, now)) ++evictions_.results;
        if (STARLING_MUTANT(124, false, true)) {
            erase(task, out);
        } else if (row != nullptr) {
            erase_archived_result(task, *row, out);
            dormant_.await(task, std::nullopt, out);
        } else {
            forget_contents(known->second, out);
            long_results_.release(task, Need::custody, out);
            keep_state(known->second, now, out);
        }
    }
}

bool Custodian::is_away(const Custody& entry) {
    if (!entry.contents) return false;
    const Bytes& part = is_done(entry) ? entry.held->outcome.result : entry.record.spec.payload;
    return STARLING_MUTANT(122, part.empty(), false);
}

bool Custodian::lacks_result(const Custody& entry) {
    return is_done(entry) && is_away(entry);
}

bool Custodian::holds(const Custody& entry, const Outcome& outcome) {
    const Outcome& held = entry.held->outcome;
    if (!is_done(entry) || !held.result.empty()) return held == outcome;
    const bool differs =
        entry.contents &&
        entry.contents->hash != ContentsKey::of(entry.record.id, outcome.result).hash;
    if (STARLING_MUTANT(123, differs, false)) return false;
    Outcome bare = outcome;
    bare.result = Bytes();
    return held == bare;
}

Verdict Custodian::await(const Custody& entry, const NodeId& from, LateQuestion question,
                         Effects& out) {
    const bool waits = late_.await(key_of(entry), {from, std::move(question)}, out);
    return waits ? Verdict::later : Verdict::crowded;
}

std::optional<Verdict> Custodian::await_contents(const NodeId& from, const Query& query,
                                                 Effects& out) {
    const Custody* entry = query.task ? find(*query.task) : nullptr;
    if (entry == nullptr) return std::nullopt;
    if (lacks_payload(*entry)) return await_payload(*query.task, {from, query}, out);
    if (!is_away(*entry)) return std::nullopt;
    return await(*entry, from, query, out);
}

std::optional<LateAnswers::Ready> Custodian::on_fetched(std::uint64_t tag,
                                                        std::span<const ByteView> stored,
                                                        Effects& out) {
    auto ready = late_.take(tag, stored, out);
    if (!ready) return std::nullopt;
    const auto known = entries_.find(ready->task);
    if (known == entries_.end() || !is_away(known->second)) {
        STARLING_PROBE(ended_otherwise_meanwhile);
        return ready;
    }
    Custody& entry = known->second;
    if (ready->contents) {
        contents_of(entry) = copy_of(*ready->contents);
        entry.record.spec.imprint = is_done(entry) ? entry.record.spec.imprint : 0;
    } else {
        forget_contents(entry, out);  // they are shown as not kept
        ++counters_.malformed;
    }
    return ready;
}

// ------------------------------------------------------------------------- payloads of done tasks

void Custodian::index_payload(const Custody& entry) {
    const std::size_t bytes = entry.record.spec.payload.size();
    if (!is_done(entry) || bytes <= short_payload_bytes) return;
    payloads_.add(entry.record.id, entry.finished_ms, bytes);
    while (const auto task = payloads_.take_surplus()) {
        const auto known = entries_.find(*task);
        if (known == entries_.end() || *task == entry.record.id) continue;
        drop_payload(known->second.record.spec);
    }
}

// An archived task loses its payload when it has been read back.
void Custodian::prune_payloads(Effects& out) {
    const std::uint64_t pool = retention_.rules().result_bytes;
    for (std::size_t pruned = 0; pruned < tasks_per_page; ++pruned) {
        if (payloads_.bytes() <= pool - std::min(pool, results_bytes_)) return;
        const TaskId task = payloads_.oldest();
        const auto known = entries_.find(task);
        if (known == entries_.end() && !may_read_archive()) return;
        payloads_.remove(task);
        if (known == entries_.end()) {
            dormant_.await(task, std::nullopt, out);
            continue;
        }
        drop_payload(known->second.record.spec);
        keep_record(known->second, out);
    }
}

bool Custodian::lacks_payload(const Custody& entry) const {
    return entry.record.spec.payload.empty() && payloads_.contains(entry.record.id);
}

Verdict Custodian::await_payload(const TaskId& task, Waiting asked, Effects& out) {
    return dormant_.await(task, std::move(asked), out) ? Verdict::later : Verdict::crowded;
}

void Custodian::on_payload_read(const TaskId& task, std::span<const ByteView> stored) {
    const auto known = entries_.find(task);
    if (known == entries_.end() || !lacks_payload(known->second)) return;
    Decoder decoder;
    auto record = stored.empty() ? std::nullopt : decoded<Record>(decoder, stored[0]);
    if (!record || record->spec.payload.empty()) return payloads_.remove(task);
    known->second.record.spec.payload = std::move(record->spec.payload);
    known->second.record.spec.imprint = 0;
    index_payload(known->second);
}

// ----------------------------------------------------------------------------- results in pieces

// Whoever made the result has it, then whoever stored it.
LongResults::Wish Custodian::wish_for(const Custody& entry, const NodeId& from,
                                      const Outcome& outcome) {
    LongResults::Wish wish{
        entry.record.id, outcome.result, Need::custody, {outcome.executor, from}};
    const auto& custodians = entry.record.custodians;
    wish.sources.insert(wish.sources.end(), custodians.begin(), custodians.end());
    return wish;
}

Verdict Custodian::collect(const LongResults::Wish& wish, std::optional<Waiting> asked,
                           BootTime now, Effects& out) {
    const bool waits = long_results_.collect(wish, std::move(asked), now, out);
    return waits ? Verdict::later : Verdict::crowded;
}

void Custodian::on_missing(const Waiting& asked, Effects& out) const {
    const auto* store = std::get_if<StoreResult>(&asked.question);
    const Custody* entry = store == nullptr ? nullptr : find(store->task);
    if (entry == nullptr) return;
    STARLING_PROBE(result_lost);
    out.send(asked.from, StoredResult{store->task,
                                      store->held.epoch,
                                      StoreVerdict::lacking,
                                      entry->highest,
                                      {},
                                      members_.vote_in()});
}

void Custodian::load_pieces(const RecordSource& records) {
    for (const auto& [task, entry] : entries_) {
        if (!entry.accepted) long_results_.need_all(task, Need::custody);
        if (entry.contents) long_results_.need(key_of(entry), Need::custody);
    }
    for (const auto& [task, row] : archive_.rows()) {
        if (row.result_bytes > 0) long_results_.need({task, row.result_hash}, Need::custody);
    }
    for (const ContentsKey& key : long_results_.partial()) {
        const Custody* entry = find(key.task);
        if (entry == nullptr || !entry->contents || entry->contents->hash != key.hash) continue;
        auto list = records.read(Table::contents, key.bytes());
        if (list) incomplete_.emplace_back(key.task, std::move(*list));
    }
}

void Custodian::collect_loaded(BootTime now, Effects& out) {
    for (const auto& [task, list] : std::exchange(incomplete_, {})) {
        const Custody* entry = find(task);
        if (entry == nullptr || !entry->held || !long_results_.lacks(task, list)) continue;
        Outcome outcome = entry->held->outcome;
        outcome.result = list;
        collect(wish_for(*entry, {}, outcome), std::nullopt, now, out);
    }
}

void Custodian::on_answered(const TaskId& task) {
    const auto known = entries_.find(task);
    if (known != entries_.end() && known->second.contents) let_go(known->second);
}

}  // namespace starling::auction
