#include "auction/task/task.hpp"
#include "sim/checks/choice_account.hpp"
#include "tests/sim/custody_talk.hpp"

#include <catch2/catch.hpp>

namespace starling::sim::choice_checks_test {
namespace {

using five_nodes::task;

StepAccount::Witness in_round(std::uint32_t round, const TaskId& id = task) {
    return {{id, 0}, five_nodes::epoch(round, five_nodes::ann), five_nodes::bob, 1s};
}

struct Books {
    Findings findings;
    bool has_ended = false;
    ChoiceAccount account{findings, [this](const TaskId& id) { return has_ended && id == task; }};
    TaskChoice failure{1, ChoiceKind::failed, "card"};
};

TEST_CASE("a lost failure is found unless a failed attempt may strike it", "[sim][steps]") {
    Books books;
    books.account.on_confirmed(in_round(1), {books.failure});
    std::vector<TaskChoice> choices{books.failure, {2, ChoiceKind::began, "invoice"}};
    const std::string escaped = GENERATE("", "card", "invoice", "ship");
    if (escaped == "invoice") choices.push_back({3, ChoiceKind::failed, escaped});
    books.account.on_failing(in_round(1), choices, escaped);
    books.account.on_assigned(in_round(2), {}, {});
    CHECK(broken(books.findings) == (escaped == "ship" ? Names{"choices_survive"} : Names{}));
}

TEST_CASE("an escaped failure that a later run replays is found", "[sim][steps]") {
    Books books;
    books.account.on_assigned(in_round(2), {books.failure}, {});
    CHECK(books.findings.clean());
    books.account.on_escaped(in_round(1), books.failure);
    CHECK(broken(books.findings) == Names{"escapes_are_struck"});
}

TEST_CASE("a later run may record the failure that escaped a replaced run", "[sim][steps]") {
    Books books;
    const bool is_replayed = GENERATE(false, true);
    books.account.on_assigned(in_round(2), std::vector(is_replayed ? 1U : 0U, books.failure), {});
    books.account.on_sending(in_round(2), {books.failure});
    books.account.on_escaped(in_round(1), books.failure);
    books.account.on_assigned(in_round(3), {books.failure}, {});
    CHECK(broken(books.findings) == (is_replayed ? Names{"escapes_are_struck"} : Names{}));
}

TEST_CASE("a wait that keeps its event after it was given up is found", "[sim][steps]") {
    Books books;
    books.account.on_assigned(in_round(1), {{0, ChoiceKind::gave_up, "paid"}},
                              {{"paid", TaskStepKind::event, 7}});
    CHECK(broken(books.findings) == Names{"events_are_returned"});
}

TEST_CASE("a lock that passes on before its release or its task's end is found", "[sim][steps]") {
    Books books;
    books.account.on_locked(in_round(1), "lock", "customer");
    books.has_ended = GENERATE(false, true);
    const bool is_released = GENERATE(false, true);
    if (is_released) books.account.on_releasing(task, "lock");
    books.account.on_locked(in_round(1, auction::keyed_id("other")), "lock", "customer");
    CHECK(books.findings.clean() == (books.has_ended || is_released));
}

}  // namespace
}  // namespace starling::sim::choice_checks_test
