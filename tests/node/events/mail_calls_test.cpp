// The calls of the mail service: what they read, and what an acknowledgement commits.
#include "crdt/event_log.hpp"
#include "node/calls/mail.hpp"
#include "tests/node/calling_village.hpp"

#include <set>
#include <string>
#include <vector>

namespace starling::node::mail_calls_test {
namespace {

using namespace std::chrono_literals;
using Ids = std::vector<std::string>;

struct Mailroom : CallingVillage {
    using CallingVillage::CallingVillage;

    void send(const std::string& id, const std::string& sender = "ann") {
        value(0, MailSendAsk{{"bob", id, id}, {.agent = sender}});
    }

    // Messages m0, m1 and so on, in one turn.
    void send_many(std::size_t count, const std::string& to) {
        CallId last;
        for (std::size_t i = 0; i < count; ++i) {
            last = call(0, MailSendAsk{{to, "text", "m" + std::to_string(i)}, {.agent = "ann"}});
        }
        REQUIRE(answer<Published>(last));
    }

    MailDelivery delivery(CallId reader, std::size_t number) {
        const auto next = answer<MailDelivery>(reader, number);
        REQUIRE(next);
        return *next;
    }

    Ids ids(MailQuery query, std::size_t index = 0) {
        Ids all;
        for (bool more = true; more;) {
            const MailPage page = value(index, MailListAsk{query});
            for (const Mail& each : page.messages) all.push_back(each.id);
            query.after = page.last;
            more = page.more;
        }
        return all;
    }

    MailState state(const std::string& id) { return value(0, MailFindAsk{{id}}).state; }

    void fail(const MailDelivery& each, WorkEnd end = WorkEnd::failed) {
        CHECK(value(0, MailReportAsk{each.work, {.end = end, .reason = "bad input"}}).counts);
    }

