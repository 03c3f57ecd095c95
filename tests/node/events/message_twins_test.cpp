// Events and messages that several nodes accept under one id.
#include "node/calls/mail.hpp"
#include "tests/node/calling_village.hpp"
#include "tests/node/group_mesh.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>
#include <vector>

namespace starling::node::message_twins_test {
namespace {

using namespace std::chrono_literals;
using Names = std::vector<std::string>;

// Each of these nodes accepts the request before it hears of the others.
template <class Ask>
void ask_apart(Village& village, const std::vector<Ask>& asks) {
    village.starved = {0, 1, 2};
    for (const Ask& ask : asks) {
        for (std::size_t node = 0; node < 3; ++node) village.call(node, ask);
    }
    village.run(50ms);
    village.starved = {};
    village.run(5s);
}

std::vector<WriteAsk> numbered_events(int first, int end) {
    std::vector<WriteAsk> writes;
    for (int number = first; number < end; ++number) {
        writes.push_back({{WriteStep::publish({.type = "raw", .data = number})},
                          {.id = std::to_string(number)}});
    }
    return writes;
}

TEST_CASE("an unordered group handles an event once that several nodes accepted",
          "[node][events]") {
    group_mesh::Mesh mesh(3);
    const GroupOptions unordered{.since_ms = 0, .ordered = false};
    auto first = mesh.join(0, unordered);
    for (const WriteAsk& write : numbered_events(0, 20)) REQUIRE(mesh.ask<Written>(1, write));
    mesh.work_on({&first});
    mesh.end_call(0, first.call);
    for (const WriteAsk& write : numbered_events(20, 40)) REQUIRE(mesh.ask<Written>(1, write));
    ask_apart(mesh, numbered_events(0, 60));  // 40 of them repeat an earlier id
    auto second = mesh.join(1, unordered);
    auto third = mesh.join(2, unordered);
    mesh.work_on({&second, &third}, 4s);
    Names expected;
    for (int number = 0; number < 60; ++number) expected.push_back(std::to_string(number));
    CHECK_THAT(mesh.handled, Catch::UnorderedEquals(expected));
    for (std::size_t node = 0; node < 3; ++node) {
        CHECK_THAT(mesh.outputs(node), Catch::UnorderedEquals(expected));
        CHECK(mesh.info(node).lag == 0);
    }
}

struct TwinMail : CallingVillage {
    TwinMail() : CallingVillage(3) {
        ask_apart(*this, std::vector{MailSendAsk{{"bob", "pay", "twin"}, {.agent = "ann"}}});
    }

    // Empty if a reader at this node gets no message.
    std::string first_delivery(std::size_t node) {
        const CallId reader = call(node, MailReceiveAsk{"bob"});
        run(3s);
        return answers(reader).size() < 2 ? "" : answer<MailDelivery>(reader, 1)->message.id;
    }
};

TEST_CASE("acknowledgements by id do not pass the hidden copy of an unread message",
          "[node][mail]") {
    TwinMail room;
    for (int number = 0; number < 140; ++number) {  // enough to raise the floors twice
        const std::string id = std::to_string(number);
        room.value(1, MailSendAsk{{"bob", "other", id}, {.agent = "ann"}});
        room.run(5ms);
        room.value(0, MailReadAsk{{id, "bob"}});
    }
    CHECK(room.first_delivery(GENERATE(0U, 1U)) == "twin");
}

TEST_CASE("a message that was acknowledged by id is over at every node", "[node][mail]") {
    TwinMail room;
    CHECK(room.value(0, MailReadAsk{{"twin", "bob"}, "paid"}).state == MailState::answered);
    CHECK(room.error(1, MailReadAsk{{"twin", "bob"}, "paid again"}).name == "conflict");
    CHECK(room.first_delivery(2).empty());
    CHECK(room.value(2, MailListAsk{{"bob"}}).messages.size() == 1);
    CHECK(room.value(2, MailListAsk{{"ann"}}).messages.size() == 1);
}

}  // namespace
}  // namespace starling::node::message_twins_test
