// Every public struct crosses the call boundary whole: each field is given a value of its own.
#include "node/calls/agreement.hpp"
#include "node/calls/members.hpp"
#include "node/calls/state.hpp"
#include "node/calls/steps.hpp"
#include "node/calls/work.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <tuple>

namespace starling::node::described_test {
namespace {

// Gives each field a value that no other one has, and none its default.
struct Fill {
    int next = 1;

    template <class T>
    void operator()(std::string_view /*name*/, T& field) {
        fill(field);
    }

    template <class T>
    void fill(T& field) {
        if constexpr (IsOptional<T>::value)
            fill(field.emplace());
        else if constexpr (IsVector<T>::value)
            for (int i = 0; i < 2; ++i) fill(field.emplace_back());
        else if constexpr (std::same_as<T, std::string>)
            field = "text " + std::to_string(next++);
        else if constexpr (std::same_as<T, Value>)
            field = Value::List{next++, "in a list"};
        else if constexpr (std::same_as<T, bool>)
            field = !field;
        else if constexpr (std::same_as<T, Duration>)
            field = Duration(1'000'000 * next++);
        else if constexpr (Closed<T>)
            field = field == last_of(T{}) ? T{} : last_of(T{});
        else if constexpr (std::integral<T> || std::floating_point<T>)
            field = static_cast<T>(next++);
        else
            each_field(field, *this);
    }
};

template <class T>
T filled() {
    T value{};
    Fill fill;
    each_field(value, fill);
    return value;
}

// The fields of a struct as the bytes that carry them, by name.
template <class T>
std::map<std::string, Bytes> parts_of(const T& value) {
    std::map<std::string, Bytes> parts;
    each_field(value, [&](std::string_view name, const auto& field) {
        Writer out(parts[std::string(name)]);
        write_field(out, field);
    });
    return parts;
}

using Structs =
    std::tuple<Error, Member, MemberPage, MemberEvent, Status, Metric, Histogram, Metrics,
               WriteStep, WriteOptions, Written, Entry, EntryPage, StateChange, CasOptions,
               RegisterState, Lease, Proposal, Ballot, Vote, Decision, TaskOffer, TaskAttempt,
               TaskInfo, TaskQuery, TaskPage, Bid, BidTable, BidAnswer, BidReceipts, Award,
               TaskReport, Assignment, TaskWait, AwaitOptions, WaitReport, BeginReport, RunChoices,
               RequeuedTasks, WokenTasks>;

TEMPLATE_LIST_TEST_CASE("a public struct crosses with every field", "[api][described]", Structs) {
    const auto sent = filled<TestType>();
    Decoder decoder;
    const auto got = answer_from<TestType>(decoder, encoded(Ok{sent}));
    REQUIRE(got);
    const auto wanted = parts_of(sent);
    const auto untouched = parts_of(TestType{});
    for (const auto& [name, bytes] : parts_of(*got)) {
        INFO(name);
        CHECK(bytes == wanted.at(name));
        CHECK(bytes != untouched.at(name));
    }
}

TEST_CASE("the options of a worker cross with every field", "[api][described]") {
    ServeOptions sent{{"ocr", "scan"}, 3, "reader", "session"};
    sent.description = "reads receipts";
    sent.labels = Value::Map{{"region", "eu"}};
    sent.bid = filled<Bid>();
    Decoder decoder;
    const auto got = request_from<TaskServeAsk>(decoder, request_bytes(TaskServeAsk{sent}));
    REQUIRE(got);
    CHECK(got->options.skills == sent.skills);
    CHECK(got->options.slots == sent.slots);
    CHECK(got->options.agent == sent.agent);
    CHECK(got->options.session == sent.session);
    CHECK(got->options.description == sent.description);
    CHECK(got->options.labels == sent.labels);
    CHECK(parts_of(got->options.bid.value_or(Bid{})) == parts_of(*sent.bid));
}

}  // namespace
}  // namespace starling::node::described_test
