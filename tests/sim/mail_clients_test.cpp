// Each invariant of the agents that write to each other is broken once on purpose.
#include "sim/clients/mail_load.hpp"
#include "tests/sim/group_truth.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <functional>
#include <string_view>
#include <vector>

namespace starling::sim::mail_clients_test {
namespace {

using Events = std::vector<CloudEvent>;

// Which invariants break when host 1 shows its events as `changed` leaves them.
Names broken_by(const std::function<void(Events& events)>& changed) {
    Findings findings;
    MailLoad load(setup_of(100'000, 500ms, 20s), findings);
    GroupTruth truth;
    truth.last_look = [&](std::uint32_t host, Events& events) {
        if (host == 1) changed(events);
    };
    return truth.play(load, findings);
}

auto first_message(Events& events) {
    return std::ranges::find_if(
        events, [](const CloudEvent& event) { return event.type.starts_with("starling/mail/a"); });
}

auto first_receipt(Events& events, std::string_view state) {
    return std::ranges::find_if(events, [&](const CloudEvent& event) {
        return event.type.starts_with("starling/receipt/") && event.data == Value(state);
    });
}

TEST_CASE("agents that read each message once break nothing", "[sim][mail_load]") {
    CHECK(broken_by([](Events&) {}).empty());
}

TEST_CASE("a message that a node lacks is told", "[sim][mail_load]") {
    CHECK(broken_by([](Events& events) { events.erase(first_message(events)); }) ==
          Names{"mail_is_kept"});
}

TEST_CASE("a message that is read twice, or never, is told", "[sim][mail_load]") {
    CHECK(broken_by([](Events& events) { events.push_back(*first_receipt(events, "read")); }) ==
          Names{"mail_is_read_once"});
    CHECK(broken_by([](Events& events) { events.erase(first_receipt(events, "read")); }) ==
          Names{"mail_is_read"});
}

TEST_CASE("a message that is given up early violates mail_is_read", "[sim][mail_load]") {
    CHECK(broken_by([](Events& events) {
              first_receipt(events, "read")->data = "undeliverable";
          }) == Names{"mail_is_read"});
}

TEST_CASE("messages that are read in another order are told", "[sim][mail_load]") {
    CHECK(broken_by([](Events& events) {
              const CloudEvent first = *first_receipt(events, "read");
              events.erase(first_receipt(events, "read"));
              events.push_back(first);
          }) == Names{"mail_is_read_in_order"});
}

TEST_CASE("a reply without its receipt, or the other way round, is told", "[sim][mail_load]") {
    CHECK(broken_by([](Events& events) { first_receipt(events, "answered")->data = "read"; }) ==
          Names{"mail_is_answered"});
    CHECK(broken_by([](Events& events) { first_receipt(events, "read")->data = "answered"; }) ==
          Names{"mail_is_answered"});
}

}  // namespace
}  // namespace starling::sim::mail_clients_test
