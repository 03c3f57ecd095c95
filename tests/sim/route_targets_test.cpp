// Measures repairs, traffic and paths in the scenarios that docs/internals/design/routes.md lists.
// With -s, the test prints its figures.
#include "node/calls/addresses.hpp"
#include "sim/plan/text.hpp"
#include "sim/run.hpp"
#include "tests/node/tamper.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <map>
#include <sstream>

namespace starling::sim::route_targets_test {
namespace {

using namespace std::chrono_literals;

constexpr Duration sample_period = 100ms;
// The headers of IP, TCP and ZeroMQ with CURVE, and TCP's acknowledgement.
constexpr std::uint64_t wire_overhead = 139;

struct Sample {
    double working = 0;  // the share of pairs whose path passes no cut and no stopped node
    double stretch = 0;  // the mean, over pairs that have no link
    std::uint64_t bytes = 0;
};

class Notes final : public Check {
public:
    void on_traced(std::uint32_t /*host*/, const TraceRecord& record, Duration now) override {
        if (record.event == Event::map_started && !map_started) map_started = now;
        if (record.event == Event::member_dead) deaths.push_back(now);
        if (record.event == Event::link_routed) ++routings;
    }

    void on_started(std::uint32_t /*host*/, Boot /*boot*/, Duration /*now*/) override {}

    void on_fault(const Fault& /*fault*/, Phase /*phase*/, Duration /*now*/) override {}

    [[nodiscard]] std::optional<Duration> next_time() const override { return std::nullopt; }

    void on_time(Duration /*now*/) override {}

    std::optional<Duration> map_started;
    std::vector<Duration> deaths;
    std::size_t routings = 0;
};

class Meter final : public Workload {
public:
    // With `lan`, each node hears the announcements of its neighbours, as with --lan.
    explicit Meter(const std::string& name, bool lan = false) : lan_(lan) {
        const char* root = std::getenv("STARLING_SOURCE_DIR");
        std::ostringstream text;
        text << std::ifstream(std::string(root == nullptr ? "." : root) + "/tests/plans/" + name +
                              ".plan")
                    .rdbuf();
        const auto plan = plan_from(text.str());
        REQUIRE(plan);
        nodes_ = plan->nodes;
        const std::array<Check*, 1> checks{&notes};
        const Report report = run(*plan, checks, [this](World& world) {
            world_ = &world;
            world.engage(*this);
        });
        for (const auto& [invariant, result] : report.invariants) {
            INFO(invariant);
            CHECK(result.violations == 0);
        }
    }

    // From that time until all paths work.
    [[nodiscard]] std::int64_t repair_ms(Duration from) const {
        const auto works = [](const auto& each) { return each.second.working >= 1; };
        const auto found = std::find_if(samples_.upper_bound(from), samples_.end(), works);
        return count_ms((found == samples_.end() ? Duration{1h} : found->first) - from);
    }

    [[nodiscard]] double working(Duration from, Duration to) const {
        double sum = 0;
        for (Duration at = from; at < to; at += sample_period) sum += samples_.at(at).working;
        return sum / static_cast<double>((to - from) / sample_period);
    }

    [[nodiscard]] double stretch(Duration at) const { return samples_.at(at).stretch; }

    [[nodiscard]] std::uint64_t byte_rate(Duration from, Duration to) const {
        const auto seconds = static_cast<std::uint64_t>((to - from) / 1s);
        return (samples_.at(to).bytes - samples_.at(from).bytes) / seconds / nodes_;
    }

    Notes notes;

private:
    [[nodiscard]] bool passes(std::uint32_t from, std::uint32_t to) const {
        return world_->host(to).state() == ProcessState::running &&
               world_->network().reaches(from, to);
    }

    [[nodiscard]] std::vector<std::size_t> distances_from(std::uint32_t from) const {
        std::vector<std::size_t> hops(nodes_);
        std::vector<std::uint32_t> queue{from};
        for (std::size_t next = 0; next < queue.size(); ++next) {
            for (std::uint32_t to = 0; to < nodes_; ++to) {
                if (to == from || hops[to] != 0 || !passes(queue[next], to)) continue;
                hops[to] = hops[queue[next]] + 1;
                queue.push_back(to);
            }
        }
        return hops;
    }

