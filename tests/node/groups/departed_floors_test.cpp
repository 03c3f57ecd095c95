// Removed nodes and unused mailboxes leave the records of groups.
#include "node/services/groups/records/departed_floors.hpp"

#include "node/calls/mail.hpp"
#include "node/calls/removals.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "tests/node/group_mesh.hpp"

#include <catch2/catch.hpp>

#include <set>
#include <string>

namespace starling::node::departed_floors_test {
namespace {

using namespace std::chrono_literals;
using group_mesh::Program;

constexpr std::size_t visitor = 3;
constexpr int visitors = 16;  // a page needs so many

struct Fleet : group_mesh::Mesh {
    Fleet() : Mesh(4) { leave(); }

    void leave() {
        REQUIRE(ask<Done>(visitor, LeaveForeverAsk{}));
        kill(visitor);
    }

    // Each visitor is a new node, which acts once and leaves for ever.
    void receive_visitors(const std::function<void(int)>& act) {
        for (int number = 0; number < visitors; ++number) {
            replace(visitor);
            REQUIRE(is_ready_soon(visitor));
            act(number);
            leave();
        }
    }

    void await_page() {
        run(5s);  // the last writes of the visitors reach every node
        for (int look = 0; look < 2; ++look) skip(11min);
        run(3s);  // the voters have to respond again
        REQUIRE(run_until([&] { return keys_under("starling/departed/").size() == 1; }));
    }

    std::vector<Entry> keys_under(const std::string& prefix) {
        return ask<EntryPage>(1, ListAsk{prefix, ""}).value().entries;
    }

    Checkpoint checkpoint(const std::string& group, const std::string& subject) {
        const std::string key = slot_key(group, slot_of(Value::Map{{"subject", subject}}));
        const EntryPage page = ask<EntryPage>(1, GetAsk{key, {}}).value();
        return record_in<SlotRecord>(page.entries.at(0).value()).value().checkpoint;
    }

    void send(std::size_t index, const std::string& id, Duration keep = Letter().keep) {
        REQUIRE(ask<Published>(index, MailSendAsk{{"bob", id, id, "", keep}, {.agent = "ann"}}));
        run(20ms);
    }

    void acknowledge(const std::string& id, const std::optional<Value>& reply = {}) {
        REQUIRE(ask<Mail>(0, MailReadAsk{{id, "bob"}, reply}));
    }

