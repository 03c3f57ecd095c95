#include "features/derived/service/feature_requests.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration feature_frame_retry = std::chrono::milliseconds{300};
constexpr Duration feature_frame_period = std::chrono::seconds{1};
constexpr Duration feature_search_pause = std::chrono::milliseconds{250};
constexpr Duration feature_age_look = std::chrono::milliseconds{50};
constexpr unsigned feature_frames_unanswered = 10;
constexpr unsigned feature_losses_max = 3;

std::string feature_label(const std::string& name, const std::string& subject) {
    return "the feature '" + name + "' of '" + subject + "'";
}

}  // namespace

void FeatureRequests::get(CallId call, const FeatureQuery& query, const Turn& turn) {
    auto fault = fault_in_feature_query(query);
    if (!fault && topics_.size() >= features_in_flight) {
        fault = Error{ErrorCode::overloaded, "overloaded",
                      "4,096 requests for features are waiting at this node",
                      "make fewer requests at a time", Changed::no};
    }
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    ++requests_;
    const std::string topic = feature_topic(query.name, query.subject);
    Demand& demand = demands_.try_emplace(topic, Demand{query.name, query.subject}).first->second;
    demand.waits.emplace(call, Wait{query, turn.now.boot_time});
    demand.has_new_wait = true;
    topics_.emplace(call, topic);
    servers_.lend(query.parent);
    wake(topic);
}

void FeatureRequests::on_call_ended(CallId call) {
    const auto topic = topics_.extract(call);
    if (!topic) return;
    const auto wait = demands_.at(topic.mapped()).waits.extract(call);
    servers_.take_back(wait.mapped().query.parent);
    wake(topic.mapped());
}

void FeatureRequests::wake(const std::string& topic) {
    if (demands_.contains(topic)) timers_.set(topic, BootTime{});
}

void FeatureRequests::wake_feature(const std::string& name) {
    for (const std::string& topic : feature_keys_in(demands_, feature_topic(name))) {
        Round& round = demands_.at(topic).round;
        round.paused_until = {};  // a server may have come
        round.tried.clear();
        wake(topic);
    }
}

void FeatureRequests::wake_all() {
    for (const auto& [topic, demand] : demands_) timers_.set(topic, BootTime{});
}

void FeatureRequests::on_tick(const Turn& turn) {
    while (const auto topic = timers_.take_due(turn.now.boot_time)) {
        Demand& demand = demands_.at(*topic);
        const auto next = demand.waits.empty() ? std::nullopt : step(demand, turn);
        if (demand.waits.empty()) {
            demands_.erase(*topic);
        } else {
            timers_.set(*topic, next);
        }
    }
}

// ---- responses

void FeatureRequests::answer(Demand& demand, const std::function<Outcome(const Wait&)>& outcome,
                             const Turn& turn) {
    std::erase_if(demand.waits, [&](const auto& each) {
        const Outcome result = outcome(each.second);
        if (!result) return false;
        if (*result) {
            turn.out.answer(each.first, Ok{**result});
        } else {
            turn.out.answer(each.first, Failed{result->error()});
        }
        topics_.erase(each.first);
        servers_.take_back(each.second.query.parent);
        return true;
    });
}

std::uint32_t FeatureRequests::depth_of(const Wait& wait) const {
    return wait.query.parent.empty() ? 0 : jobs_.depth_of(wait.query.parent) + 1;
}

FeatureRequests::Outcome FeatureRequests::look_at(const Demand& demand, const Wait& wait,
                                                  const Known& known, BootTime now) const {
    if (known.definition && known.stored) {
        const auto& most = wait.query.max_age;
        const bool is_young = !most || known.age.age - (now - wait.since) <= *most;
        const bool is_fresh =
            known.stored->id == demand.fresh_id && wait.since <= demand.fresh_until;
        if (is_young || is_fresh) {
            return public_feature(*known.stored, known.definition->version, known.age);
        }
    }
    // In a cycle, the depth rises with every frame that goes around it.
    if (depth_of(wait) <= feature_depth_max) return std::nullopt;
    return failure(ErrorCode::invalid, "feature_cycle",
                   feature_label(demand.name, demand.subject) +
                       " depends on itself, or is nested more than 32 computations deep",
                   "remove the cycle from the definitions");
}

