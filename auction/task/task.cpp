#include "auction/task/task.hpp"

#include "auction/messages/encoding.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {
namespace {

bool is_sane(Duration duration) {
    return duration >= Duration{0} && duration <= limits::task_duration_max;
}

TaskId id_from(Hash256 hash) {
    TaskId id;
    std::copy_n(hash.bytes.begin(), TaskId::size, id.bytes.begin());
    return id;
}

}  // namespace

void Epoch::encode(Writer& out) const {
    out.list(4);
    out.uint(round);
    out.id(granter);
    out.ordinal(boot);
    out.uint(term);
}

bool Epoch::decode(Reader& in, Epoch& epoch) {
    // One below the top, so that a next round always exists.
    epoch.round = static_cast<std::uint32_t>(in.uint(limits::task_rounds));
    epoch.granter = in.id<NodeId>();
    epoch.boot = in.ordinal<Boot>();
    epoch.term = in.uint();
    return in.ok();
}

void TaskSpec::encode(Writer& out) const {
    const bool keeps_worker = keep_worker != Duration{0};
    const bool is_of_16 = key_scope || keeps_worker;
    const bool is_of_15 =
        retry_for != Duration{0} || has_attempts || !order_key.empty() || is_of_16;
    const bool has_links = is_of_15 || !sources.empty() || !ancestors.empty() || parent_life != 0 ||
                           is_requeued_alone || local_key;
    const bool has_start = has_waits() || has_links;
    const bool has_kind = transient || has_start;
    const bool has_bids = has_terms() || bid_within != Duration{0} || has_kind;
    const bool more = has_bids || !agent.empty() || !trace.empty() || backoff_min != Duration{0} ||
                      backoff_max != Duration{0} || imprint != 0 || !within.empty() ||
                      !position.empty();
    out.list((more ? 15U : 8U) + (has_bids ? 3U : 0U) + (has_kind ? 1U : 0U) +
             (has_start ? 1U : 0U) + (has_links ? 1U : 0U) + (local_key ? 1U : 0U));
    out.text(skill);
    out.bytes(payload);
    out.duration(estimate);
    out.duration(deadline);
    out.duration(run_limit);
    out.uint(priority);
    out.uint(attempts_max);
    out.text(key);
    if (!more) return;
    out.text(agent);
    out.text(trace);
    out.duration(backoff_min);
    out.duration(backoff_max);
    out.uint(imprint);
    out.text(within);
    out.bytes(position);
    if (!has_bids) return;
    out.text(require);
    put_optional(out, prefer);
    out.duration(bid_within);
    if (has_kind) out.boolean(transient);
    if (has_start) write_fields(out, at_ms, after, when, check);
    if (has_links) {
        const unsigned omitted =
            (is_of_15 ? 0U : 3U) + (is_of_16 ? 0U : 1U) + (keeps_worker ? 0U : 1U);
        write_all_but(omitted, out, sources, ancestors, parent_life, is_requeued_alone, retry_for,
                      has_attempts, order_key, key_scope, keep_worker);
    }
    if (local_key) out.text(*local_key);
}

bool TaskSpec::decode(Reader& in, TaskSpec& spec) {
    spec.skill = take_text(in, limits::name_bytes);
    spec.payload = take_bytes(in, limits::encoded_value_bytes);
    spec.estimate = in.duration();
    spec.deadline = in.duration();
    spec.run_limit = in.duration();
    spec.priority = static_cast<std::uint8_t>(in.uint(9));
    spec.attempts_max = static_cast<std::uint8_t>(in.uint(limits::task_failures));
    spec.key = take_text(in, limits::name_bytes);
    if (in.remaining() > 0) {
        spec.agent = take_text(in, limits::name_bytes);
        spec.trace = take_text(in, limits::name_bytes);
        spec.backoff_min = in.duration();
        spec.backoff_max = in.duration();
        spec.imprint = in.uint();
        spec.within = take_text(in, limits::name_bytes);
    }
    if (in.remaining() > 0) spec.position = take_bytes(in, limits::position_bytes);
    if (in.remaining() > 0) {
        spec.require = take_text(in, limits::require_bytes);
        take_optional(in, spec.prefer);
        spec.bid_within = in.duration();
    }
    if (in.remaining() > 0) spec.transient = in.boolean();
    if (in.remaining() > 0) {
        Reader waits = in.list();
        spec.at_ms = waits.uint();
        take_list(waits, spec.after, limits::task_predecessors);
        read_field(waits, spec.when);
        spec.check = take_text(waits, limits::name_bytes);
    }
    if (in.remaining() > 0) {
        Reader links = in.list();
        take_list(links, spec.sources, offer_sources_max);
        read_field(links, spec.ancestors);
        if (spec.ancestors.size() > ancestors_max) in.fail();
        spec.parent_life = static_cast<std::uint32_t>(links.uint(Epoch::last_life));
        spec.is_requeued_alone = links.boolean();
        if (links.remaining() > 0)
            read_fields(links, spec.retry_for, spec.has_attempts, spec.order_key);
        if (links.remaining() > 0) read_field(links, spec.key_scope);
        if (links.remaining() > 0) read_field(links, spec.keep_worker);
    }
    if (in.remaining() > 0) spec.local_key = take_text(in, limits::name_bytes);
    if (fault_of(spec) != SpecFault::none) in.fail();
    return in.ok();
}

