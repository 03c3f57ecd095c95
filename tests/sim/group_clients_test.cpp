// Each invariant of the clients that publish and handle events is broken once on purpose.
#include "sim/clients/group_load.hpp"
#include "sim/plan/plan.hpp"
#include "tests/sim/group_truth.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <functional>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::sim::group_clients_test {
namespace {

using Events = std::vector<CloudEvent>;

// Which invariants break when host 1 shows its events as `changed` leaves them.
Names broken_by(const std::function<void(Events& events)>& changed) {
    Findings findings;
    GroupLoad load(setup_of(100'000, 500ms, 20s), findings);
    GroupTruth truth;
    truth.last_look = [&](std::uint32_t host, Events& events) {
        if (host == 1) changed(events);
    };
    return truth.play(load, findings);
}

auto first_of(Events& events, std::string_view type) {
    return std::ranges::find(events, type, &CloudEvent::type);
}

TEST_CASE("a group that handles every event once breaks nothing", "[sim][group_load]") {
    CHECK(broken_by([](Events&) {}).empty());
}

TEST_CASE("a group that begins anew breaks nothing", "[sim][group_load]") {
    std::uint64_t resets = 0;
    for (std::uint64_t seed = 1; seed <= 8; ++seed) {
        Findings findings;
        LoadSetup setup = setup_of(100'000, 500ms, 20s);
        setup.seed = seed;
        setup.healed_at = 400ms;
        GroupLoad load(setup, findings);
        GroupTruth truth;
        INFO(seed);
        CHECK(truth.play(load, findings).empty());
        resets += truth.resets;
    }
    CHECK(resets > 0);
}

TEST_CASE("an event that a node lacks, or has twice, is told", "[sim][group_load]") {
    CHECK(broken_by([](Events& events) { events.erase(first_of(events, "sim/work")); }) ==
          Names{"events_are_kept"});
    CHECK(broken_by([](Events& events) {
              events.insert(events.begin(), *first_of(events, "sim/work"));
          }) == Names{"events_are_kept"});
}

TEST_CASE("an event that comes out twice, or never, is told", "[sim][group_load]") {
    CHECK(broken_by([](Events& events) { events.push_back(*first_of(events, "sim/done")); }) ==
          Names{"events_come_out_once"});
    CHECK(broken_by([](Events& events) { events.erase(first_of(events, "sim/done")); }) ==
          Names{"events_are_handled"});
}

TEST_CASE("a group without any output violates events_are_handled", "[sim][group_load]") {
    const Names names = broken_by([](Events& events) {
        std::erase_if(events, [](const CloudEvent& event) { return event.type == "sim/done"; });
    });
    CHECK(names == Names{"events_are_handled", "sets_count_once"});
}

TEST_CASE("a lost event is excused only by a drop that the plan explains", "[sim][group_load]") {
    const bool is_small = GENERATE(false, true);
    const bool has_dropped = GENERATE(false, true);
    Plan plan;
    plan.disk.history = 4096;
    if (!is_small) plan.disk.event_log = limits::log_bytes;
    EventRetention retention(plan);
    if (has_dropped) retention.on_traced(0, {Event::events_dropped}, 1s);
    LoadSetup setup = setup_of(100'000, 500ms, 20s);
    setup.retention = &retention;
    setup.subjects = 1;
    Findings findings;
    GroupLoad load(setup, findings);
    GroupTruth truth;
    truth.last_look = [](std::uint32_t, Events& events) {
        events.erase(first_of(events, "sim/work"));
    };
    const bool is_excused = is_small && has_dropped;
    CHECK(truth.play(load, findings) == (is_excused ? Names{} : Names{"events_are_kept"}));
    CHECK(findings.results().at("events_are_kept").is_idle() == is_excused);
}

TEST_CASE("events that come out in another order are told", "[sim][group_load]") {
    CHECK(broken_by([](Events& events) {
              const CloudEvent first = *first_of(events, "sim/done");
              events.erase(first_of(events, "sim/done"));
              events.push_back(first);
          }) == Names{"events_come_in_order"});
}

TEST_CASE("an output that is not made of its event is told", "[sim][group_load]") {
    CHECK(broken_by([](Events& events) { first_of(events, "sim/done")->data = "another"; }) ==
          Names{"replays_are_the_same"});
}

TEST_CASE("a count that is not that of the outputs is told", "[sim][group_load]") {
    Findings findings;
    GroupLoad load(setup_of(100'000, 500ms, 20s), findings);
    GroupTruth truth;
    truth.miscounts = GENERATE(-1, 1);
    CHECK(truth.play(load, findings) == Names{"sets_count_once"});
}

}  // namespace
}  // namespace starling::sim::group_clients_test