void FeatureRequests::fail(Demand& demand, const std::string& reason, BootTime until,
                           const Turn& turn) {
    const Error error{ErrorCode::failed, "feature_failed",
                      feature_label(demand.name, demand.subject) + " failed: " + reason,
                      "see the log of its server; the next request computes it again", Changed::no};
    const auto outcome = [&](const Wait& wait) -> Outcome {
        if (wait.since > until) return std::nullopt;
        return tl::unexpected(error);
    };
    answer(demand, outcome, turn);
    demand.round = {};
    demand.losses = 0;
}

BootTime FeatureRequests::wait_for_server(Demand& demand, const Known& known, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    Round& round = demand.round;
    if (now >= round.paused_until) {
        round.paused_until = now + feature_search_pause;
        round.tried.clear();
    }
    std::string why = demand.why.empty() ? "no node with a server is reachable" : demand.why;
    if (known.definition && known.definition->nodes.empty()) why = "no agent serves it";
    if (!known.definition) why = "it is not defined";
    why.insert(0, feature_label(demand.name, demand.subject) + " cannot be computed: ");
    if (known.stored) {
        why += "; its last value is " + std::to_string(count_ms(known.age.age)) + " ms old";
    }
    BootTime next = round.paused_until;
    const auto outcome = [&](const Wait& wait) -> Outcome {
        const BootTime end = std::max(wait.since, demand.served_at) + bounded(wait.query.within);
        if (now < end) {
            next = std::min(next, end);
            return std::nullopt;
        }
        if (!wait.query.or_stale || !known.stored || !known.definition) {
            return failure(ErrorCode::not_found, "feature_unserved", why);
        }
        FeatureValue last = public_feature(*known.stored, known.definition->version, known.age);
        last.stale = true;
        last.why = why;
        return last;
    };
    answer(demand, outcome, turn);
    return next;
}

// ---- rounds

std::optional<BootTime> FeatureRequests::step(Demand& demand, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    Known known{store_.definition(demand.name, turn)};
    if (known.definition) known.stored = store_.value(known.definition->id, demand.subject, turn);
    if (known.stored) known.age = store_.ages().age_of(known.stored->stamp, turn);
    if (known.age.is_pending) return now + feature_age_look;
    answer(
        demand, [&](const Wait& wait) { return look_at(demand, wait, known, now); }, turn);
    if (demand.waits.empty() || demand.is_reading) return std::nullopt;
    const std::uint64_t definition = known.definition ? known.definition->id : 0;
    const FeatureWanted& wanted = demand.round.wanted;
    if (wanted.round == 0 || wanted.definition != definition) begin_round(demand, known, turn);
    choose_target(demand, known, now);
    const std::optional<NodeId> target = demand.round.target;
    return target ? send(demand, *target, turn) : wait_for_server(demand, known, turn);
}

void FeatureRequests::begin_round(Demand& demand, const Known& known, const Turn& turn) {
    if (demand.round.is_served) demand.served_at = turn.now.boot_time;
    demand.round = {{.feature = demand.name,
                     .subject = demand.subject,
                     .definition = known.definition ? known.definition->id : 0,
                     .round = store_.fresh_id(),
                     .known = known.stored ? known.stored->id : 0,
                     .trace = demand.waits.begin()->second.query.trace,
                     .position = position_.here(turn)}};
}

void FeatureRequests::drop_target(Demand& demand, std::string why, BootTime now) {
    Round& round = demand.round;
    if (round.target) round.tried.insert(*round.target);
    if (round.is_served) demand.served_at = now;
    round.target.reset();
    round.is_served = false;
    round.next_frame = {};
    round.unanswered = 0;
    demand.why = std::move(why);
}

