// Consumers that take deliveries beyond their slots, and what a long backlog costs.
#include "node/services/groups/delivery/group_prefetch.hpp"

#include "base/rng.hpp"
#include "base/value_codec.hpp"
#include "node/services/groups/delivery/slot_queue.hpp"
#include "node/services/groups/delivery/subject_hashes.hpp"
#include "tests/node/group_mesh.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node::group_prefetch_test {
namespace {

using namespace std::chrono_literals;
using group_mesh::Program;

constexpr std::int64_t subjects = 256;
constexpr std::uint32_t slots = 2;
constexpr std::size_t in_flight_max = slots + GroupPrefetch::events_max;

std::int64_t number_of(const GroupWork& work) {
    return *work.events.front().data.as<std::int64_t>();
}

// The events are numbered, and the subjects take turns.
struct Prefetching : group_mesh::Mesh {
    explicit Prefetching(std::size_t nodes = 3) : Mesh(nodes) {}

    void publish_rounds(std::int64_t rounds, std::int64_t subject_count = subjects) {
        for (; rounds > 0; --rounds) {
            WriteAsk many;
            for (std::int64_t i = 0; i < subjects; ++i, ++published) {
                const std::string subject = std::to_string(published % subject_count) + "/";
                many.steps.push_back(
                    WriteStep::publish({.type = "raw", .data = published, .subject = subject}));
            }
            REQUIRE(ask<Written>(0, many));
        }
    }

    Program join_ahead(std::size_t index, Duration limit = {}) {
        return join(index, {.slots = slots, .since_ms = 0, .limit = limit}, true);
    }

    // Acknowledges all that has arrived, after `pause`. Returns the most deliveries in flight.
    std::size_t work_for(Program& program, int rounds, Duration pause = 1ms) {
        std::size_t most = 0;
        for (; rounds > 0; --rounds) {
            for (const GroupWork& work : std::exchange(program.works, {})) {
                call(program.node, GroupReportAsk{{.id = work.id}});
            }
            run(pause);
            hear(program);
            most = std::max(most, program.works.size());
        }
        return most;
    }

    void fill(Program& program) {
        for (int i = 0; i < 200 && program.works.size() < in_flight_max; ++i) work_for(program, 1);
        REQUIRE(program.works.size() == in_flight_max);
    }

    std::int64_t published = 0;
};

TEST_CASE("a quick consumer gets 64 events beyond its slots, one of each subject",
          "[node][groups]") {
    Prefetching mesh;
    mesh.publish_rounds(8);
    Program ann = mesh.join_ahead(1);
    mesh.fill(ann);
    std::set<std::string> in_flight;
    for (const GroupWork& work : ann.works) in_flight.insert(work.events.front().subject);
    CHECK(in_flight.size() == in_flight_max);
    CHECK(mesh.work_for(ann, 10) == in_flight_max);

    mesh.run(GroupPrefetch::prompt_within);
    CHECK(mesh.work_for(ann, 4, GroupPrefetch::prompt_within) == slots);
}

TEST_CASE("a consumer with a timeout, or that did not ask, gets only its slots", "[node][groups]") {
    Prefetching mesh;
    mesh.publish_rounds(2);
    Program ann = GENERATE(false, true) ? mesh.join_ahead(1, 5s)
                                        : mesh.join(1, {.slots = slots, .since_ms = 0});
    CHECK(mesh.work_for(ann, 100) == slots);
}

TEST_CASE("a delivery that comes back unstarted is no attempt, and ends the prefetch",
          "[node][groups]") {
    Prefetching mesh;
    mesh.publish_rounds(4);
    Program ann = mesh.join_ahead(1);
    mesh.fill(ann);
    for (const GroupWork& work : std::exchange(ann.works, {})) {
        mesh.call(1, GroupReportAsk{{.id = work.id, .end = WorkEnd::released}, true});
    }
    mesh.run(5ms);
    mesh.hear(ann);
    CHECK(ann.works.size() == slots);
    for (int round = 0; round < 100; ++round) {
        for (const GroupWork& work : ann.works) REQUIRE(work.attempt == 1);
        mesh.work_for(ann, 1);
    }
    mesh.run(1s);
    CHECK(mesh.info(1).repeated == 0);
}

TEST_CASE("a crash is blamed only on the events in the consumer's slots", "[node][groups]") {
    Prefetching mesh;
    mesh.publish_rounds(4);
    Program ann = mesh.join_ahead(1);
    mesh.fill(ann);
    mesh.end_call(1, ann.call);
    mesh.run(1s);
    std::size_t tried = 0;
    std::set<std::uint64_t> blamed;  // by counter
    for (std::uint32_t slot = 0; slot < group_slots; ++slot) {
        const auto page = mesh.ask<EntryPage>(1, GetAsk{slot_key("team", slot), {}});
        REQUIRE(page);
        if (page->entries.empty()) continue;
        const SlotRecord record =
            record_in<SlotRecord>(page->entries.front().values.front()).value_or(SlotRecord());
        tried += record.tries.size();
        for (const EventTries& tries : record.tries) {
            if (tries.crashes > 0) blamed.insert(tries.place.counter);
        }
    }
    std::set<std::uint64_t> running;
    for (std::size_t i = 0; i < slots; ++i) {
        const std::string& version = ann.works[i].events.front().id;
        running.insert(std::stoull(version.substr(version.rfind('.') + 1)));
    }
    CHECK(tried == in_flight_max);
    CHECK(blamed == running);
}

TEST_CASE("a redelivery is not prefetched, and does not starve", "[node][groups]") {
    Prefetching mesh;
    mesh.publish_rounds(8);
    Program ann = mesh.join_ahead(1);
    mesh.fill(ann);
    const GroupWork failed = mesh.next(ann);
    mesh.report(1, {.id = failed.id, .end = WorkEnd::retry});
    const auto is_again = [](const GroupWork& work) { return work.attempt > 1; };
    for (int i = 0; i < 40 && std::ranges::none_of(ann.works, is_again); ++i) mesh.work_for(ann, 1);
    const auto again = std::ranges::find_if(ann.works, is_again);
    REQUIRE(again != ann.works.end());
    CHECK(number_of(*again) == number_of(failed));
    CHECK(again - ann.works.begin() < std::ptrdiff_t{slots});
}

// Consumers that fail, return their deliveries and crash, on nodes that restart.
struct Unreliable : Prefetching {
    explicit Unreliable(std::uint64_t seed) : rng(seed, 0) {}

