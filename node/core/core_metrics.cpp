// The metrics of the cores and the services, and the checks of their invariants.
#include "node/core/parts.hpp"
#include "node/kit/latency.hpp"
#include "node/services/agreement/agreement_service.hpp"
#include "node/services/state/state_service.hpp"
#include "node/services/tasks/task_service.hpp"
#include "node/services/tasks/task_values.hpp"

#include <cstdint>
#include <map>

namespace starling::node {

void NodeCore::Parts::fill_metrics(Metrics& answer) const {
    std::map<gossip::MemberState, std::uint64_t> states;
    for (const gossip::MemberView& view : gossip.members()) ++states[view.state];
    using gossip::MemberState;
    const quorum::Acceptor* voter = quorum.registers().acceptor();
    answer.gauges = {
        {"members_alive", states[MemberState::alive]},
        {"members_suspect", states[MemberState::suspect]},
        {"members_dead", states[MemberState::dead]},
        {"members_left", states[MemberState::left]},
        {"members_absent", states[MemberState::introduced]},
        {"links_up", links.direct().size() + router.routed_links()},
        {"links_routed", router.routed_links()},
        {"state_values", store.values().rows()},
        {"state_values_staged", store.staged()},
        {"state_log_bytes", store.log_bytes()},
        {"state_batches_waiting", store.waiting()},
        {"large_values_bytes", blobs.store.stored_bytes()},
        {"large_values_missing", blobs.downloads.count()},
        {"voters_reachable", quorum.registers().able()},
        {"register_names", voter == nullptr ? 0 : voter->size()},
        {"register_bytes", voter == nullptr ? 0 : voter->bytes()},
    };
    const auto ns = [](Duration time) { return static_cast<std::uint64_t>(time.count()); };
    const auto heartbeat = gossip.round_trip();
    answer.gauges.insert(answer.gauges.end(),
                         {{"heartbeat_round_trip_ns", ns(heartbeat.typical)},
                          {"heartbeat_deviation_ns", ns(heartbeat.deviation)}});
    const auction::Gauges work = auctions.gauges();
    answer.gauges.insert(answer.gauges.end(),
                         {{"tasks_open", work.auctions_open},
                          {"tasks_waiting", work.tasks_waiting},
                          {"tasks_diverged", auctions.announcer().diverged_count()},
                          {"tasks_running", work.tasks_running},
                          {"results_offered", work.results_offered},
                          {"tasks_in_custody", work.custody_unfinished},
                          {"tasks_suspended", work.custody_dormant},
                          {"tasks_finished_kept", work.custody_finished}});
    answer.counters = {
        {"frames_refused", frames_refused},
        {"frames_from_removed", frames_from_removed},
        {"state_conflicts", store.values().losses()},
    };
    const auction::Counters& done = auctions.counters();
    answer.counters.insert(answer.counters.end(), {{"tasks_offered", done.offered},
                                                   {"tasks_completed", done.completed},
                                                   {"tasks_completed_twice", done.completed_twice},
                                                   {"tasks_dead_lettered", done.dead_lettered},
                                                   {"tasks_cancelled", done.cancelled},
                                                   {"tasks_reassigned", done.reassigned},
                                                   {"tasks_retried", done.retried},
                                                   {"tasks_adopted", done.adopted},
                                                   {"tasks_executed", done.executed},
                                                   {"results_refused_stale", done.refused_stale},
                                                   {"task_messages", done.messages}});
    answer.histograms = {histogram_of("staleness", the<StateService>().staleness_counts()),
                         histogram_of("award", the<TaskService>().award_counts()),
                         histogram_of("decision", the<AgreementService>().latency_counts()),
                         histogram_of("worker_wait", the<TaskService>().queue_counts()),
                         histogram_of("auction", the<TaskService>().auction_counts())};
    decisions.measure(answer, done.reassigned);
    for (const auto& service : services) service->measure(answer);
}

void NodeCore::check(CheckedPart part, Invariants& found) const {
    switch (part) {
        case CheckedPart::store:
            return parts_->store.check(found);
        case CheckedPart::tasks:
            return parts_->auctions.check(found);
        case CheckedPart::services:
            for (const auto& service : parts_->services) service->check(found);
            parts_->ticks.check(found);
    }
}

std::vector<TaskInfo> NodeCore::tasks_of(
    std::span<const std::pair<const NodeCore*, BootTime>> nodes) {
    std::map<TaskId, auction::TaskView> views;
    for (const auto& [node, now] : nodes) {
        auction::Query query{.request = 0, .task = {}, .after = {}};
        query.limit = limits::list_entries;
        for (bool more = true; more;) {
            const auction::QueryAnswer page = node->parts_->auctions.page_of(query, now);
            for (const auction::TaskView& view : page.views) {
                const auto [known, is_new] = views.emplace(view.id, view);
                if (!is_new) merge(known->second, view);
                query.after = view.id;
            }
            more = page.more && !page.views.empty();
        }
    }
    std::vector<TaskInfo> tasks;
    tasks.reserve(views.size());
    for (const auto& [task, view] : views) tasks.push_back(info_of(view));
    return tasks;
}

}  // namespace starling::node