void FeatureRequests::choose_target(Demand& demand, const Known& known, BootTime now) const {
    Round& round = demand.round;
    const bool is_silent = round.unanswered >= feature_frames_unanswered;
    if (round.target && (is_silent || !gossip_.may_answer(*round.target))) {
        drop_target(demand, "the node of its server does not respond", now);
    }
    if (round.target || !known.definition || now < round.paused_until) return;
    const auto is_usable = [&](const NodeId& node) {
        return gossip_.may_answer(node) && !round.tried.contains(node);
    };
    round.target =
        feature_node_for(*known.definition, feature_topic(demand.name, demand.subject), is_usable);
}

BootTime FeatureRequests::send(Demand& demand, const NodeId& target, const Turn& turn) const {
    const BootTime now = turn.now.boot_time;
    Round& round = demand.round;
    std::uint32_t depth = 0;
    for (const auto& [call, wait] : demand.waits) depth = std::max(depth, depth_of(wait));
    const bool has_news = std::exchange(demand.has_new_wait, false) || depth != round.wanted.depth;
    if (now >= round.next_frame) {
        ++round.unanswered;
        round.next_frame = now + feature_frame_retry + 2 * gossip_.farthest();
    } else if (!has_news) {
        return round.next_frame;
    }
    round.wanted.sent = now.time_since_epoch();
    round.wanted.depth = depth;
    turn.out.send(target, round.wanted);
    return round.next_frame;
}

void FeatureRequests::on_stored(Demand& demand, const FeatureTold& told, const Turn& turn) {
    if (told.covers) {
        demand.fresh_id = told.value;
        demand.fresh_until = BootTime(*told.covers);
    }
    demand.losses = 0;
    const std::uint64_t definition = demand.round.wanted.definition;
    const auto stored = store_.value(definition, demand.subject, turn);
    if (stored && stored->id == told.value) {
        demand.served_at = turn.now.boot_time;
        demand.round = {};
        return;
    }
    // The replica is still on its way, or was lost. A quorum read brings it here.
    demand.is_reading = true;
    const auto then = [this, topic = told.topic, round = told.round](const Result<Value>& latest,
                                                                     const Turn& at) {
        const auto found = demands_.find(topic);
        if (found == demands_.end() || found->second.round.wanted.round != round) return;
        found->second.is_reading = false;
        drop_target(found->second, latest ? "" : latest.error().message, at.now.boot_time);
        if (latest) found->second.round = {};
        wake(topic);
    };
    store_.read_value(feature_value_name(definition, demand.subject), then, turn);
}

void FeatureRequests::on_told(const NodeId& from, const FeatureTold& told, const Turn& turn) {
    const auto found = demands_.find(told.topic);
    if (found == demands_.end() || found->second.is_reading) return;
    Demand& demand = found->second;
    Round& round = demand.round;
    const bool has_ended = told.news == FeatureNews::stored || told.news == FeatureNews::failed;
    if (told.round == 0 || told.round != round.wanted.round) return;
    if (round.target != from && !has_ended) return;
    const BootTime now = turn.now.boot_time;
    round.unanswered = 0;
    round.next_frame = now + feature_frame_period;
    wake(told.topic);
    switch (told.news) {
        case FeatureNews::checking:
        case FeatureNews::running_here:
        case FeatureNews::removed:
            return;
        case FeatureNews::queued:
        case FeatureNews::computing:
            round.is_served = true;
            return;
        case FeatureNews::stored:
            return on_stored(demand, told, turn);
        case FeatureNews::failed:
            return fail(demand, told.reason, BootTime(told.covers.value_or(Duration{})), turn);
        case FeatureNews::unserved:
            return drop_target(demand, told.reason, now);
        case FeatureNews::lost:
            drop_target(demand, "its server stopped during the computation", now);
            if (++demand.losses < feature_losses_max) return;
            return fail(demand, "three servers stopped while they were computing it", now, turn);
        case FeatureNews::redirected:
            round.wanted.insists = true;
            round.next_frame = {};
            if (gossip_.may_answer(told.node) && !round.tried.contains(told.node)) {
                round.target = told.node;
            }
            return;
    }
}

}  // namespace starling::node
