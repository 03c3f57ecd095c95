#include "features/derived/service/feature_jobs.hpp"

#include "base/mutant.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/public_values.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration feature_job_period = std::chrono::seconds{1};
constexpr Duration feature_asker_lasts = std::chrono::seconds{5};
constexpr Duration feature_notice_lasts = std::chrono::milliseconds{2500};
constexpr Duration feature_result_lasts = std::chrono::minutes{1};  // while it cannot be stored

FeatureTold feature_unserved_news(const std::string& reason) {
    return {.news = FeatureNews::unserved, .reason = reason.substr(0, feature_reason_bytes)};
}

FeatureTold feature_stored_news(std::uint64_t value) {
    return {.news = FeatureNews::stored, .value = value};
}

std::uint64_t feature_id_in(const Value& record) {
    const auto stored = unpacked_record<StoredFeature>(record);
    return stored ? stored->id : 0;
}

}  // namespace

// ---- frames

FeatureTold FeatureJobs::progress_of(const Job& job) {
    if (!job.trouble.empty()) return feature_unserved_news(job.trouble);
    if (job.stage == Stage::checking) return {.news = FeatureNews::checking};
    return {.news = job.stage >= Stage::computing ? FeatureNews::computing : FeatureNews::queued};
}

void FeatureJobs::tell(const Job& job, FeatureTold told, const Turn& turn) {
    told.topic = job.topic;
    const bool is_own = told.news == FeatureNews::failed || told.value == job.result.id;
    for (const auto& [node, asker] : job.askers) {
        told.round = asker.round;
        told.covers = is_own ? asker.covers : std::nullopt;
        turn.out.send(node, told);
    }
}

std::optional<FeatureTold> FeatureJobs::refusal_of(const FeatureWanted& wanted, const Turn& turn) {
    const std::string topic = feature_topic(wanted.feature, wanted.subject);
    if (const auto found = jobs_.find(topic); found != jobs_.end()) {
        const Job& job = found->second;
        if (job.first.definition != wanted.definition) {
            return feature_unserved_news("its definition is changing");
        }
        // A node without a value either gets the replica soon, or has seen its deletion.
        if (job.base == 0 || wanted.known == 0 || job.base == wanted.known) return std::nullopt;
        return feature_stored_news(job.base);
    }
    const auto definition = store_.definition(wanted.feature, turn);
    if (!definition || definition->id != wanted.definition ||
        !servers_.serves(wanted.feature, *definition)) {
        return feature_unserved_news("no agent serves it");
    }
    if (const auto other = elsewhere_.find(topic); other != elsewhere_.end() && !wanted.insists) {
        return FeatureTold{.news = FeatureNews::redirected, .node = other->second};
    }
    if (jobs_.size() < features_in_flight) return std::nullopt;
    return feature_unserved_news("the node of its server has 4,096 computations waiting");
}

void FeatureJobs::on_wanted(const NodeId& from, const FeatureWanted& wanted, const Turn& turn) {
    if (fault_in_feature_query(
            {.name = wanted.feature, .subject = wanted.subject, .trace = wanted.trace}))
        return;
    const std::string topic = feature_topic(wanted.feature, wanted.subject);
    const auto respond = [&](FeatureTold told) {
        told.topic = topic;
        told.round = wanted.round;
        turn.out.send(from, told);
    };
    if (auto refusal = refusal_of(wanted, turn)) return respond(std::move(*refusal));
    const auto found = jobs_.find(topic);
    Job& job = found != jobs_.end() ? found->second : begin(from, wanted, turn);
    Asker& asker = job.askers[from];
    const std::uint32_t depth = std::min(wanted.depth, feature_depth_max);
    has_deepened_ = has_deepened_ || (depth > asker.depth && job.stage == Stage::computing);
    const auto covers = job.stage == Stage::storing ? asker.covers : std::optional(wanted.sent);
    const bool is_late = job.stage == Stage::storing && asker.round != wanted.round;
    asker = {wanted.round, wanted.known, is_late ? std::nullopt : covers, depth,
             turn.now.boot_time};
    respond(progress_of(job));
}

void FeatureJobs::on_running_elsewhere(const NodeId& node, const std::string& topic, BootTime now) {
    if (elsewhere_.size() >= features_in_flight && !elsewhere_.contains(topic)) return;
    elsewhere_[topic] = node;
    elsewhere_ends_.set(topic, now + feature_notice_lasts);
}

// When a server joins or leaves, new requests may go to another node, which must send them here.
void FeatureJobs::announce(const Job& job, const FeatureDefinition& definition,
                           const Turn& turn) const {
    if (job.stage != Stage::computing) return;
    const auto usual = feature_node_for(
        definition, job.topic, [this](const NodeId& node) { return gossip_.may_answer(node); });
    if (!usual || *usual == gossip_.id()) return;
    turn.out.send(*usual, FeatureTold{job.topic, FeatureNews::running_here});
}

// ---- the stages of a job

