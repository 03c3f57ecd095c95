#include "node/calls/agreement.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/members.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"

#include <catch2/catch.hpp>

namespace starling::node::calls_test {
namespace {

NodeId id_of(std::uint8_t number) {
    NodeId id;
    id.bytes.fill(number);
    return id;
}

Member ann() {
    Member record;
    record.id = id_of(7).hex();
    record.name = "ann";
    record.state = MemberState::suspect;
    record.addresses = {"10.0.0.7:7847"};
    record.boot = 1'700'000'000'000;
    record.last_heard = Duration{250};
    return record;
}

TEST_CASE("a request names its call in its first byte", "[api][calls]") {
    const Bytes request = request_bytes(MembersAsk{});
    CHECK(request.front() == MembersAsk::call.number);
    CHECK(is_call<MembersAsk>(request));
}

TEST_CASE("a call number above 254 takes two bytes", "[api][calls]") {
    const auto number = GENERATE(as<std::uint16_t>{}, 128, 254, 255, 256, 510);
    CHECK(number_bytes(number).size() == (number > 254 ? 2U : 1U));
    CHECK(number_of(number_bytes(number)) == number);
    CHECK(number_of(Bytes{255}) == 0U);
}

TEST_CASE("a request of another kind is not mistaken for this one", "[api][calls]") {
    Decoder decoder;
    CHECK_FALSE(request_from<StatusAsk>(decoder, request_bytes(LeaveAsk{})));
}

TEST_CASE("an empty request is no request", "[api][calls]") {
    Decoder decoder;
    CHECK_FALSE(is_call<StatusAsk>(Bytes{}));
    CHECK_FALSE(request_from<StatusAsk>(decoder, Bytes{}));
}

TEST_CASE("what is missing in a request stays missing on the other side", "[api][calls]") {
    Decoder decoder;
    RegisterCasAsk ask;
    ask.name = "leader";
    ask.options.expected = 0;
    const auto read = request_from<RegisterCasAsk>(decoder, request_bytes(ask));
    REQUIRE(read);
    CHECK(read->options.expected == 0U);
    CHECK_FALSE(read->value);
}

TEST_CASE("members cross with everything that is known of them", "[api][calls]") {
    Decoder decoder;
    const auto page = answer_from<MemberPage>(decoder, encoded(Ok{MemberPage{{ann()}, true}}));
    REQUIRE(page);
    REQUIRE(page->members.size() == 1);
    const Member& member = page->members.front();
    CHECK(member.id == id_of(7).hex());
    CHECK(member.state == MemberState::suspect);
    CHECK(member.addresses == ann().addresses);
    CHECK(member.last_heard == Duration{250});
    CHECK(page->more);
}

TEST_CASE("an error crosses with its name, hint and what changed", "[api][calls]") {
    Decoder decoder;
    const Error sent{ErrorCode::unknown, "timed_out", "no answer", "ask again", Changed::unknown};
    const auto answer = answer_from<Status>(decoder, encoded(Failed{sent}));
    REQUIRE_FALSE(answer);
    CHECK(answer.error().code == ErrorCode::unknown);
    CHECK(answer.error().name == "timed_out");
    CHECK(answer.error().hint == "ask again");
    CHECK(answer.error().changed == Changed::unknown);
}

TEST_CASE("an error crosses with its field, with and without a cycle", "[api][calls]") {
    Decoder decoder;
    Error sent{ErrorCode::invalid, "worker_refused", "too many", "", Changed::no};
    sent.cycle = GENERATE(std::vector<std::string>{}, std::vector<std::string>{"a", "b"});
    sent.field = GENERATE("", "labels.agent");
    const auto answer = answer_from<Status>(decoder, encoded(Failed{sent}));
    REQUIRE_FALSE(answer);
    CHECK(answer.error().field == sent.field);
    CHECK(answer.error().cycle == sent.cycle);
}

TEST_CASE("fields that a later version appends are ignored", "[api][calls]") {
    Decoder decoder;
    Bytes request{MeshAsk::call.number};
    Writer out(request);
    out.list(2);
    out.uint(3);
    out.text("from the future");
    const auto ask = request_from<MeshAsk>(decoder, request);
    REQUIRE(ask);
    CHECK(ask->contacts == 3);
}

TEST_CASE("an enumerator of a later version is refused", "[api][calls]") {
    Decoder decoder;
    Bytes bytes;
    Writer out(bytes);
    out.list(6);
    out.boolean(false);
    out.uint(200);
    for (int i = 0; i < 3; ++i) out.text("");
    out.uint(0);
    const auto answer = answer_from<Done>(decoder, bytes);
    REQUIRE_FALSE(answer);
    CHECK(answer.error().name == "answer_malformed");
}

TEST_CASE("no cut of a request is taken for a whole one", "[api][calls]") {
    Decoder decoder;
    TaskOfferAsk ask;
    ask.task.skill = "echo";
    ask.task.payload = Bytes(300, 1);
    const Bytes whole = request_bytes(ask);
    for (std::size_t size = 0; size < whole.size(); ++size) {
        CHECK_FALSE(request_from<TaskOfferAsk>(decoder, ByteView(whole).first(size)));
    }
}

TEST_CASE("no flipped byte of an answer does more than spoil it", "[api][calls]") {
    Decoder decoder;
    const Bytes whole = encoded(Ok{MemberPage{{ann(), ann()}, false}});
    for (std::size_t at = 0; at < whole.size(); ++at) {
        for (const unsigned mask : {1U, 128U, 255U}) {
            Bytes spoilt = whole;
            spoilt[at] = static_cast<std::uint8_t>(spoilt[at] ^ mask);
            const auto answer = answer_from<MemberPage>(decoder, spoilt);
            if (answer) CHECK(answer->members.size() <= limits::page_items);
        }
    }
}

TEST_CASE("a list of page_items crosses, one more does not", "[api][calls]") {
    Decoder decoder;
    MemberPage page;
    page.members.resize(limits::page_items);
    CHECK(answer_from<MemberPage>(decoder, encoded(Ok{page})));
    page.members.emplace_back();
    CHECK_FALSE(answer_from<MemberPage>(decoder, encoded(Ok{page})));
}

TEST_CASE("lists that are not paged may be longer than page_items", "[api][calls]") {
    Decoder decoder;
    GroupList list;
    list.groups.resize(limits::page_items + 1);
    const auto groups = answer_from<GroupList>(decoder, encoded(Ok{list}));
    REQUIRE(groups);
    CHECK(groups->groups.size() == list.groups.size());
    EntryPage page;
    page.entries.emplace_back().values.resize(limits::page_items + 1, Value(1));
    const auto entries = answer_from<EntryPage>(decoder, encoded(Ok{page}));
    REQUIRE(entries);
    CHECK(entries->entries.at(0).values == page.entries[0].values);
}

TEST_CASE("a value of exactly the limit crosses in a write, a cas and an offer", "[api][calls]") {
    Decoder decoder;
    const Value value(Bytes(limits::value_bytes, 9));
    WriteAsk write;
    write.steps.emplace_back().value = value;
    CHECK(request_from<WriteAsk>(decoder, request_bytes(write))->steps.front().value == value);
    RegisterCasAsk cas;
    cas.value = value;
    CHECK(request_from<RegisterCasAsk>(decoder, request_bytes(cas))->value == value);
    TaskOfferAsk offer;
    offer.task.payload = value;
    CHECK(request_from<TaskOfferAsk>(decoder, request_bytes(offer))->task.payload == value);
}

}  // namespace
}  // namespace starling::node::calls_test
