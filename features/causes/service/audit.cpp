#include "features/causes/service/audit.hpp"

#include "base/mutant.hpp"
#include "features/causes/service/gathered_steps.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t audit_problems_max = 100;
constexpr std::size_t audit_chains_max = 300;

const crdt::Head* audited_head(const crdt::HeadMap& heads, const crdt::Origin& origin) {
    const auto found = heads.find(origin);
    return found == heads.end() ? nullptr : &found->second;
}

}  // namespace

Audit::Audit(const Sources& sources, std::uint64_t tag, Effects& out)
    : sources_(sources),
      tag_(tag),
      heads_(sources.store.heads()),
      last_segment_(sources.steps.open()) {
    report_.node = sources.members.id().hex();
    fetch_batches(Bytes{0}, out);
}

void Audit::add_problem(std::string text) {
    if (report_.problems.size() < audit_problems_max) report_.problems.push_back(std::move(text));
}

void Audit::fetch_batches(ByteView first, Effects& out) const {
    out.fetch(tag_, Table::batches, first, Bytes(crdt::key_of(crdt::Dot{}).size() + 1, 0xff));
}

bool Audit::advance(std::span<const FetchedRecord> records, Effects& out) {
    if (phase_ == Phase::batches && !records.empty()) {
        records = records.first(std::min(records.size(), batches_per_turn));
        for (const FetchedRecord& record : records) check_batch(record);
        // The batches that came after the pass began are skipped, or it might never end.
        const auto dot = crdt::dot_of(records.back().key);
        const crdt::Head* head = dot ? audited_head(heads_, dot->origin) : nullptr;
        const bool is_new = dot && head == nullptr && sources_.store.heads().contains(dot->origin);
        Bytes next = records.back().key;
        if (dot && (is_new || (head != nullptr && dot->counter > head->counter))) {
            next = crdt::key_of(crdt::Dot{dot->origin, crdt::counter_max});
        }
        next.push_back(0);
        fetch_batches(next, out);
        return false;
    }
    const StepSegment* segment = sources_.steps.segment(segment_);
    if (phase_ == Phase::batches) {
        check_heads();
        phase_ = Phase::chunks;
    } else if (phase_ == Phase::chunks) {
        if (segment != nullptr) check_chunks(records);
    } else {
        const bool is_intact =
            segment == nullptr || (!records.empty() && checksum_of_filter(records.front().value) ==
                                                           segment->filter_checksum);
        if (!is_intact)
            add_problem("the filter of segment " + std::to_string(segment_) +
                        " of the steps is damaged");
        phase_ = Phase::chunks;
        ++segment_;
        chunk_ = 0;
    }
    return !fetch_steps(out);
}

void Audit::check_batch(const FetchedRecord& record) {
    const auto place = crdt::dot_of(record.key);
    const std::string name = place ? version_text(*place) : to_hex(record.key);
    const auto sealed = decoded<crdt::SealedBatch>(outer_, record.value);
    const auto batch = sealed ? decoded<crdt::Batch>(inner_, sealed->body) : std::nullopt;
    if (!sealed || !batch || place != batch->dot_of(0)) {
        return add_problem("batch " + name + " is unreadable");
    }
    const crdt::Head* head = audited_head(heads_, batch->origin);
    const bool is_new = head == nullptr ? sources_.store.heads().contains(batch->origin)
                                        : batch->first > head->counter;
    if (is_new) return;
    ++report_.batches;
    const Hash256 chain = crdt::chain_of(sealed->body);
    const bool is_signed = sources_.verifier.verify(batch->origin.node, crdt::batch_domain,
                                                    chain.view(), sealed->signature);
    if (STARLING_MUTANT(386, !is_signed, false)) {
        add_problem("batch " + name + " does not match its signature");
    }
    check_link(*batch, chain);
}

void Audit::check_link(const crdt::Batch& batch, const Hash256& chain) {
    Run& run = runs_[batch.origin];
    const crdt::Head* head = audited_head(sources_.store.heads(), batch.origin);
    const bool follows = batch.first == run.last + 1;
    if (!follows && head != nullptr && run.last + 1 >= head->from) {
        add_problem("batch " + version_text(crdt::Dot{batch.origin, run.last + 1}) + " is missing");
    }
    if (follows && run.batches > 0 && batch.previous != run.chain) {
        add_problem("batch " + version_text(batch.dot_of(0)) +
                    " does not have the hash of the batch before it");
    }
    if (!follows || run.batches == 0)
        run = {.oldest = batch.dot_of(0), .since_ms = batch.time.ms()};
    run.last = batch.last();
    run.chain = chain;
    ++run.batches;
}

void Audit::check_heads() {
    for (const auto& [origin, head] : heads_) {
        const crdt::Head* now = audited_head(sources_.store.heads(), origin);
        if (now == nullptr || now->from > head.counter) continue;
        const auto found = runs_.find(origin);
        const Run run = found == runs_.end() ? Run{} : found->second;
        // Retention may have cut into the last batch, and then it has removed all of that batch.
        const bool may_be_cut =
            run.last + 1 < now->from && head.counter - now->from < limits::operations_per_batch;
        if (may_be_cut || (run.last == head.counter && run.chain == head.chain)) continue;
        add_problem("the stored batches do not end at the head " +
                    version_text(crdt::Dot{origin, head.counter}));
    }
    for (const auto& [origin, run] : runs_) {
        report_.chains.push_back({origin.node.hex(), member_name_of(sources_.members, origin.node),
                                  version_text(run.oldest),
                                  version_text(crdt::Dot{origin, run.last}), run.batches,
                                  run.since_ms});
    }
    std::ranges::stable_sort(report_.chains, {}, &AuditedChain::since_ms);
    report_.chains.resize(std::min(report_.chains.size(), audit_chains_max));
}

void Audit::check_chunks(std::span<const FetchedRecord> records) {
    const auto report = [&](std::string_view fault) {
        add_problem("chunk " + std::to_string(chunk_) + " of segment " + std::to_string(segment_) +
                    " of the steps is " + std::string(fault));
    };
    StepHead head;
    for (const FetchedRecord& record : records) {
        if (number_in_chunk_key(record.key) != chunk_) report("missing");
        chunk_ = number_in_chunk_key(record.key);
        const auto chunk = step_chunk_in(record.key, record.value);
        if (!chunk) report("damaged");
        for (ByteView rest = chunk ? chunk->steps : ByteView(); take_step(rest, head);) {
            ++report_.steps;
        }
        ++chunk_;
    }
    if (records.empty() && chunk_ < chunks_stored_) report("missing");
    if (!records.empty() && chunk_ < chunks_stored_) return;
    phase_ = Phase::filter;
}

bool Audit::fetch_steps(Effects& out) {
    const StepStore& steps = sources_.steps;
    if (segment_ < steps.oldest()) {
        segment_ = steps.oldest();
        chunk_ = 0;
        phase_ = Phase::chunks;
    }
    const bool lacks_filter = phase_ == Phase::filter && segment_ == steps.open();
    if (segment_ > last_segment_ || lacks_filter) {
        report_.steps_since_ms = steps.since_ms();
        report_.steps_bytes = steps.bytes();
        return false;
    }
    if (phase_ == Phase::filter) {
        out.fetch(tag_, Table::cause_filters, crdt::key_of(segment_), crdt::key_of(segment_));
        return true;
    }
    chunks_stored_ = steps.segment(segment_)->chunks;
    out.fetch(tag_, Table::cause_chunks, step_chunk_key(segment_, chunk_),
              step_chunk_key(segment_, UINT64_MAX));
    return true;
}

}  // namespace starling::node