StrictRecords::Then FeatureJobs::resume(const Job& job,
                                        void (FeatureJobs::*then)(Job&, const Result<Value>&,
                                                                  const Turn&)) {
    return [this, then, topic = job.topic, number = job.number](const Result<Value>& value,
                                                                const Turn& turn) {
        const auto found = jobs_.find(topic);
        if (found == jobs_.end() || found->second.number != number) return;
        (this->*then)(found->second, value, turn);
    };
}

FeatureJobs::Job& FeatureJobs::begin(const NodeId& from, const FeatureWanted& wanted,
                                     const Turn& turn) {
    const std::string topic = feature_topic(wanted.feature, wanted.subject);
    Job& job = jobs_.emplace(topic, Job{wanted, from, topic, ++last_number_, turn.now.boot_time})
                   .first->second;
    store_.read_value(feature_value_name(wanted.definition, wanted.subject),
                      resume(job, &FeatureJobs::on_checked), turn);
    return job;
}

void FeatureJobs::on_checked(Job& job, const Result<Value>& latest, const Turn& turn) {
    if (!latest) return end(job, feature_unserved_news(latest.error().message), turn);
    job.base = feature_id_in(*latest);
    std::erase_if(job.askers, [&](const auto& each) {
        const auto& [node, asker] = each;
        if (job.base == 0 || STARLING_MUTANT(336, asker.known == job.base, true))
            return false;  // I1
        turn.out.send(node, FeatureTold{job.topic, FeatureNews::stored, asker.round, {}, job.base});
        return true;
    });
    if (job.askers.empty()) return end(job, {}, turn);
    job.stage = Stage::catching_up;
    catch_up(job, turn);
}

void FeatureJobs::catch_up(Job& job, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const Sight sight = position_.look(job.first.position, job.first_from, job.since, turn);
    if (sight == Sight::early) return timers_.set(job.topic, now + Position::asks_after / 5);
    job.is_behind = sight == Sight::behind;
    job.stage = Stage::queued;
    const std::string name = job.first.feature;
    queue_.emplace(std::pair(name, job.number), job.topic);
    timers_.set(job.topic, now + feature_job_period);
    const auto definition = store_.definition(name, turn);
    if (!definition || definition->id != job.first.definition ||
        !servers_.serves(name, *definition)) {
        return end(job, feature_unserved_news("no agent serves it"), turn);
    }
    dispatch(name, *definition, turn);
}

void FeatureJobs::dispatch(const std::string& name, const FeatureDefinition& definition,
                           const Turn& turn) {
    auto next = queue_.lower_bound({name, 0});
    while (next != queue_.end() && next->first.first == name) {
        Job& job = jobs_.at(next->second);
        if (job.first.definition != definition.id) return;  // on_servers_changed() ends it
        const FeatureWork work{FeaturePhase::compute, {},
                               job.first.subject,     plain_trace(job.first.trace),
                               job.is_behind,         parent_traceparent(job.first.trace)};
        auto id = servers_.start(name, definition, work, turn);
        if (!id) return;
        next = queue_.erase(next);
        ++started_;
        job.computation = std::move(*id);
        job.stage = Stage::computing;
        job.since = turn.now.boot_time;
        timers_.set(job.topic, job.since);
        tell(job, progress_of(job), turn);
    }
}

void FeatureJobs::report(CallId call, const FeatureReportAsk& ask, const Turn& turn) {
    auto bytes = detail::packed(ask.value.value_or(Value()), feature_value_bytes);
    if (!bytes) return turn.out.answer(call, Failed{bytes.error()});
    if (ask.reason.size() > feature_reason_bytes) {
        return turn.out.answer(
            call, Failed{Error{ErrorCode::invalid, "text_too_long",
                               "the reason has " + std::to_string(ask.reason.size()) + " bytes",
                               "use at most 1,024 bytes", Changed::no}});
    }
    const FeatureServers::Computation* computation = servers_.find(ask.computation);
    const auto found = computation == nullptr ? jobs_.end() : jobs_.find(computation->topic);
    const bool counts = found != jobs_.end() && found->second.computation == ask.computation;
    const std::string agent = computation == nullptr ? "" : computation->agent;
    servers_.end(ask.computation);
    turn.out.answer(call, Ok{FeatureReport{counts}});
    if (!counts) return;
    Job& job = found->second;
    job.computation.clear();
    if (!ask.value) return fail(job, ask.reason.empty() ? "no reason was given" : ask.reason, turn);
    job.stage = Stage::storing;
    job.since = turn.now.boot_time;
    job.result = {store_.fresh_id(),
                  job.first.feature,
                  job.first.subject,
                  agent,
                  store_.ages().stamp(turn.now),
                  job.is_behind,
                  std::move(*bytes)};
    write(job, turn);
}

void FeatureJobs::write(Job& job, const Turn& turn) {
    const auto change = [base = job.base, result = packed_record(job.result)](
                            const Value& current, const Turn&) -> Result<Value> {
        const std::uint64_t id = feature_id_in(current);
        return STARLING_MUTANT(332, id == 0 || id == base, true) ? result : current;  // I2
    };
    job.is_writing = true;
    store_.change_value(feature_value_name(job.first.definition, job.first.subject),
                        job.result.value.size(), change, resume(job, &FeatureJobs::on_written),
                        turn);
}