    // The ids of the messages that a new reader gets. It acknowledges them.
    std::vector<std::string> read_mail(const std::string& agent) {
        std::vector<std::string> ids;
        const CallId reader = call(2, MailReceiveAsk{agent});
        for (std::size_t heard = 0; run_until([&] { return answers(reader).size() > heard; }, 2s);
             ++heard) {
            const MailDelivery delivery = answer<MailDelivery>(reader, heard).value();
            if (delivery.work.empty()) continue;
            const Mail& mail = delivery.message;
            ids.push_back(mail.reply_to.empty() ? mail.id : mail.reply_to);
            REQUIRE(ask<WorkReported>(2, MailReportAsk{delivery.work}));
        }
        end_call(2, reader);
        run(200ms);
        return ids;
    }
};

TEST_CASE("a checkpoint drops the floors of removed nodes, and repeats none of their events",
          "[node][departed]") {
    Fleet fleet;
    Program consumer = fleet.join(0);
    const bool lags = GENERATE(false, true);
    if (lags) fleet.end_call(0, consumer.call);
    fleet.receive_visitors([&](int number) {
        fleet.publish(visitor, "a", number);
        if (!lags) fleet.work_on({&consumer}, 30ms);
    });
    fleet.await_page();
    if (lags) consumer = fleet.join(0);
    fleet.publish(0, "a", visitors);
    fleet.work_on({&consumer});
    const Checkpoint checkpoint = fleet.checkpoint("team", "a");
    CHECK(checkpoint.departed == 1);
    CHECK(checkpoint.floors.size() == 2);

    fleet.end_call(0, consumer.call);
    fleet.replace(visitor);
    REQUIRE(fleet.is_ready_soon(visitor));
    Program successor = fleet.join(visitor);
    Program other = fleet.join(visitor, {.group = "new", .out = "other"});
    fleet.work_on({&successor, &other}, 3s);
    CHECK(fleet.handled.size() == visitors + 1);
    CHECK(std::set(fleet.handled.begin(), fleet.handled.end()).size() == visitors + 1);
    CHECK(fleet.info(visitor).lag == 0);
}

TEST_CASE("an unfinished event of a removed node keeps its checkpoint from passing the page",
          "[node][departed]") {
    Fleet fleet;
    fleet.end_call(0, fleet.join(0).call);
    fleet.receive_visitors([&](int number) { fleet.publish(visitor, "a", number); });
    fleet.await_page();
    Program consumer = fleet.join(0);
    for (int number = 0; number < visitors - 1; ++number)
        fleet.finish(consumer, fleet.next(consumer));
    fleet.run(1s);
    CHECK(fleet.checkpoint("team", "a").departed == 0);
    CHECK(fleet.info(1).lag == 1);
    fleet.finish(consumer, fleet.next(consumer));
    fleet.run(1s);
    CHECK(fleet.checkpoint("team", "a").floors.empty());
    CHECK(fleet.info(1).lag == 0);
}

TEST_CASE("a mailbox that is acknowledged by id drops the floors of removed nodes",
          "[node][departed]") {
    Fleet fleet;
    fleet.receive_visitors([&](int number) { fleet.send(visitor, std::to_string(number)); });
    fleet.await_page();
    const int unread = GENERATE(-1, 3);
    for (int number = visitors; number < 70; ++number) fleet.send(0, std::to_string(number));
    for (int number = 0; number < 70; ++number) {
        if (number != unread) fleet.acknowledge(std::to_string(number));
    }
    CHECK(fleet.checkpoint("mail:bob", "ann").departed == (unread < 0 ? 1U : 0U));
    CHECK(fleet.read_mail("bob").size() == (unread < 0 ? 0U : 1U));
}

TEST_CASE("an empty mailbox is forgotten after 30 to 37 days, and can be used again",
          "[node][departed]") {
    Fleet fleet;
    const auto pass_days = [&](int days) {
        for (int day = 0; day < days; ++day) fleet.skip(24h);
    };
    for (const std::string id : {"first", "second"}) {
        fleet.send(0, id);
        fleet.acknowledge(id, "reply");
        CHECK(fleet.read_mail("ann") == std::vector{id});
        fleet.publish(0, "a", 1);  // a newer segment lets the messages' segment expire
        pass_days(29);
        CHECK(fleet.keys_under("starling/group/mail:bob").size() == 2);
        pass_days(10);
        CHECK(fleet.keys_under("starling/group/mail:").empty());
        std::size_t streams = 0;
        fleet.shelf(2).scan(Table::event_streams, [&](ByteView, ByteView) { ++streams; });
        CHECK(streams == 0);
    }
}

TEST_CASE("a mailbox with an unread message or a reader is not forgotten", "[node][departed]") {
    Fleet fleet;
    fleet.send(0, "read");
    fleet.acknowledge("read");
    const bool has_reader = GENERATE(false, true);
    if (has_reader) REQUIRE(fleet.answer<MailDelivery>(fleet.call(1, MailReceiveAsk{"bob"})));
    if (!has_reader) fleet.send(0, "waits", 100 * 24h);
    for (int day = 0; day < 40; ++day) fleet.skip(24h);
    CHECK_FALSE(fleet.keys_under("starling/group/mail:bob").empty());
    if (!has_reader) CHECK(fleet.read_mail("bob") == std::vector<std::string>{"waits"});
}

TEST_CASE("a group can be created beside more than a thousand mailboxes", "[node][departed]") {
    group_mesh::Mesh mesh(1);
    for (const bool reads : {false, true}) {
        CallId last;
        for (int number = 0; number < 1010; ++number) {
            const std::string pod = "pod" + std::to_string(number);
            last = reads ? mesh.call(0, MailReadAsk{{pod, pod}})
                         : mesh.call(0, MailSendAsk{{pod, 1, pod}, {.agent = "ann"}});
            if (reads) REQUIRE(mesh.answer<Mail>(last));
        }
        mesh.run(100ms);
    }
    mesh.publish(0, "a", 1);
    Program consumer = mesh.join(0);
    mesh.publish(0, "a", 2);
    mesh.work_on({&consumer});
    CHECK(mesh.handled == std::vector<std::string>{"a2"});
}

}  // namespace
}  // namespace starling::node::departed_floors_test
