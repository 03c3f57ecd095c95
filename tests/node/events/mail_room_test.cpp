// Mail has its own room in the log, and a mailbox that fills it pays for that.
#include "node/calls/diagnosis.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/mail.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>

namespace starling::node::mail_room_test {
namespace {

using namespace std::chrono_literals;

// Events have 256 KiB, and mail has 768 KiB.
struct SmallPost : CallingVillage {
    SmallPost() : CallingVillage(1) {
        history_bytes = 1024 * 1024;
        restart();
    }

    Duration keep = 24h;

    void restart() {
        kill(0);
        start(0);
        await_ready(0);
    }

    Result<Published> send(const std::string& to, const std::string& id) {
        return result(0, MailSendAsk{{to, std::string(2000, 'x'), id, "", keep}, {.agent = "ann"}});
    }

    // Returns how many messages it sent before one was refused.
    std::size_t fill(const std::string& to) {
        for (std::size_t sent = 0;; ++sent) {
            REQUIRE(sent < 1000);
            const auto published = send(to, std::to_string(sent));
            if (published) continue;
            CHECK(published.error().name == "mailbox_full");
            return sent;
        }
    }

    void read(CallId reader, std::size_t number, const std::string& id) {
        const auto delivery = answer<MailDelivery>(reader, number);
        REQUIRE(delivery);
        REQUIRE(delivery->message.id == id);
        value(0, MailReportAsk{delivery->work});
    }

    bool finds(const std::string& name) {
        return std::ranges::count(value(0, DiagnoseAsk{}).findings, name, &Finding::name) > 0;
    }
};

TEST_CASE("a full mailbox refuses messages, and costs others nothing", "[node][mail]") {
    SmallPost post;
    post.value(0, WriteAsk{{WriteStep::publish({.type = "refund"})}});
    REQUIRE(post.send("cid", "first"));
    const std::size_t sent = post.fill("bob");
    CHECK(sent > 300);
    CHECK(post.finds("mail_full"));
    CHECK(post.send("bob", "0"));  // a repetition needs no room
    post.restart();
    post.run(10s);
    REQUIRE(post.send("cid", "second"));
    CHECK(post.value(0, MailListAsk{{"cid"}}).messages.size() == 2);
    EventQuery refunds;
    refunds.type = "refund";
    refunds.since_ms = 0;
    CHECK(post.value(0, EventsAsk{refunds}).events.size() == 1);

    const std::size_t reads = post.fetched;
    post.run(60s);
    CHECK(post.fetched == reads);

    const CallId bob = post.call(0, MailReceiveAsk{"bob"});
    for (std::size_t number = 0; number < sent; ++number)
        post.read(bob, number + 1, std::to_string(number));
    post.run(5s);
    CHECK(post.send("bob", "again"));
    CHECK_FALSE(post.finds("mail_full"));
    CHECK_FALSE(post.finds("mail_lost"));
}

TEST_CASE("a full mailbox has room again when its messages have expired", "[node][mail]") {
    SmallPost post;
    post.keep = 30s;
    post.fill("bob");
    post.run(20s);
    CHECK_FALSE(post.send("bob", "early"));
    post.run(20s);
    CHECK(post.send("bob", "late"));
}

TEST_CASE("a mailbox that is read takes any amount of mail", "[node][mail]") {
    SmallPost post;
    REQUIRE(post.send("cid", "unread"));
    const CallId bob = post.call(0, MailReceiveAsk{"bob"});
    for (std::size_t number = 0; number < 1200; ++number) {
        REQUIRE(post.send("bob", std::to_string(number)));
        post.read(bob, number + 1, std::to_string(number));
        post.run(10ms);
    }
    CHECK(post.value(0, MailFindAsk{{"unread"}}).state == MailState::kept);
}

TEST_CASE("the crashes of a reader use the attempts of its message", "[node][mail]") {
    SmallPost post;
    REQUIRE(post.send("bob", "poison"));
    REQUIRE(post.send("bob", "next"));
    const std::uint32_t attempts = GENERATE(0U, 2U);
    const std::string name = GENERATE("", "pod-1");
    const bool stops_cleanly = GENERATE(false, true);
    const bool gives_up = attempts > 0 && !name.empty() && !stops_cleanly;
    const auto next_delivery = [&] {
        const CallId bob = post.call(0, MailReceiveAsk{"bob", {attempts, 5s, name}});
        const auto delivery = post.answer<MailDelivery>(bob, 1);
        REQUIRE(delivery);
        if (stops_cleanly) post.value(0, MailReportAsk{name, {WorkEnd::released}});
        post.end_call(0, bob);
        post.run(1s);
        return delivery->message.id;
    };
    CHECK(next_delivery() == "poison");
    CHECK(next_delivery() == "poison");
    CHECK(next_delivery() == (gives_up ? "next" : "poison"));
    const Mail poison = post.value(0, MailFindAsk{{"poison"}});
    CHECK(poison.failure == (gives_up ? "its reader died while it handled the message" : ""));
}

}  // namespace
}  // namespace starling::node::mail_room_test