    [[nodiscard]] Sample sample() const {
        std::map<NodeId, std::uint32_t> numbers;
        for (std::uint32_t host = 0; host < nodes_; ++host) numbers[world_->host(host).id()] = host;
        Sample sums;
        double pairs = 0;
        double far_pairs = 0;
        for (std::uint32_t from = 0; from < nodes_; ++from) {
            if (world_->host(from).state() != ProcessState::running) continue;
            const auto& parts = Tamper<node::NodeCore>::parts_of(*world_->host(from).core());
            const std::vector<std::size_t> least = distances_from(from);
            for (std::uint32_t to = 0; to < nodes_; ++to) {
                if (least[to] == 0) continue;
                ++pairs;
                const std::vector<NodeId> via = parts.router.via(world_->host(to).id());
                std::uint32_t last = from;
                const auto is_passed = [&](const NodeId& id) {
                    return passes(std::exchange(last, numbers.at(id)), numbers.at(id));
                };
                if (!std::ranges::all_of(via, is_passed) || !passes(last, to)) continue;
                ++sums.working;
                if (least[to] == 1) continue;
                ++far_pairs;
                sums.stretch +=
                    static_cast<double>(via.size() + 1) / static_cast<double>(least[to]);
            }
        }
        const NetworkCounts& counts = world_->network().counts();
        return {sums.working / std::max(pairs, 1.0), sums.stretch / std::max(far_pairs, 1.0),
                counts.bytes + wire_overhead * counts.frames};
    }

    void announce(std::uint32_t from, Clients& clients) const {
        const node::NodeCore* core = world_->host(from).core();
        if (core == nullptr || !Tamper<node::NodeCore>::parts_of(*core).router.has_map()) return;
        const node::PeerHintAsk hint{core->id(), address_of(from, 0)};
        for (std::uint32_t to = 0; to < nodes_; ++to) {
            if (to != from && passes(from, to)) clients.call(to, node::request_bytes(hint));
        }
    }

    [[nodiscard]] std::optional<Duration> next_time() const override { return next_; }

    void act(Duration /*now*/, Clients& clients) override {
        samples_[next_] = sample();
        const auto phase = static_cast<std::uint32_t>(next_ / sample_period % 10);
        for (std::uint32_t host = phase; lan_ && host < nodes_; host += 10) announce(host, clients);
        next_ += sample_period;
    }

    void on_answer(std::uint32_t, CallId, ByteView, bool, Duration) override {}

    void on_crash(std::uint32_t /*host*/) override {}

    void conclude(Duration /*now*/) override {}

    [[nodiscard]] LoadCounts counts() const override { return {}; }

    bool lan_;
    std::uint32_t nodes_ = 0;
    const World* world_ = nullptr;
    Duration next_ = 1s;
    std::map<Duration, Sample> samples_;
};

TEST_CASE("a ring repairs a silent link in 2 s", "[sim][routes]") {
    const Meter meter("ring_loses_a_link");
    CHECK(meter.repair_ms(25s) <= 2000);
    CHECK(meter.notes.deaths.empty());
}

TEST_CASE("two sites replace a gateway in 2 s, and see its death in 4 s", "[sim][routes]") {
    const Meter meter("one_of_two_gateways_stops");
    CHECK(meter.stretch(24s) <= 1.5);
    CHECK(meter.repair_ms(25s) <= 2000);
    REQUIRE_FALSE(meter.notes.deaths.empty());
    CHECK(count_ms(meter.notes.deaths.front()) > 25'000);
    CHECK(count_ms(meter.notes.deaths.front() - 25s) <= 4000);
}

TEST_CASE("a full mesh that loses packets keeps its direct links", "[sim][routes]") {
    const Meter meter("lossy_full_mesh");
    CHECK(meter.notes.routings <= 15);
    CHECK_FALSE(meter.notes.map_started);
}

TEST_CASE("an idle line and an idle grid cost little", "[sim][routes]") {
    CHECK(Meter("idle_line").byte_rate(30s, 70s) <= 1200);
    CHECK(Meter("idle_grid").byte_rate(30s, 40s) <= 1600);
}

TEST_CASE("fifty radios find short paths in 8 s, or in 3 s with announcements", "[sim][routes]") {
    const bool lan = GENERATE(false, true);
    const Meter meter("fifty_radios", lan);
    REQUIRE(meter.notes.map_started);
    CHECK(meter.repair_ms(*meter.notes.map_started) <= (lan ? 3000 : 8000));
    CHECK(meter.stretch(40s) <= 1.1);
}

TEST_CASE("most paths of a grid work while its links fail", "[sim][routes]") {
    const Meter meter("grid_whose_links_fail");
    CHECK(meter.notes.deaths.empty());
    CHECK(meter.working(30s, 90s) >= 0.94);
    CHECK(meter.byte_rate(30s, 90s) <= 5000);
}

TEST_CASE("most paths between moving radios work", "[sim][routes]") {
    const Meter meter("moving_radios", true);
    CHECK(meter.notes.deaths.empty());
    CHECK(meter.working(30s, 90s) >= 0.9);
    CHECK(meter.byte_rate(30s, 90s) <= 12'000);
}

}  // namespace
}  // namespace starling::sim::route_targets_test
