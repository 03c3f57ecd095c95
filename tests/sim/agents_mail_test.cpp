// Simulated agents that exchange messages while nodes crash and the network splits.
#include "base/mutant.hpp"
#include "tests/sim/agents_fixture.hpp"
#include <starling/mail.hpp>

#include <catch2/catch.hpp>

#include <cstdint>
#include <string>
#include <vector>

namespace starling::tests::agents_mail_test {
namespace {

constexpr int questions = 12;

// Asks its questions one after the other, and lists the replies near the end of the run.
struct Asker : Agent {
    void on_start(Ctx& c) override {
        ask(c, 0);
        c.after(28s, [&c] {
            c.ask(calls::list_messages({"ann"}), [&c](const Result<MailPage>& page) {
                for (const Mail& each : page.value().messages) c.note("reply", each.reply_to);
            });
        });
    }

    static void ask(Ctx& c, int number) {
        if (number == questions) return;
        const Letter letter{"bob", number, "q" + std::to_string(number)};
        c.ask(calls::send(letter, {.agent = "ann"}), [&c, number](const Result<Published>& sent) {
            c.after(700ms, [&c, next = sent ? number + 1 : number] { ask(c, next); });
        });
    }
};

// Replies after a while, and repeats each reply, as a client does whose connection broke.
struct Answerer : Agent {
    void on_start(Ctx& c) override {
        c.follow(calls::receive_messages("bob"), [&c](const Result<MailDelivery>& delivery) {
            if (delivery.value().work.empty()) return;
            const auto reply = calls::acknowledge_delivery(delivery->work, Value("yes"));
            c.after(500ms, [&c, reply] { c.ask(reply); });
            c.after(900ms, [&c, reply] { c.ask(reply); });
        });
    }
};

// The ids of the questions that got a reply, in the order of the replies.
std::vector<std::string> replies_under_faults(std::uint64_t seed) {
    sim::Scenario scenario = calm(3, 30s);
    scenario.seed = seed;
    scenario.plan =
        "[at 3s] crash node 2 for 1s\n"
        "[at 5s] crash node 3 for 1s\n"
        "[at 8s] partition {1,3} | {2} for 5s\n";
    sim::World world(scenario);
    world.spawn_on<Asker>(0);
    world.spawn_on<Answerer>(1);
    world.spawn_on<Answerer>(2);
    const auto report = world.run();
    INFO((report ? report->text() : report.error().message));
    REQUIRE(report);
    CHECK(report->ok());
    CHECK(report->faults >= 3);
    return texts(*report, "reply");
}

TEST_CASE("each question gets one reply, in order, while its readers crash and are partitioned",
          "[sim][agents][mail]") {
    std::vector<std::string> expected;
    for (int number = 0; number < questions; ++number) {
        expected.push_back("q" + std::to_string(number));
    }
    CHECK(replies_under_faults(GENERATE(1U, 2U)) == expected);
}

#ifdef STARLING_MUTANTS
TEST_CASE("the agents find a node that commits a repeated reply", "[sim][agents][mail]") {
    choose_mutant(256);
    const std::size_t replies = replies_under_faults(1).size();
    choose_mutant(0);
    CHECK(replies > std::size_t{questions});
}
#endif

}  // namespace
}  // namespace starling::tests::agents_mail_test
