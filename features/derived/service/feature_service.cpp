#include "features/derived/service/feature_service.hpp"

#include "node/kit/service_type.hpp"

namespace starling::node {

void FeatureService::on(CallId call, const FeatureServeAsk& ask, const Turn& turn) {
    servers_.serve(call, ask.server, turn);
}

void FeatureService::on(CallId call, const FeatureReportAsk& ask, const Turn& turn) {
    jobs_.report(call, ask, turn);
}

void FeatureService::on(CallId call, const FeatureDrainAsk& ask, const Turn& turn) {
    if (auto fault = fault_in_feature_name(ask.name)) return turn.out.answer(call, Failed{*fault});
    servers_.drain(ask.name, ask.session);
    turn.out.answer(call, Ok{Done{}});
}

void FeatureService::on(CallId call, const FeatureGetAsk& ask, const Turn& turn) {
    requests_.get(call, ask.query, turn);
}

void FeatureService::on(CallId call, const FeatureListAsk& ask, const Turn& turn) {
    store_.list(call, ask, turn);
}

void FeatureService::on(CallId call, const FeatureValuesAsk& ask, const Turn& turn) {
    store_.list(call, ask, turn);
}

void FeatureService::on(CallId call, const FeatureRemoveAsk& ask, const Turn& turn) {
    store_.remove(call, ask, turn);
}

void FeatureService::on_call_ended(CallId call) {
    requests_.on_call_ended(call);
    servers_.on_call_ended(call);
}

void FeatureService::on(const NodeId& from, const FeatureWanted& wanted, const Turn& turn) {
    jobs_.on_wanted(from, wanted, turn);
    if (jobs_.take_deepened()) requests_.wake_all();
}

void FeatureService::on(const NodeId& from, const FeatureTold& told, const Turn& turn) {
    if (told.news == FeatureNews::removed) return jobs_.on_removed(told.topic, turn);
    if (told.news != FeatureNews::running_here) return requests_.on_told(from, told, turn);
    jobs_.on_running_elsewhere(from, told.topic, turn.now.boot_time);
}

void FeatureService::on(const NodeId& from, const FeatureClock& clock, const Turn& turn) {
    store_.ages().on(from, clock, turn);
    if (clock.shows) requests_.wake_all();
}

void FeatureService::on_member(const gossip::MemberChange& /*change*/, const Turn& /*turn*/) {
    requests_.wake_all();
}

void FeatureService::on_tick(const Turn& turn) {
    store_.on_tick(turn);
    for (const std::string& name : store_.take_redefined()) {
        servers_.on_redefined(name, turn);
        requests_.wake_feature(name);
    }
    for (const std::string& topic : store_.take_stored()) {
        jobs_.on_stored(topic, turn);
        requests_.wake(topic);
    }
    // Requests go first: one that the replica satisfies returns its lent slot before it is used.
    requests_.on_tick(turn);
    servers_.on_tick(turn);
    for (const std::string& name : servers_.take_changed()) jobs_.on_servers_changed(name, turn);
    for (const std::string& name : servers_.take_freed()) jobs_.on_slot_freed(name, turn);
    jobs_.on_tick(turn);
}

std::optional<BootTime> FeatureService::next_deadline() const {
    return earlier(earlier(store_.next_deadline(), servers_.next_deadline()),
                   earlier(jobs_.next_deadline(), requests_.next_deadline()));
}

void FeatureService::measure(Metrics& metrics) const {
    metrics.counters.insert(metrics.counters.end(), {{"feature_requests", requests_.requests()},
                                                     {"feature_computations", jobs_.computations()},
                                                     {"feature_failures", jobs_.failures()}});
}

STARLING_REGISTER_SERVICE(FeatureService)

}  // namespace starling::node