namespace {

// Zero: nothing is known of the payload.
std::uint64_t imprint_of(const TaskSpec& spec) {
    if (spec.imprint != 0 || spec.payload.empty()) return spec.imprint;
    return Hasher("starling/v1/task-payload").add(spec.payload).finish64();
}

}  // namespace

bool is_other_work(const TaskSpec& a, const TaskSpec& b) {
    const std::uint64_t first = imprint_of(a);
    const std::uint64_t second = imprint_of(b);
    // Other predecessors could close a cycle when a dead letter is offered again.
    return a.skill != b.skill || a.when != b.when || a.check != b.check ||
           a.order_key != b.order_key ||
           !std::ranges::equal(a.after, b.after, {}, &Predecessor::task, &Predecessor::task) ||
           (first != second && first != 0 && second != 0);
}

bool add_sources(TaskSpec& spec, const std::vector<OfferSource>& sources) {
    bool has_added = false;
    for (const OfferSource& source : sources) {
        const auto known = std::ranges::find(spec.sources, source.hash, &OfferSource::hash);
        if (known != spec.sources.end()) {
            known->offered_ms = std::min(known->offered_ms, source.offered_ms);
            continue;
        }
        if (spec.sources.size() == offer_sources_max) spec.sources.erase(spec.sources.begin() + 1);
        spec.sources.push_back(source);
        has_added = true;
    }
    return has_added;
}

void drop_payload(TaskSpec& spec) {
    spec.imprint = imprint_of(spec);
    spec.payload = Bytes();  // frees it, as = {} does not
}

SpecFault fault_of(const TaskSpec& spec) {
    if (spec.skill.empty()) return SpecFault::skill_empty;
    if (spec.skill.size() > limits::name_bytes) return SpecFault::skill_too_long;
    if (spec.payload.size() > limits::encoded_value_bytes) return SpecFault::payload_too_large;
    if (spec.key.size() > limits::name_bytes) return SpecFault::key_too_long;
    if (spec.local_key.value_or("").size() > limits::name_bytes) return SpecFault::key_too_long;
    if (spec.order_key.size() > limits::name_bytes) return SpecFault::key_too_long;
    if (spec.priority > 9) return SpecFault::priority_too_high;
    if (spec.attempts_max == 0 || spec.attempts_max > limits::task_failures) {
        return SpecFault::attempts_out_of_range;
    }
    if (!is_sane(spec.estimate) || !is_sane(spec.deadline) || !is_sane(spec.run_limit) ||
        spec.run_limit == Duration{0} || !is_sane(spec.bid_within) || !is_sane(spec.retry_for) ||
        !is_sane(spec.keep_worker) || spec.bid_within > limits::bid_within_max) {
        return SpecFault::duration_out_of_range;
    }
    const bool turned = spec.backoff_max > Duration{0} && spec.backoff_max < spec.backoff_min;
    if (!is_sane(spec.backoff_min) || !is_sane(spec.backoff_max) || turned) {
        return SpecFault::backoff_out_of_range;
    }
    if (spec.check.size() > limits::name_bytes) return SpecFault::skill_too_long;
    if (spec.has_waits() && spec.key.empty()) return SpecFault::needs_key;
    return SpecFault::none;
}

std::string_view name_of(SpecFault fault) {
    switch (fault) {
        case SpecFault::none:
            return "none";
        case SpecFault::skill_empty:
            return "skill_empty";
        case SpecFault::skill_too_long:
            return "skill_too_long";
        case SpecFault::payload_too_large:
            return "payload_too_large";
        case SpecFault::key_too_long:
            return "key_too_long";
        case SpecFault::priority_too_high:
            return "priority_too_high";
        case SpecFault::attempts_out_of_range:
            return "attempts_out_of_range";
        case SpecFault::duration_out_of_range:
            return "duration_out_of_range";
        case SpecFault::backoff_out_of_range:
            return "backoff_out_of_range";
        case SpecFault::needs_key:
            return "needs_key";
    }
    return "unknown";
}

