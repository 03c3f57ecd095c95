// Five drones survey a field of 5 by 4 regions, as processes or simulated: see docs/start-cpp.md.
#include <starling/co_task.hpp>
#include <starling/co_vote.hpp>
#include <starling/sim_sweep.hpp>

#include <cmath>
#include <iostream>

using namespace starling;  // NOLINT(google-build-using-namespace)
using namespace std::chrono_literals;

co::Async<Result<void>> survey(Ctx& c, int region) {
    co_await co::sleep(1s);  // the camera takes its pictures
    std::string seen = "clear";
    if (region == 13) {  // they show a shape, so all drones judge it
        Motion motion{"What is in region 13?", {"person", "rock"}, {"d1", "d2", "d3", "d4", "d5"}};
        motion.rules.within = 10s;
        const auto vote = STARLING_AWAIT(co::decide(motion));
        if (!vote) co_return tl::unexpected(vote.error());
        seen = vote->decided.empty() ? "unknown" : vote->decided;
    }
    const std::string key = "map/" + std::to_string(region);
    const auto stored = STARLING_AWAIT(calls::set(key, seen, {.copies = 2}));
    co_return stored.map([&](const Written&) { c.note("surveyed", region); });
}

co::Async<> mission(Ctx& c) {
    const auto began = c.now();
    const auto task = [](int n) { return TaskOffer{"survey", n, "region-" + std::to_string(n)}; };
    for (int region = 0; region < 20; ++region) c.offer(task(region));
    for (int region = 0; region < 20; ++region) {
        while (!STARLING_AWAIT(co::offer<void>(task(region)))) {
            co_await co::sleep(1s);
        }
    }
    c.note("mission", (c.now() - began) / 1ms);
    const auto seen = STARLING_AWAIT(calls::get<std::string>("map/13"));
    if (seen) c.note("region 13 is", seen->value_or("not on the map"));
}

co::Async<> drone(Ctx& c, int number) {
    const std::string name = "d" + std::to_string(number);
    int here = number - 1;
    const auto distance = [&](int to) { return std::hypot(to % 5 - here % 5, to / 5 - here / 5); };
    const auto bid = [&](const BidRequest& job) {
        return Bid{.cost = distance(job.payload.to<int>().value())};
    };
    const auto judge = [&](const auto&) { return VoteChoice{number == 2 ? "rock" : "person"}; };
    const auto fly = [&](co::Task&, int region) -> co::Async<Result<void>> {
        c.note("flying to", region);
        STARLING_AWAIT(co::sleep(distance(region) * 200ms));
        here = region;
        co_return STARLING_AWAIT(survey(c, region));
    };
    const auto voting = co::spawn(c, co::elect(name, judge));
    const auto offering = co::spawn(c, mission(c));
    STARLING_AWAIT(co::serve<int>({.skills = {"survey"}, .agent = name, .bidder = bid}, fly));
}

Result<void> run_drone(int number, const char* at, const char* peers) {
    const std::string dir = "d" + std::to_string(number);
    auto node = Node::open({.data_dir = dir, .bind = at, .secret_file = "secret", .peers = peers});
    if (!node) return tl::unexpected(node.error());
    const auto print = [&](const std::string& note, const Value& value) {
        std::cout << dir + ": " + note + ' ' + value.json() + '\n' << std::flush;
    };
    const auto agent = [&](Ctx& c) { return drone(c, number); };
    return co::run(*node, agent, {.on_note = print});
}

void fleet(sim::World& world, const Value& /*percent*/) {
    for (int node = 0; node < 5; ++node) world.spawn_on<co::Agent>(node, drone, node + 1);
    world.latency("mission");
    world.figure("regions", [](const sim::View& v) { return v.keys(0, "map/").size(); });
    world.always("no rock", [](const sim::View& v) { return v.value(0, "map/13") != "rock"; });
}

Result<void> run_sweep(const std::string& name, std::uint64_t seeds) {
    const std::string lossy = "[at 3s] crash node 3 for 3m\n[network] latency=5ms loss_until=3m";
    const std::string far = "[network] latency=20ms\n[graph] shape=radios from=1s speed=1%";
    const auto radio = [&](const Value& percent) {
        const std::string field = ' ' + name + '=' + percent.json() + '%';
        return sim::Scenario{.duration = 3min, .plan = (name == "loss" ? lossy : far) + field};
    };
    sim::Sweep runs{.parameter = name, .seeds = seeds, .scenario = radio};
    runs.values = name == "loss" ? Value::List{0, 5, 10, 15, 20} : Value::List{20, 40, 60, 80, 100};
    const auto swept = sim::sweep(fleet, runs);
    return swept.and_then([&](const sim::Swept& all) { return all.write(name + ".csv"); });
}

int main(int count, char** words) {
    const int number = count > 2 ? std::atoi(words[2]) : 0;
    const std::string mode = number > 0 ? words[1] : "";
    Result<void> ended = failure(ErrorCode::invalid, "bad_option",
                                 "usage: drones fly 1..5 ADDRESS PEERS | loss SEEDS | range SEEDS");
    if (mode == "fly" && count == 5 && number <= 5) ended = run_drone(number, words[3], words[4]);
    if ((mode == "loss" || mode == "range") && count == 3) ended = run_sweep(mode, number);
    if (!ended) std::cerr << ended.error().message << '\n';
    return ended ? 0 : 1;
}