    void step(Program& program) {
        hear(program);
        most = std::max(most, program.works.size());
        for (const GroupWork& work : std::exchange(program.works, {})) {
            GroupReportAsk ask{{.id = work.id, .output = work.events.front().data}};
            if (rng.chance(1, 200)) ask = {{.id = work.id, .end = WorkEnd::failed}};
            if (rng.chance(1, 200)) ask = {{.id = work.id, .end = WorkEnd::released}, true};
            call(program.node, ask);
        }
    }

    void crash(Program& program) {
        const std::size_t index = program.node;
        if (rng.chance(1, 2)) {
            end_call(index, program.call);
        } else {
            kill(index);
            start(index);
            REQUIRE(is_ready_soon(index));
        }
        program = join_ahead(index);
    }

    Rng rng;
    std::size_t most = 0;
};

TEST_CASE("prefetched events come out once and in order through failures and crashes",
          "[node][groups][bulk]") {
    Unreliable mesh(GENERATE(range(std::uint64_t{1}, std::uint64_t{5})));
    mesh.publish_rounds(8);
    std::vector<Program> programs{mesh.join_ahead(1), mesh.join_ahead(2)};
    for (int round = 1; round <= 5000; ++round) {
        for (Program& program : programs) mesh.step(program);
        mesh.run(1ms);
        if (round == 20 || round == 60) mesh.crash(programs[mesh.rng.below(2)]);
        if (round % 250 == 0 && mesh.info(0).lag == 0) break;
    }
    mesh.run(1s);
    std::map<std::string, std::vector<std::string>> by_subject;
    for (const std::string& name : mesh.outputs(0)) {
        by_subject[name.substr(0, name.find('/'))].push_back(name);
    }
    std::map<std::string, std::vector<std::string>> wanted;
    for (std::int64_t number = 0; number < mesh.published; ++number) {
        const std::string subject = std::to_string(number % subjects);
        wanted[subject].push_back(subject + "/" + std::to_string(number));
    }
    const bool is_once_and_in_order = by_subject == wanted;
    CHECK(is_once_and_in_order);
    CHECK(mesh.most > slots);
}

TEST_CASE("a long backlog is not read to its end for every refill", "[node][groups][bulk]") {
    Prefetching mesh(1);
    mesh.publish_rounds(10 * SlotQueue::room / subjects, 1);
    const std::size_t before = mesh.fetched;
    Program ann = mesh.join(0, {.batch = 128, .slots = 1, .since_ms = 0});
    bool is_in_order = true;
    for (std::int64_t number = 0; number < mesh.published;) {
        const GroupWork work = mesh.next(ann);
        for (const CloudEvent& event : work.events) {
            is_in_order = event.data == Value(number++) && is_in_order;
        }
        mesh.finish(ann, work);
    }
    CHECK(is_in_order);
    CHECK(mesh.fetched - before < 3 * static_cast<std::size_t>(mesh.published));
}

TEST_CASE("the cached hash of a subject is that of the unpacked event", "[node][groups]") {
    std::vector<Value> all{Value(),
                           "text",
                           Value::Map{},
                           Value::Map{{"subject", 7}},
                           Value::Map{{"subject", ""}},
                           Value::Map{{"subject", std::string(300, 'x')}},
                           Value::Map{{"partitionkey", "key"}, {"subject", "a"}},
                           Value::Map{{"data", Value::Map{{"subject", "inner"}}}}};
    for (int i = 0; i < 5000; ++i) {
        all.emplace_back(Value::Map{{"data", Value::List{i}}, {"subject", std::to_string(i)}});
    }
    SubjectHashes hashes;
    const auto is_same = [&](const Value& each) {
        return hashes.of(value_bytes(each)) == subject_of(each);
    };
    CHECK(std::ranges::all_of(all, is_same));
    CHECK(std::ranges::all_of(all, is_same));
}

}  // namespace
}  // namespace starling::node::group_prefetch_test
