// The node numbers the versions of contracts, and looks them up.
#include "node/calls/contracts.hpp"
#include "tests/node/calling_village.hpp"

#include <set>
#include <string>
#include <vector>

namespace starling::node::contract_calls_test {
namespace {

ContractPushAsk at_most(std::int64_t maximum, const std::string& name = "size") {
    return {{name, Value::Map{{"type", "integer"}, {"maximum", maximum}}, "NONE"}};
}

TEST_CASE("a push creates the next version unless it repeats the latest", "[node][contracts]") {
    CallingVillage village(1);
    CHECK(village.value(0, at_most(1)).contract.label() == "size/1");
    CHECK_FALSE(village.value(0, at_most(1)).is_new);
    CHECK(village.value(0, at_most(2)).contract.label() == "size/2");
    CHECK(village.value(0, ContractFindAsk{"size", Value(2)}).version == 2);
    CHECK(village.error(0, ContractFindAsk{"size/1", Value(2)}).name == "broken_contract");
    CHECK(village.error(0, ContractFindAsk{"size", Value()}).name == "broken_contract");
    CHECK(village.error(0, ContractFindAsk{"size/3"}).name == "contract_missing");
    CHECK(village.error(0, at_most(1, "size/3")).name == "contract_malformed");
}

TEST_CASE("concurrent pushes at three nodes get three versions", "[node][contracts]") {
    CallingVillage village(3);
    std::vector<CallId> pushes;
    for (std::size_t i = 0; i < 3; ++i) {
        pushes.push_back(village.call(i, at_most(static_cast<std::int64_t>(i))));
    }
    std::set<std::uint64_t> versions;
    for (const CallId push : pushes) {
        const auto pushed = village.answer<ContractPushed>(push);
        REQUIRE(pushed);
        versions.insert(pushed->contract.version);
    }
    CHECK(versions == std::set<std::uint64_t>{1, 2, 3});
}

TEST_CASE("contracts are listed in pages, by name and then by number", "[node][contracts]") {
    CallingVillage village(1);
    for (std::int64_t i = 0; i < 11; ++i) village.value(0, at_most(i, "a"));
    for (int i = 100; i < 220; ++i) village.value(0, at_most(1, "b" + std::to_string(i)));
    const ContractPage first = village.value(0, ContractListAsk{});
    CHECK(first.more);
    CHECK(first.contracts.at(9).label() == "a/10");
    const ContractPage second = village.value(0, ContractListAsk{first.last});
    CHECK_FALSE(second.more);
    CHECK(first.contracts.size() + second.contracts.size() == 131);
    CHECK(second.last == "b219/1");
}

}  // namespace
}  // namespace starling::node::contract_calls_test