void FeatureJobs::on_written(Job& job, const Result<Value>& written, const Turn& turn) {
    if (written) return end(job, feature_stored_news(feature_id_in(*written)), turn);
    job.is_writing = false;
    job.trouble = "its value cannot be stored: " + written.error().message;
    tell(job, progress_of(job), turn);
    if (turn.now.boot_time >= job.since + feature_result_lasts) end(job, progress_of(job), turn);
}

void FeatureJobs::fail(Job& job, std::string reason, const Turn& turn) {
    ++failed_;
    end(job, {.news = FeatureNews::failed, .reason = std::move(reason)}, turn);
}

void FeatureJobs::end(Job& job, FeatureTold told, const Turn& turn) {
    tell(job, std::move(told), turn);
    servers_.cancel(job.computation, turn);
    queue_.erase({job.first.feature, job.number});
    timers_.set(job.topic, std::nullopt);
    jobs_.erase(jobs_.find(job.topic));
}

// ---- changes around a job

void FeatureJobs::on_servers_changed(const std::string& name, const Turn& turn) {
    const auto definition = store_.definition(name, turn);
    const bool is_served = definition && servers_.serves(name, *definition);
    for (const std::string& topic : feature_keys_in(jobs_, feature_topic(name))) {
        Job& job = jobs_.at(topic);
        if (!definition || definition->id != job.first.definition) {
            end(job, feature_unserved_news("its definition is changing"), turn);
        } else if (job.stage == Stage::computing && servers_.find(job.computation) == nullptr) {
            end(job, {.news = FeatureNews::lost}, turn);
        } else if (job.stage == Stage::queued && !is_served) {
            end(job, feature_unserved_news("no agent serves it"), turn);
        } else {
            announce(job, *definition, turn);
        }
    }
    if (definition) dispatch(name, *definition, turn);
}

void FeatureJobs::on_slot_freed(const std::string& name, const Turn& turn) {
    if (const auto definition = store_.definition(name, turn)) dispatch(name, *definition, turn);
}

// The result of a job could not be stored once another node has replaced its base.
void FeatureJobs::on_stored(const std::string& topic, const Turn& turn) {
    elsewhere_.erase(topic);
    const auto found = jobs_.find(topic);
    if (found == jobs_.end()) return;
    Job& job = found->second;
    if (job.stage == Stage::checking || job.stage == Stage::storing) return;
    const auto stored = store_.value(job.first.definition, job.first.subject, turn);
    if (stored && stored->id != job.base) end(job, feature_stored_news(stored->id), turn);
}

void FeatureJobs::on_removed(const std::string& topic, const Turn& turn) {
    const auto found = jobs_.find(topic);
    if (found == jobs_.end() || found->second.stage != Stage::computing) return;
    Job& job = found->second;
    servers_.cancel(job.computation, turn);
    job.computation.clear();
    job.stage = Stage::queued;
    queue_.emplace(std::pair(job.first.feature, job.number), job.topic);
    on_slot_freed(job.first.feature, turn);
}

std::uint32_t FeatureJobs::depth_of(const std::string& computation) const {
    const FeatureServers::Computation* running = servers_.find(computation);
    const auto found = running == nullptr ? jobs_.end() : jobs_.find(running->topic);
    if (found == jobs_.end()) return 0;
    std::uint32_t depth = 0;
    for (const auto& [node, asker] : found->second.askers) depth = std::max(depth, asker.depth);
    return depth;
}

void FeatureJobs::look_after(Job& job, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (job.stage == Stage::catching_up) return catch_up(job, turn);
    std::erase_if(job.askers,
                  [&](const auto& each) { return now >= each.second.heard + feature_asker_lasts; });
    if (job.stage == Stage::queued && job.askers.empty()) return end(job, {}, turn);
    BootTime next = now + feature_job_period;
    const FeatureServers::Computation* running = servers_.find(job.computation);
    if (running != nullptr && running->limit > Duration{}) {
        const std::string limit = std::to_string(count_ms(running->limit)) + " ms";
        if (now >= job.since + running->limit) {
            return fail(job, "it exceeded its time limit of " + limit, turn);
        }
        next = std::min(next, job.since + running->limit);
    }
    timers_.set(job.topic, next);
    if (job.stage == Stage::storing && !job.is_writing) write(job, turn);
    if (job.stage != Stage::computing) return;
    const auto definition = store_.definition(job.first.feature, turn);
    if (definition) announce(job, *definition, turn);
}

void FeatureJobs::on_tick(const Turn& turn) {
    while (const auto topic = elsewhere_ends_.take_due(turn.now.boot_time))
        elsewhere_.erase(*topic);
    while (const auto topic = timers_.take_due(turn.now.boot_time))
        look_after(jobs_.at(*topic), turn);
}

std::optional<BootTime> FeatureJobs::next_deadline() const {
    return earlier(timers_.next(), elsewhere_ends_.next());
}

}  // namespace starling::node
