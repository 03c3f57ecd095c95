// STARLING_AWAIT keeps the temporaries of its operand as co_await does, on every compiler.
//
// This is a program of its own, because on GCC 12 a coroutine that borrows a parameter changes how
// the whole program awaits. It needs no node: the test itself continues what waits.
#include "node/client/coroutine_warnings.hpp"
#include <starling/co_async.hpp>

#include <cstdint>
#include <cstdio>
#include <functional>
#include <initializer_list>
#include <memory>
#include <span>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace {

namespace co = starling::co;

int alive = 0;
std::vector<int> alive_after_wait;
std::vector<std::coroutine_handle<>> waiting;
bool has_failed = false;

void check(bool holds, const char* what) {
    if (!holds) std::fprintf(stderr, "failed: %s\n", what);
    has_failed = has_failed || !holds;
}

struct Pause : std::suspend_always {
    using Awaited = void;

    void await_suspend(std::coroutine_handle<> frame) const { waiting.push_back(frame); }
};

co::Async<> count_after_wait() {
    STARLING_AWAIT(Pause());
    alive_after_wait.push_back(alive);
}

struct Parcel {
    Parcel() { ++alive; }

    Parcel(const Parcel& other) : label(other.label) { ++alive; }

    Parcel& operator=(const Parcel&) = delete;

    ~Parcel() { --alive; }

    co::Async<> deliver() {
        STARLING_AWAIT(count_after_wait());
        check(label.size() == 40, "the parcel is intact");
    }

    std::string label = std::string(40, 'x');
};

using Parcels = std::vector<Parcel>;

struct Route {
    std::string name{};
    Parcel parcel{};
};

template <class Parameter>
co::Async<> ship(Parameter /*parcels*/, Route /*route*/ = {"a name that needs the heap"}) {
    STARLING_AWAIT(count_after_wait());
}

co::Async<> wrap(co::Async<> inner) {
    STARLING_AWAIT(inner);
}

Parcels no_parcels() {
    throw std::runtime_error("empty shelf");
}

void resume_all() {
    while (!waiting.empty()) {
        for (const auto frame : std::exchange(waiting, {})) frame.resume();
    }
}

// Three robots wait at once, and the second is cancelled.
void check_form(const char* name, const std::function<co::Async<>()>& robot, int parcels) {
    {
        std::vector<starling::detail::Nested<void>> robots;
        robots.reserve(2);
        robots.emplace_back(robot()).start_on(nullptr).resume();
        const int of_one = alive;
        {
            starling::detail::Nested<void> cancelled(robot());
            cancelled.start_on(nullptr).resume();
            waiting.pop_back();
            robots.emplace_back(robot()).start_on(nullptr).resume();
        }
        check(of_one >= parcels && alive == 2 * of_one, name);
        resume_all();
        check(std::exchange(alive_after_wait, {}) == std::vector{2 * of_one, of_one}, name);
        for (auto& each : robots) each.await_resume();
    }
    check(alive == 0, name);
}

void check_parameters() {
    // The route has one more parcel.
    using Form = co::Async<>;
    check_form(
        "value", []() -> Form { STARLING_AWAIT(ship<Parcels>(Parcels(5))); }, 6);
    check_form(
        "rvalue reference", []() -> Form { STARLING_AWAIT(ship<Parcels&&>(Parcels(5))); }, 6);
    check_form(
        "span", []() -> Form { STARLING_AWAIT(ship<std::span<const Parcel>>(Parcels(5))); }, 6);
    check_form(
        "initializer list",
        []() -> Form {
            STARLING_AWAIT(ship<std::initializer_list<Parcel>>({{}, {}, {}}));
        },
        4);
    check_form(
        "wrapped", []() -> Form { STARLING_AWAIT(wrap(ship<Parcels&&>(Parcels(5)))); }, 6);
    check_form(
        "variable",
        []() -> Form {
            Parcels parcels(5);
            STARLING_AWAIT(ship<Parcels&&>(std::move(parcels)));
        },
        6);
}

void check_objects() {
    using Form = co::Async<>;
    check_form(
        "temporary object", []() -> Form { STARLING_AWAIT(Parcel().deliver()); }, 1);
    check_form(
        "pointer into a temporary",
        []() -> Form { STARLING_AWAIT(ship<const Parcel*>(Parcels(5).data())); }, 6);
    check_form(
        "object of a temporary pointer",
        []() -> Form { STARLING_AWAIT(ship<Parcels&>(*std::make_unique<Parcels>(5))); }, 6);
    check_form(
        "temporary lambda",
        []() -> Form {
            STARLING_AWAIT([parcels = Parcels(5)]() -> Form {
                STARLING_AWAIT(count_after_wait());
                check(parcels.size() == 5, "the captures are intact");
            }());
        },
        5);
}

co::Async<> catch_from_operand(std::string& caught) {
    try {
        STARLING_AWAIT(ship<Parcels&&>(no_parcels()));
    } catch (const std::runtime_error& thrown) {
        caught = thrown.what();
    }
}

#if !STARLING_AWAITS_TEMPORARIES
// These operands need no stack of their own.
using starling::detail::uses_call_result;
static_assert(!uses_call_result("task.step(\"a().b\", f(1'000, ')'), {.attempts = 3})"));
static_assert(!uses_call_result("serve({.bidder = [](Bid b) { return f().g; }}, *handler)"));
static_assert(uses_call_result("serve([] { return '}'; }, name().c_str())"));

void check_borrowers() {
    const auto& created = starling::detail::Borrowers::created;
    const std::uint64_t before = created;
    Parcel parcel;
    static_cast<void>(parcel.deliver());
    static_cast<void>([&](int) -> co::Async<> { co_return parcel.label.clear(); }(1));
    static_cast<void>(ship<Parcel&>(parcel));
    check(created == before, "members, lambdas and plain references borrow nothing");
    static_cast<void>(ship<const Parcel&>(parcel));
    static_cast<void>([](int&&) -> co::Async<> { co_return; }(1));
    check(created == before + 2, "const references and rvalue references borrow");
}
#else
void check_borrowers() {}
#endif

}  // namespace

int main() {
    check_parameters();
    check_objects();
    check_borrowers();
    std::string caught;
    starling::detail::Nested<void>(catch_from_operand(caught)).start_on(nullptr).resume();
    check(caught == "empty shelf" && alive == 0, "the exception of an operand is passed on");
    return has_failed ? 1 : 0;
}