void HomeTag::encode(Writer& out) const {
    out.list(life > 0 ? 5 : 4);
    out.uint(generation);
    out.id(founder);
    out.ordinal(boot);
    out.uint(term);
    if (life > 0) out.uint(life);
}

bool HomeTag::decode(Reader& in, HomeTag& tag) {
    tag.generation = static_cast<std::uint32_t>(in.uint(limits::task_rounds));
    tag.founder = in.id<NodeId>();
    tag.boot = in.ordinal<Boot>();
    tag.term = in.uint();
    if (in.remaining() > 0) {
        tag.life = static_cast<std::uint32_t>(in.uint(limits::task_rounds / Epoch::rounds_of_life));
    }
    return in.ok();
}

void Record::encode(Writer& out) const {
    const bool restarts = restart.life > 0;
    const bool has_first_life = first_life > 0 || restarts;
    out.list(7U + (has_first_life ? 1U : 0U) + (restarts ? 1U : 0U));
    out.id(id);
    spec.encode(out);
    out.id(announcer);
    out.uint(offered_ms);
    home.encode(out);
    put_nodes(out, custodians);
    put_nodes(out, before);
    if (has_first_life) out.uint(first_life);
    if (restarts) restart.encode(out);
}

bool Record::decode(Reader& in, Record& record) {
    record.id = in.id<TaskId>();
    take(in, record.spec);
    record.announcer = in.id<NodeId>();
    record.offered_ms = in.uint();
    take(in, record.home);
    take_nodes(in, record.custodians, limits::voters);
    take_nodes(in, record.before, limits::voters);
    if (in.remaining() > 0) read_field(in, record.first_life);
    if (in.remaining() > 0) read_field(in, record.restart);
    if (record.restart.step.size() > limits::name_bytes) in.fail();
    auto sorted = record.custodians;
    std::sort(sorted.begin(), sorted.end());
    const bool twice = std::adjacent_find(sorted.begin(), sorted.end()) != sorted.end();
    if (sorted.empty() || twice) in.fail();
    return in.ok();
}

std::optional<std::size_t> Record::rank_of(const NodeId& node) const {
    const auto found = std::find(custodians.begin(), custodians.end(), node);
    if (found == custodians.end()) return std::nullopt;
    return static_cast<std::size_t>(found - custodians.begin());
}

TaskId keyed_id(std::string_view key) {
    return id_from(Hasher("starling/v1/task-key").add(key).finish());
}

TaskId local_id(const NodeId& announcer, std::string_view key) {
    return id_from(Hasher("starling/v1/task-local-key").add(announcer.view()).add(key).finish());
}

TaskId numbered_id(const NodeId& announcer, Boot boot, std::uint64_t sequence) {
    return id_from(Hasher("starling/v1/task-number")
                       .add(announcer.view())
                       .add(boot.value)
                       .add(sequence)
                       .finish());
}

void Outcome::encode(Writer& out) const {
    const bool has_worker = !worker.empty() || is_shelved;
    const bool more = dropped || has_worker;
    out.list((more ? 6U : 5U) + (has_worker ? 1U : 0U) + (is_shelved ? 1U : 0U));
    put_enum(out, ending);
    out.bytes(result);
    out.text(reason);
    out.id(executor);
    origin.encode(out);
    if (more) out.boolean(dropped);
    if (has_worker) out.text(worker);
    if (is_shelved) out.boolean(is_shelved);
}

bool Outcome::decode(Reader& in, Outcome& outcome) {
    outcome.ending = take_enum<Ending>(in, 3);
    outcome.result = take_bytes(in, limits::result_bytes);
    outcome.reason = take_text(in, limits::name_bytes);
    outcome.executor = in.id<NodeId>();
    take(in, outcome.origin);
    if (in.remaining() > 0) outcome.dropped = in.boolean();
    if (in.remaining() > 0) outcome.worker = take_text(in, limits::name_bytes);
    if (in.remaining() > 0) outcome.is_shelved = in.boolean();
    return in.ok();
}

void Held::encode(Writer& out) const {
    out.list(2);
    epoch.encode(out);
    outcome.encode(out);
}

bool Held::decode(Reader& in, Held& held) {
    take(in, held.epoch);
    take(in, held.outcome);
    return in.ok();
}

}  // namespace starling::auction
