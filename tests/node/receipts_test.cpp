// The rules by which a call of a step finds its receipt.
#include "node/services/steps/receipts.hpp"

#include <catch2/catch.hpp>

namespace starling::node {
namespace {

using FoundReceipt = Receipts::Found;

Receipt receipt_of_call(std::string id, std::uint64_t execution, std::string code = "a=1") {
    return {.id = std::move(id), .execution = execution, .keys = {7}, .code = std::move(code)};
}

TEST_CASE("code differs only if one name has two hashes") {
    CHECK(is_other_code("a=1,b=2", "b=3"));
    CHECK(!is_other_code("a=1,b=2", "b=2,c=3"));
    CHECK(!is_other_code("a=1", "ab=2"));
    CHECK(!is_other_code("", "a=1"));
}

TEST_CASE("a step context carries its code, which is no part of its execution") {
    const std::string start = "1." + std::string(64, 'a') + ".1.1;2";
    const std::string key = ';' + std::string(32, 'b') + "/pay";
    const auto step = StepContext::from(start + ",a=1,function=f,after=g,b=2" + key).value();
    CHECK(step.code == "a=1,b=2");
    CHECK(step.function == "f");
    CHECK(step.after == "g");
    CHECK(step.execution == StepContext::from(start + key).value().execution);
    for (const std::string& code :
         {std::string(","), std::string("a=1"), std::string(",a"), ",a=" + std::string(600, 'x')}) {
        CHECK(!StepContext::from(std::string(start).append(code).append(key)));
    }
}

TEST_CASE("only other code on the keys of an unclaimed receipt is in doubt") {
    Receipts receipts;
    receipts.put(receipt_of_call("first", 1));
    CHECK(receipts.find(receipt_of_call("second", 2)).kind == FoundReceipt::nothing);
    CHECK(receipts.find(receipt_of_call("second", 3, "")).kind == FoundReceipt::nothing);
    Receipt edited = receipt_of_call("second", 4, "a=2");
    CHECK(receipts.find(edited).kind == FoundReceipt::doubt);
    edited.keys = {8};
    CHECK(receipts.find(edited).kind == FoundReceipt::nothing);
    CHECK(receipts.find(receipt_of_call("first", 4, "a=2")).kind == FoundReceipt::earlier);
    CHECK(receipts.find(receipt_of_call("second", 4, "a=2")).kind == FoundReceipt::nothing);
}

TEST_CASE("a gap stops a new call when ids no longer cover it, until its mark accepts that") {
    Receipts receipts;
    receipts.put(receipt_of_call("", 1));
    Receipt call = receipt_of_call("late", 2);
    CHECK(receipts.find(call).kind == FoundReceipt::nothing);
    CHECK(receipts.find(receipt_of_call("edited", 3, "a=2")).kind == FoundReceipt::doubt);
    call.made_ms = ids_trusted_ms;
    CHECK(receipts.find(call).kind == FoundReceipt::doubt);
    receipts.resolve(true);
    CHECK(receipts.find(call).kind == FoundReceipt::doubt);
    receipts.resolve(false);
    CHECK(receipts.find(call).kind == FoundReceipt::nothing);
}

TEST_CASE("a new call does not get the id of a receipt that another call has claimed") {
    Receipts receipts;
    Receipt first = receipt_of_call("taken", 1);
    first.arguments = 1;
    first.after = 2;
    receipts.put(first);
    Receipt call = receipt_of_call("other", 2);
    call.arguments = 2;
    CHECK(receipts.find(call).id == "taken");
    CHECK(receipts.find(call).id == "taken");
    call.id = "taken";
    const FoundReceipt found = receipts.find(call);
    CHECK(found.kind == FoundReceipt::nothing);
    CHECK(is_derived_id(found.id));
}

}  // namespace
}  // namespace starling::node
