// Consumer groups and mailboxes do not wait for round trips that their guarantees do not need.
#include "node/calls/mail.hpp"
#include "node/services/groups/records/group_records.hpp"
#include "tests/node/group_mesh.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <vector>

namespace starling::node::group_pipelining_test {
namespace {

using namespace std::chrono_literals;
using group_mesh::Mesh;
using group_mesh::Program;
using Texts = std::vector<std::string>;

// A consumer on node 0 that has committed a0, so that it owns the partition of the subject.
Program settled_consumer(Mesh& mesh) {
    Program ann = mesh.join(0);
    mesh.publish(0, "a", 0);
    mesh.work_on({&ann}, 50ms);
    return ann;
}

TEST_CASE("a subject's events are delivered while an earlier commit is in progress",
          "[node][groups]") {
    Mesh mesh(3);
    Program ann = settled_consumer(mesh);
    mesh.lost = {Kind::accepted};
    for (int number = 1; number < 5; ++number) mesh.publish(0, "a", number);
    mesh.work_on({&ann}, 50ms);
    CHECK(mesh.handled == Texts{"a0", "a1", "a2", "a3", "a4"});
    CHECK(mesh.outputs(1) == Texts{"a0"});
    mesh.lost.clear();
    mesh.work_on({&ann}, 1s);
    CHECK(mesh.handled.size() == 5);
    CHECK(mesh.outputs(1) == mesh.handled);
}

TEST_CASE("the events of a backlog are not read from the disk one by one", "[node][groups]") {
    Mesh mesh(3);
    Program ann = settled_consumer(mesh);
    for (int number = 1; number <= 100; ++number) mesh.publish(0, "a", number);
    mesh.run(50ms);
    mesh.fetched = 0;
    for (int number = 1; number <= 100; ++number) {
        const GroupWork work = mesh.next(ann);
        CHECK(work.events.at(0).data == Value(number));
        mesh.finish(ann, work);
    }
    CHECK(mesh.fetched < 100);
}

TEST_CASE("a partition stops delivering while its commit is overdue", "[node][groups]") {
    Mesh mesh(3);
    Program ann = settled_consumer(mesh);
    mesh.lost = {Kind::accepted};
    mesh.publish(0, "a", 1);
    mesh.work_on({&ann}, 1100ms);
    for (int number = 2; number < 20; ++number) mesh.publish(0, "a", number);
    mesh.work_on({&ann}, 1s);
    CHECK(mesh.handled == Texts{"a0", "a1"});
    mesh.lost.clear();
    mesh.work_on({&ann}, 5s);
    CHECK(mesh.handled.size() == 20);
    CHECK(mesh.outputs(1) == mesh.handled);
}

TEST_CASE("a partition does not deliver again between commits that fail", "[node][groups]") {
    Mesh mesh(3);
    Program ann = settled_consumer(mesh);
    mesh.lost = {Kind::accept};
    mesh.publish(0, "a", 1);
    mesh.work_on({&ann}, 1100ms);
    mesh.publish(0, "a", 2);
    mesh.work_on({&ann}, 12s);
    REQUIRE(mesh.outputs(1) == Texts{"a0"});
    CHECK(mesh.handled == Texts{"a0", "a1"});
    mesh.lost.clear();
    mesh.work_on({&ann}, 6s);
    CHECK(mesh.outputs(1) == Texts{"a0", "a1", "a2"});
}

TEST_CASE("a node that has lost its quorum starts no events, which others may have handled",
          "[node][groups]") {
    Mesh mesh(3);
    Program ann = settled_consumer(mesh);
    for (int number = 1; number < 4; ++number) mesh.publish(0, "a", number);
    const GroupWork slow = mesh.next(ann);
    mesh.deaf = {0};
    mesh.run(4s);
    mesh.finish(ann, slow, slow.events.front().data);
    mesh.work_on({&ann}, 1s);
    CHECK(mesh.handled == Texts{"a0"});
    mesh.deaf.clear();
    mesh.work_on({&ann}, 10s);
    CHECK(mesh.outputs(1) == Texts{"a0", "a1", "a2", "a3"});
}

TEST_CASE("a report is confirmed before its replication only if several voters have it",
          "[node][groups]") {
    const std::size_t nodes = GENERATE(2U, 3U);  // two nodes have one voter
    Mesh mesh(nodes);
    Program ann = settled_consumer(mesh);
    mesh.publish(0, "a", 1);
    const WorkReport report{.id = mesh.next(ann).id, .agreed = true};
    mesh.starved = {1, 2};
    const CallId call = mesh.call(0, GroupReportAsk{report});
    mesh.run(50ms);
    CHECK(mesh.answers(call).empty() == (nodes == 2));
    mesh.starved.clear();
    CHECK(mesh.answer<WorkReported>(call).value().counts);
}

TEST_CASE("a mailbox keeps replies in its record until a second node has them", "[node][mail]") {
    Mesh mesh(3);
    constexpr std::size_t count = 6;
    for (std::size_t number = 0; number < count; ++number) {
        const MailSendAsk send{{"bob", static_cast<int>(number)}, {.agent = "ann"}};
        REQUIRE(mesh.ask<Published>(0, send));
    }
    const CallId reader = mesh.call(0, MailReceiveAsk{"bob"});
    mesh.run(50ms);
    mesh.starved = {1, 2};
    const BootTime began = mesh.now().boot_time;
    for (std::size_t number = 0; number < count; ++number) {
        const MailDelivery delivery = mesh.answer<MailDelivery>(reader, number + 1).value();
        const MailReportAsk report{delivery.work, {.reply = delivery.message.data}};
        CHECK(mesh.ask<WorkReported>(0, report).value().counts);
    }
    CHECK(mesh.now().boot_time - began < 100ms);
    mesh.kill(0);  // only the voters' record has the replies
    mesh.starved.clear();
    mesh.run(3s);
    CHECK(mesh.outputs(1, mail_type("ann")) ==
          Texts{"bob0", "bob1", "bob2", "bob3", "bob4", "bob5"});
}

TEST_CASE("a consumer that leaves commits and releases its partition in one write",
          "[node][groups]") {
    Mesh mesh(3);
    Program ann = settled_consumer(mesh);
    mesh.publish(0, "a", 1);
    const GroupWork work = mesh.next(ann);
    mesh.call(0, GroupDrainAsk{ann.id});
    mesh.join(1);
    mesh.run(50ms);
    const std::size_t writes = mesh.traced(Event::register_changed);
    mesh.finish(ann, work, 1);
    mesh.run(50ms);
    CHECK(mesh.traced(Event::slot_lost) == 1);
    CHECK(mesh.traced(Event::register_changed) == writes + 1);
    CHECK(mesh.outputs(1) == Texts{"a0", "a1"});
}

}  // namespace
}  // namespace starling::node::group_pipelining_test
