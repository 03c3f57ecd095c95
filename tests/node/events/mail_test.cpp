// Messages: an event for one agent, confirmed once, with receipts that are true.
#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include "node/services/events/event_values.hpp"
#include "tests/node/village.hpp"
#include <starling/mail.hpp>

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>
#include <vector>

namespace starling::node::mail_test {
namespace {

using namespace std::chrono_literals;

struct Post : Village {
    explicit Post(std::size_t count) : Village(count) {
        const bool are_ready = run_until([&] { return is_whole(count); });
        REQUIRE(are_ready);
    }

    bool is_whole(std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) {
            if (!node(i).ready()) return false;
        }
        return true;
    }

    Result<Written> send(std::size_t index, const std::string& sender, const std::string& to,
                         const std::string& text, const std::string& agent) {
        const Publication event{.type = mail_type(to), .data = text, .subject = sender, .id = text};
        WriteAsk ask{{WriteStep::publish(event)}};
        ask.options.agent = agent;
        return ask_for(index, ask);
    }

    Result<Written> ask_for(std::size_t index, const WriteAsk& write) {
        return ask<Written>(index, write);
    }

    // The n-th message that a program gets; the first answer says that it is a member.
    GroupWork message(CallId program, std::size_t number) {
        const auto work = answer<GroupWork>(program, number);
        REQUIRE(work);
        REQUIRE(work->events.size() == 1);
        return *work;
    }

    std::vector<CloudEvent> events(std::size_t index, const std::string& type) {
        EventQuery query;
        query.type = type;
        query.since_ms = 0;
        const auto page = ask<EventPage>(index, EventsAsk{query});
        REQUIRE(page);
        return page->events;
    }

    std::vector<Mail> box(std::size_t index, const std::string& agent) {
        std::vector<Mail> mail;
        for (const CloudEvent& event : events(index, mail_type(agent))) {
            mail.push_back(mail_of(event));
        }
        apply_receipts(mail, events(index, receipt_type(agent)));
        return mail;
    }

    // Waits until the message has this state at a node.
    bool becomes(std::size_t index, const std::string& agent, std::size_t number, MailState state) {
        return run_until([&] { return box(index, agent).at(number).state == state; });
    }
};

TEST_CASE("a message waits for its agent, and its sender learns what became of it",
          "[node][mail]") {
    Post post(3);
    REQUIRE(post.send(0, "ann", "bob", "look", "ann"));
    REQUIRE(post.send(0, "ann", "bob", "approve", "ann"));
    post.run(500ms);
    CHECK(post.box(0, "bob").front().state == MailState::kept);
    const CallId bob = post.call(2, GroupServeAsk{mailbox("bob")});
    const GroupWork first = post.message(bob, 1);
    CHECK(first.events.front().data == Value("look"));
    CHECK(post.becomes(0, "bob", 0, MailState::delivered));
    CHECK(post.box(0, "bob").back().state == MailState::kept);
    CHECK(post.ask<WorkReported>(2, GroupReportAsk{{.id = first.id, .agreed = true}})->counts);
    CHECK(post.becomes(0, "bob", 0, MailState::read));
    const GroupWork second = post.message(bob, 2);
    WorkReport reply{.id = second.id, .output = Value("approved"), .agreed = true};
    CHECK(post.ask<WorkReported>(2, GroupReportAsk{reply})->counts);
    CHECK(post.becomes(0, "bob", 1, MailState::answered));
    const CallId ann = post.call(1, GroupServeAsk{mailbox("ann")});
    const Mail answer = mail_of(post.message(ann, 1).events.front());
    CHECK(answer.sender == "bob");
    CHECK(answer.data == Value("approved"));
    CHECK(answer.reply_to == "approve");
}

TEST_CASE("a message that was not confirmed goes to the next program of its agent",
          "[node][mail]") {
    Post post(3);
    REQUIRE(post.send(0, "ann", "bob", "look", "ann"));
    const CallId first = post.call(1, GroupServeAsk{mailbox("bob")});
    CHECK(post.message(first, 1).attempt == 1);
    for (int death = 0; death < 4; ++death) {  // more than make any other event a dead letter
        post.end_call(1, first);
        const CallId next = post.call(2, GroupServeAsk{mailbox("bob")});
        const GroupWork again = post.message(next, 1);
        CHECK(again.events.front().data == Value("look"));
        CHECK(again.attempt > 1);
        post.end_call(2, next);
    }
}

TEST_CASE("nobody writes in another name, or an event of the mesh's own types", "[node][mail]") {
    Post post(1);
    CHECK(post.send(0, "ann", "bob", "1", "ann"));
    for (const std::string agent : {"eve", ""}) {
        const auto forged = post.send(0, "ann", "bob", "2", agent);
        REQUIRE_FALSE(forged);
        CHECK(forged.error().name == "event_malformed");
    }
    const Publication own{.type = "starling/anything"};
    WriteAsk ask{{WriteStep::publish(own)}};
    ask.options.agent = "ann";
    CHECK_FALSE(post.ask_for(0, ask));
    GroupOptions others = mailbox("bob");
    others.agent = "eve";
    const auto refused = post.ask<GroupWork>(0, GroupServeAsk{others});
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "group_malformed");
}

TEST_CASE("what a person read is not handed out any more", "[node][mail]") {
    Post post(3);
    REQUIRE(post.send(0, "ann", "bob", "look", "ann"));
    REQUIRE(post.send(0, "ann", "bob", "approve", "ann"));
    const GroupOptions box = mailbox("bob");
    REQUIRE(post.run_until([&] { return post.box(1, "bob").size() == 2; }));
    const GroupFinishAsk finish{box.group, box.type, post.box(1, "bob").front().place};
    CHECK(post.ask<GroupChanged>(1, finish)->events == 1);
    CHECK(post.ask<GroupChanged>(1, finish)->events == 0);
    const CallId bob = post.call(2, GroupServeAsk{box});
    CHECK(post.message(bob, 1).events.front().data == Value("approve"));
}

TEST_CASE("a message that nobody read in time is undeliverable", "[node][mail]") {
    Post post(1);
    Publication event{.type = mail_type("bob"), .data = "late", .subject = "ann", .id = "late"};
    event.attributes = Value::Map{{"keepms", std::int64_t{1'000}}};
    WriteAsk ask{{WriteStep::publish(event)}};
    ask.options.agent = "ann";
    REQUIRE(post.ask_for(0, ask));
    post.run(2s);
    CHECK(post.box(0, "bob").front().state == MailState::undeliverable);
    REQUIRE(post.send(0, "ann", "bob", "look", "ann"));
    const CallId bob = post.call(0, GroupServeAsk{mailbox("bob")});
    CHECK(post.message(bob, 1).events.front().data == Value("look"));
}

TEST_CASE("the mesh's own events are seen only by who asks for them", "[node][mail]") {
    CHECK(fits("*", "log.raw"));
    CHECK_FALSE(fits("*", mail_type("bob")));
    CHECK_FALSE(fits("st*", mail_type("bob")));
    CHECK(fits(mail_type("") + "*", mail_type("bob")));
    CloudEvent message;
    message.type = mail_type("a/b%*c");
    CHECK(mail_of(message).to == "a/b%*c");
}

}  // namespace
}  // namespace starling::node::mail_test