    void restart(std::size_t index) {
        kill(index);
        start(index);
        await_ready(index);
    }
};

TEST_CASE("the reads for one message do not depend on the messages to other agents",
          "[node][mail]") {
    const auto reads_beside = [](std::size_t others) {
        Mailroom room(1);
        room.send("wanted");
        room.send_many(others, "cid");
        room.run(10ms);
        const std::size_t before = room.fetched;
        CHECK(room.value(0, MailFindAsk{{"wanted"}}).to == "bob");
        CHECK(room.ids({"bob"}) == Ids{"wanted"});
        CHECK(room.error(0, MailFindAsk{{"missing"}}).name == "message_missing");
        return room.fetched - before;
    };
    CHECK(reads_beside(10) == reads_beside(1'000));
}

TEST_CASE("a listing comes in pages, and leaves out what is read on request", "[node][mail]") {
    Mailroom room(1);
    room.send_many(520, "bob");
    room.value(0, MailReadAsk{{"m1", "bob"}});
    const Ids all = room.ids({.agent = "bob", .max = 100});
    REQUIRE(all.size() == 520);
    CHECK(all.back() == "m519");
    const Ids unread = room.ids({.agent = "bob", .unread = true, .max = 100});
    REQUIRE(unread.size() == 519);
    CHECK(unread[1] == "m2");
    CHECK(room.error(0, MailListAsk{{.agent = "bob", .after = "7"}}).name == "invalid");
}

TEST_CASE("a page of large messages ends early", "[node][mail]") {
    Mailroom room(1);
    for (int i = 0; i < 5; ++i) {
        room.value(0, MailSendAsk{{"bob", std::string(60'000, 'x')}, {.agent = "ann"}});
    }
    CHECK(room.value(0, MailListAsk{{"bob"}}).messages.size() == 3);
    const Ids ids = room.ids({"bob"});
    CHECK(std::set(ids.begin(), ids.end()).size() == 5);  // the node gave each its own id
}

TEST_CASE("a listing waits for the first message to its own agent", "[node][mail]") {
    Mailroom room(1);
    CHECK(room.value(0, MailListAsk{{.agent = "bob", .wait = 100ms}}).messages.empty());
    const CallId waiting = room.call(0, MailListAsk{{.agent = "bob", .wait = 10s}});
    room.send_many(1, "cid");
    room.run(100ms);
    CHECK(room.answers(waiting).empty());
    room.send("wake");
    CHECK(room.answer<MailPage>(waiting)->messages.at(0).id == "wake");
}

TEST_CASE("an acknowledgement by id commits checkpoint, receipt and reply together",
          "[node][mail]") {
    Mailroom room(3);
    room.send("first");
    room.send("second");
    room.deaf = {1, 2};
    CHECK_FALSE(room.result(0, MailReadAsk{{"first", "bob"}, Value("lost")}));
    CHECK(room.state("first") == MailState::kept);
    CHECK(room.ids({"ann"}).empty());
    room.deaf = {};
    room.run(5s);
    CHECK(room.value(0, MailReadAsk{{"second", "bob"}, Value("yes")}).state == MailState::answered);
    CHECK(room.state("second") == MailState::answered);
    CHECK(room.value(0, MailReadAsk{{"second", "bob"}}).state == MailState::answered);
    CHECK(room.error(0, MailReadAsk{{"second", "bob"}, Value("no")}).name == "conflict");
    CHECK(room.value(0, MailListAsk{{"ann"}}).messages.back().data == Value("yes"));
}

TEST_CASE("readers acknowledge after restarts without a redelivery", "[node][mail]") {
    Mailroom room(3);
    const CallId one = room.call(1, MailReceiveAsk{"bob"});
    const CallId other = room.call(2, MailReceiveAsk{"bob"});
    room.run(500ms);
    for (int i = 0; i < 12; ++i) room.send("m" + std::to_string(i), "s" + std::to_string(i));
    const MailDelivery first = room.delivery(one, 1);
    const MailDelivery second = room.delivery(other, 1);
    room.restart(1);
    room.restart(2);
    CHECK(room.value(1, MailReportAsk{first.work, {.reply = "yes"}}).counts);
    CHECK(room.value(2, MailReportAsk{second.work}).counts);
    CHECK(room.value(1, MailReportAsk{first.work, {.reply = "again"}}).counts);
    std::set<std::string> seen{first.message.id, second.message.id};
    const CallId next = room.call(1, MailReceiveAsk{"bob"});
    for (std::size_t number = 1; number <= 10; ++number) {
        const MailDelivery each = room.delivery(next, number);
        CHECK(seen.insert(each.message.id).second);
        room.value(1, MailReportAsk{each.work});
    }
    CHECK(room.ids({.agent = "bob", .unread = true}, 1).empty());
    CHECK(room.ids({first.message.sender}, 1).size() == 1);
}

TEST_CASE("a message that is acknowledged by id frees its reader", "[node][mail]") {
    Mailroom room(1);
    room.send("first");
    room.send("second");
    const CallId reader = room.call(0, MailReceiveAsk{"bob"});
    CHECK(room.delivery(reader, 1).message.id == "first");
    room.value(0, MailReadAsk{{"first", "bob"}});
    CHECK(room.delivery(reader, 2).message.id == "second");
}

TEST_CASE("a redelivery is dropped when the first delivery is acknowledged", "[node][mail]") {
    Mailroom room(3);
    room.send("first");
    room.send("second");
    const CallId reader = room.call(1, MailReceiveAsk{"bob"});
    const MailDelivery first = room.delivery(reader, 1);
    // The group forgets the delivery and repeats it, as it does after a rebalance.
    const WorkReport lost{first.work.substr(0, first.work.find('-')), WorkEnd::retry};
    REQUIRE(room.value(1, GroupReportAsk{lost}).counts);
    room.run(200ms);
    CHECK(room.value(1, MailReportAsk{first.work}).counts);
    CHECK(room.delivery(reader, 2).message.id == "second");
}

TEST_CASE("a failing message backs off, and is undeliverable after its last attempt",
          "[node][mail]") {
    Mailroom room(1);
    room.send("first");
    room.send("second");
    const CallId reader = room.call(0, MailReceiveAsk{"bob", {.max_attempts = 3, .backoff = 1s}});
    room.fail(room.delivery(reader, 1));
    room.run(500ms);
    CHECK(room.answers(reader).size() == 2);
    room.value(0, MailReportAsk{room.delivery(reader, 2).work, {.end = WorkEnd::retry}});
    CHECK(room.delivery(reader, 3).failures == 1);  // a retry costs no attempt
    room.fail(room.delivery(reader, 3));
    room.run(1500ms);
    CHECK(room.answers(reader).size() == 4);
    CHECK(room.state("first") == MailState::delivered);
    room.fail(room.delivery(reader, 4));
    CHECK(room.delivery(reader, 5).message.id == "second");
    room.restart(0);
    const Mail first = room.value(0, MailListAsk{{"bob"}}).messages.at(0);
    CHECK(first.state == MailState::undeliverable);
    CHECK(first.failure == "bad input");
    CHECK(room.error(0, MailReadAsk{{"first", "bob"}, Value("late")}).name == "conflict");
    CHECK(room.delivery(room.call(0, MailReceiveAsk{"bob"}), 1).message.id == "second");
}

TEST_CASE("without a limit on attempts, a failing message is given up when it expires",
          "[node][mail]") {
    Mailroom room(1);
    room.value(0, MailSendAsk{{"bob", "text", "first", "", 10s}, {.agent = "ann"}});
    room.send("second");
    const CallId reader = room.call(0, MailReceiveAsk{"bob", {.backoff = 0s}});
    for (std::size_t number = 1; number < 12; ++number) room.fail(room.delivery(reader, number));
    room.run(10s);
    room.fail(room.delivery(reader, 12));
    CHECK(room.delivery(reader, 13).message.id == "second");
    CHECK(room.value(0, MailFindAsk{{"first"}}).failure ==
          "it expired, and last failed with: bad input");
}

TEST_CASE("a message that expires while it waits is not delivered", "[node][mail]") {
    Mailroom room(1);
    room.value(0, MailSendAsk{{"bob", "text", "retried", "", 2s}, {.agent = "ann"}});
    room.value(0, MailSendAsk{{"bob", "text", "queued", "", 2s}, {.agent = "ann"}});
    room.send("last");
    const CallId reader = room.call(0, MailReceiveAsk{"bob", {.backoff = 3s}});
    room.fail(room.delivery(reader, 1));
    room.run(4s);
    CHECK(room.delivery(reader, 2).message.id == "last");
    CHECK(room.value(0, MailFindAsk{{"retried"}}).failure ==
          "it expired, and last failed with: bad input");
    CHECK(room.value(0, MailFindAsk{{"queued"}}).failure == "it expired");
}

TEST_CASE("a redelivery that expires while it is held back is dropped", "[node][mail]") {
    Mailroom room(1);
    room.value(0, MailSendAsk{{"bob", "text", "first", "", 2s}, {.agent = "ann"}});
    room.send("second");
    const CallId reader = room.call(0, MailReceiveAsk{"bob"});
    const MailDelivery first = room.delivery(reader, 1);
    const WorkReport lost{first.work.substr(0, first.work.find('-')), WorkEnd::retry};
    REQUIRE(room.value(0, GroupReportAsk{lost}).counts);
    room.run(3s);
    room.value(0, MailReportAsk{first.work, {.end = WorkEnd::released}});
    CHECK(room.delivery(reader, 2).message.id == "second");
    CHECK(room.state("first") == MailState::undeliverable);
}

TEST_CASE("a rejection is committed even after the node has restarted", "[node][mail]") {
    Mailroom room(1);
    room.send("first");
    const MailDelivery first = room.delivery(room.call(0, MailReceiveAsk{"bob"}), 1);
    room.restart(0);
    const MailReport with_reply{WorkEnd::reject, Value("no")};
    CHECK(room.error(0, MailReportAsk{first.work, with_reply}).name == "mail_malformed");
    room.fail(first, WorkEnd::reject);
    CHECK(room.value(0, MailFindAsk{{"first"}}).failure == "bad input");
    CHECK(room.ids({.agent = "bob", .unread = true}).empty());
}

TEST_CASE("a mailbox without a reader takes any number of acknowledgements", "[node][mail][bulk]") {
    Mailroom room(1);
    room.send_many(600, "bob");
    for (int i = 0; i < 600; ++i) {
        if (i != 530) room.value(0, MailReadAsk{{"m" + std::to_string(i), "bob"}});
    }
    const CallId reader = room.call(0, MailReceiveAsk{"bob"});
    const MailDelivery left = room.delivery(reader, 1);
    CHECK(left.message.id == "m530");
    room.value(0, MailReportAsk{left.work});
    room.run(100ms);
    CHECK(room.answers(reader).size() == 2);
}

TEST_CASE("at most 512 messages are acknowledged ahead of an unread one", "[node][mail][bulk]") {
    Mailroom room(1);
    room.send_many(514, "bob");
    for (int i = 1; i <= 512; ++i) room.value(0, MailReadAsk{{"m" + std::to_string(i), "bob"}});
    CHECK(room.error(0, MailReadAsk{{"m513", "bob"}}).name == "overloaded");
    room.value(0, MailReadAsk{{"m0", "bob"}});
    CHECK(room.result(0, MailReadAsk{{"m513", "bob"}}));
}

TEST_CASE("messages with the same id have their own states", "[node][mail]") {
    Mailroom room(1);
    room.send("report", "ann");
    room.send("report", "cid");
    CHECK(room.value(0, MailReadAsk{{"report", "bob", "cid"}}).sender == "cid");
    CHECK(room.value(0, MailReadAsk{{"report", "bob"}}).sender == "ann");
    room.skip(3h);
    room.send("another");
    room.send("report", "ann");
    CHECK(room.ids({.agent = "bob", .unread = true}) == Ids{"another", "report"});
}

// The end of the log as older versions stored it.
struct OlderEnd {
    std::uint64_t events = 0;

    void encode(Writer& out) const { write_fields(out, events, 1'000U, 0U); }
};

TEST_CASE("messages that an older version stored are found", "[node][mail]") {
    Mailroom room(1);
    room.send("first");
    room.send("second");
    room.value(0, MailReadAsk{{"first", "bob"}});
    room.kill(0);
    Effects older;
    older.trim(Table::event_times, crdt::event_index_key(0, {}), crdt::end_of(0));
    older.persist(Table::event_volumes, crdt::key_of(~std::uint64_t{0}), OlderEnd{3});
    room.shelf(0).take(older);
    room.start(0);
    room.await_ready(0);
    CHECK(room.ids({.agent = "bob", .unread = true}) == Ids{"second"});
    room.restart(0);
    CHECK(room.state("first") == MailState::read);
}

}  // namespace
}  // namespace starling::node::mail_calls_test
