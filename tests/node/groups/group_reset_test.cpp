// A reset replays the dead letters since its time, and keeps the older ones.
#include "node/services/groups/records/group_records.hpp"
#include "tests/node/group_mesh.hpp"

namespace starling::node::group_reset_test {
namespace {

using namespace std::chrono_literals;
using group_mesh::Program;

// The group has `count` dead letters from before `middle`, and as many from after it.
struct Rejecting : group_mesh::Mesh {
    explicit Rejecting(std::size_t count) : Mesh(1) {
        ann = join(0);
        add_letters(count, 1);
        skip(5min);
        middle = wall_ms(now().wall);
        add_letters(count, 2);
    }

    void add_letters(std::size_t count, int data) {
        for (std::size_t number = 0; number < count; ++number) {
            publish(0, "a", data);
            reject_next();
        }
        run(100ms);
    }

    void reject_next() {
        report(0, {.id = next(ann).id, .end = WorkEnd::reject, .reason = std::string(100, 'x')});
    }

    void stop_consumer() {
        end_call(0, ann.call);
        run(100ms);
    }

    Result<GroupChanged> reset(std::uint64_t since_ms) {
        return ask<GroupChanged>(0, GroupResetAsk{"team", since_ms});
    }

    void check_handles(std::size_t count, const std::string& name) {
        work_on({&ann}, 1s);
        CHECK(std::exchange(handled, {}) == std::vector(count, name));
    }

    // After a reset to `middle`.
    void check_older_remain(std::size_t count) {
        check_handles(count, "a2");
        CHECK(ask<RejectedPage>(0, DeadEventsAsk{}).value().events.size() == count);
        CHECK(ask<GroupChanged>(0, GroupRequeueAsk{"team"}).value().events == count);
        check_handles(count, "a1");
        CHECK(info(0).dead == 0);
        CHECK(info(0).lag == 0);
    }

    Program ann;
    std::uint64_t middle = 0;
};

TEST_CASE("a reset keeps the dead letters that it does not replay", "[node][groups]") {
    const std::size_t count = GENERATE(1U, 50U);  // in the record, and in a page
    const bool has_consumer = GENERATE(true, false);
    Rejecting mesh(count);
    if (!has_consumer) mesh.stop_consumer();
    REQUIRE(mesh.reset(mesh.middle));
    CHECK(mesh.info(0).dead == count);
    CHECK(mesh.info(0).lag == count);
    if (!has_consumer) mesh.ann = mesh.join(0);
    mesh.check_older_remain(count);
}

TEST_CASE("a reset compares the times that events show after a clock was ahead", "[node][groups]") {
    Rejecting mesh(0);
    mesh.clock_leads[0] = 5h;
    mesh.publish(0, "a", 2);
    mesh.check_handles(1, "a2");
    mesh.clock_leads.clear();
    mesh.skip(2min);
    mesh.publish(0, "a", 0);
    mesh.check_handles(1, "a0");
    mesh.add_letters(1, 1);
    REQUIRE(mesh.reset(wall_ms(mesh.now().wall)));
    mesh.check_older_remain(1);
}

TEST_CASE("a replayed event that fails again is one dead letter", "[node][groups]") {
    Rejecting mesh(50);
    REQUIRE(mesh.reset(mesh.middle));
    for (int number = 0; number < 50; ++number) mesh.reject_next();
    mesh.run(500ms);
    REQUIRE(mesh.reset(wall_ms(mesh.now().wall)));
    CHECK(mesh.info(0).dead == 100);
    CHECK(mesh.ask<GroupChanged>(0, GroupRequeueAsk{"team"}).value().events == 100);
    mesh.work_on({&mesh.ann}, 1s);
    CHECK(mesh.handled.size() == 100);
}

TEST_CASE("requeued dead letters are delivered once after a reset", "[node][groups]") {
    const bool has_consumer = GENERATE(true, false);
    Rejecting mesh(1);
    if (!has_consumer) mesh.stop_consumer();
    REQUIRE(mesh.ask<GroupChanged>(0, GroupRequeueAsk{"team"}));
    const GroupWork abandoned = has_consumer ? mesh.next(mesh.ann) : GroupWork();
    REQUIRE(mesh.reset(mesh.middle));
    CHECK_FALSE(mesh.finish(mesh.ann, abandoned));
    if (!has_consumer) mesh.ann = mesh.join(0);
    mesh.work_on({&mesh.ann}, 2s);
    std::ranges::sort(mesh.handled);
    CHECK(mesh.handled == std::vector<std::string>{"a1", "a2"});
}

TEST_CASE("a reset finds the times of dead letters that were stored without one in the log",
          "[node][groups]") {
    Rejecting mesh(1);
    mesh.stop_consumer();
    const auto records = mesh.ask<EntryPage>(0, ListAsk{"starling/group/team/", ""}).value();
    mesh.kill(0);
    std::size_t undated = 0;
    for (const Entry& entry : records.entries) {
        const Bytes before = *entry.value().as<Value::Bytes>();
        SlotRecord slot = record_in<SlotRecord>(entry.value()).value();
        for (DeadEvent& letter : slot.dead) {
            letter.published_ms = 0;
            while (encoded(slot).size() < before.size()) letter.why += 'x';
            ++undated;
        }
        mesh.replace_stored(0, before, encoded(slot));
    }
    REQUIRE(undated == 2);
    mesh.start(0);
    REQUIRE(mesh.is_ready_soon(0));

    REQUIRE(mesh.reset(mesh.middle));
    mesh.ann = mesh.join(0);
    mesh.check_older_remain(1);
}

}  // namespace
}  // namespace starling::node::group_reset_test
