// The rules by which a call of a step finds its receipt.
#include "node/services/steps/receipts.hpp"

#include <catch2/catch.hpp>

namespace starling::node {
namespace {

using FoundReceipt = Receipts::Found;

Receipt receipt_of_call(std::string id, std::uint64_t execution) {
    return {.id = std::move(id), .execution = execution, .keys = {7}};
}

TEST_CASE("the items of a step context are no part of its execution") {
    const std::string start = "1." + std::string(64, 'a') + ".1.1;2";
    const std::string key = ';' + std::string(32, 'b') + "/pay";
    const auto step = StepContext::from(start + ",a=1,function=f,after=g,b=2" + key).value();
    CHECK(step.after == "g");
    CHECK(step.execution == StepContext::from(start + key).value().execution);
    for (const std::string& code :
         {std::string(","), std::string("a=1"), std::string(",a"), ",a=" + std::string(600, 'x')}) {
        CHECK(!StepContext::from(std::string(start).append(code).append(key)));
    }
}

TEST_CASE("a gap stops a new call when ids no longer cover it, until its mark accepts that") {
    Receipts receipts;
    receipts.put(receipt_of_call("", 1));
    Receipt call = receipt_of_call("late", 2);
    CHECK(receipts.match(call, 0).kind == FoundReceipt::nothing);
    call.made_ms = ids_trusted_ms;
    CHECK(receipts.match(call, 0).kind == FoundReceipt::doubt);
    receipts.resolve(true);
    CHECK(receipts.match(call, 0).kind == FoundReceipt::doubt);
    receipts.resolve(false);
    CHECK(receipts.match(call, 0).kind == FoundReceipt::nothing);
}

TEST_CASE("a new call does not get the id of a receipt that another call has claimed") {
    Receipts receipts;
    Receipt first = receipt_of_call("taken", 1);
    first.arguments = 1;
    first.after = 2;
    receipts.put(first);
    Receipt call = receipt_of_call("other", 2);
    call.arguments = 2;
    CHECK(receipts.match(call, 0).id == "taken");
    CHECK(receipts.match(call, 0).id == "taken");
    call.id = "taken";
    const FoundReceipt found = receipts.match(call, 0);
    CHECK(found.kind == FoundReceipt::nothing);
    CHECK(is_derived_id(found.id));
}

// Makes the writes of a step's tries as StepReceipts does, each with an immediate success.
class StepTries {
public:
    static constexpr std::uint64_t key = 100, other_key = 200;

    static Receipt add(std::uint64_t arguments, std::uint64_t target = key) {
        return {.arguments = 1000 * arguments + target + 7, .keys = {target}};
    }

    static Receipt set(std::uint64_t value, std::uint64_t target = key) {
        Receipt call = add(value, target);
        ++call.arguments;
        call.kind = ReceiptKind::overwrite;
        return call;
    }

    static Receipt set_if_absent(std::uint64_t value) {
        Receipt call = set(value);
        call.guards = {{key, ". == null"}};
        return call;
    }

    static Receipt set_at_version(std::uint64_t value, std::uint64_t version) {
        Receipt call = set(value);
        call.guards = {{key, ""}};
        call.versions = version;
        return call;
    }

    static Receipt with_id(Receipt call, const std::string& id) {
        call.id = id;
        call.chosen = short_hash(view_of(id), 0) | 1U;
        return call;
    }

    // `leaves` is the value after an overwrite.
    FoundReceipt::Kind make(Receipt call, const Value& leaves = 1, std::uint64_t mesh_ms = 5) {
        call.execution = execution_;
        if (call.chosen == 0)
            call.id =
                std::to_string(call.arguments) + '/' + std::to_string(counts_[call.arguments]);
        const FoundReceipt found = receipts.match(call, mesh_ms);
        if (found.kind != FoundReceipt::different) ++counts_[call.arguments];
        if (found.kind != FoundReceipt::nothing) return found.kind;
        CHECK(receipts.at(found.id) == nullptr);
        for (const std::string& id : found.replaces) {
            Receipt replaced = *receipts.at(id);
            replaced.kind = ReceiptKind::replaced;
            receipts.put(replaced);
        }
        call.id = found.id;
        call.restores = receipts.restored_by(call, [&](std::uint64_t) { return leaves; });
        receipts.put(decoded<Receipt>(decoder_, encoded(call)).value());
        return found.kind;
    }

    bool is_new(const Receipt& call, const Value& leaves = 1) {
        return make(call, leaves) == FoundReceipt::nothing;
    }

    bool is_repeated(const Receipt& call) { return make(call) == FoundReceipt::earlier; }

    bool is_different(const Receipt& call) { return make(call) == FoundReceipt::different; }

    void fail_after(const std::vector<Receipt>& calls) {
        for (const Receipt& call : calls) CHECK(!is_different(call));
        ++execution_;
        counts_.clear();
    }

    [[nodiscard]] bool omits() const { return receipts.omitted_by(execution_) != nullptr; }

    Receipts receipts;

private:
    Decoder decoder_;
    std::uint64_t execution_ = 1;
    std::map<std::uint64_t, int> counts_;
};

TEST_CASE_METHOD(StepTries, "a new write is different until its target has all earlier writes") {
    fail_after({add(1), add(2)});
    CHECK(is_different(add(3)));
    CHECK(is_different(set(3)));
    CHECK(is_new(add(3, other_key)));
    CHECK(is_repeated(add(2)));
    CHECK(is_different(add(2)));
    CHECK(omits());
    CHECK(is_repeated(add(1)));
    CHECK(is_new(add(2)));
    CHECK(!omits());
}

TEST_CASE_METHOD(StepTries, "a try may omit all writes of a target") {
    fail_after({add(1), add(1, other_key)});
    CHECK(is_repeated(add(1)));
    CHECK(!omits());
}

TEST_CASE_METHOD(StepTries, "a try may not omit a target that lay between two equal writes") {
    fail_after({add(1), set(1, other_key), add(1)});
    CHECK(is_repeated(add(1)));
    CHECK(is_repeated(add(1)));
    CHECK(omits());
    CHECK(is_new(set(2, other_key)));
    CHECK(!omits());
}

TEST_CASE_METHOD(StepTries,
                 "an overwrite is made anew only if the step has changed its key since") {
    fail_after({set(1), set(2), set(1, other_key)});
    CHECK(is_repeated(set(1, other_key)));
    CHECK(is_new(set(1)));
    fail_after({});
    CHECK(is_repeated(set(1)));
    CHECK(is_new(set(2)));
    CHECK(is_new(set(3)));
    CHECK(!omits());
}

TEST_CASE_METHOD(StepTries, "the overwrites of a counted key take effect once") {
    fail_after({set(1), set(2), add(1)});
    CHECK(is_different(set(3)));
    CHECK(is_repeated(set(1)));
    CHECK(is_repeated(add(1)));
    CHECK(omits());
    CHECK(is_repeated(set(2)));
    CHECK(!omits());
}

TEST_CASE_METHOD(StepTries,
                 "a key's first counted write owes no overwrites that it did not follow") {
    fail_after({set(1)});
    fail_after({set(2), add(1)});
    CHECK(is_repeated(set(2)));
    CHECK(is_repeated(add(1)));
    CHECK(!omits());
}

TEST_CASE_METHOD(StepTries, "a conditional overwrite stands until its condition is true again") {
    fail_after({set_if_absent(1), set(2)});
    CHECK(is_different(set_if_absent(3)));
    CHECK(is_repeated(set_if_absent(1)));
    CHECK(is_new(set(0), Value()));
    fail_after({});
    CHECK(is_new(set_if_absent(1)));
    CHECK(is_new(set(0), Value()));
}

TEST_CASE_METHOD(StepTries,
                 "an equal value at another version is made anew, unless it is counted") {
    fail_after({set_at_version(1, 1)});
    CHECK(is_different(set_at_version(2, 2)));
    CHECK(is_new(set_at_version(1, 2)));
    fail_after({add(1)});
    CHECK(is_repeated(set_at_version(1, 3)));
}

TEST_CASE_METHOD(StepTries, "an overwrite is made anew once it has expired") {
    Receipt hold = set_if_absent(1);
    hold.expires_ms = 10;
    fail_after({hold});
    CHECK(make(hold, 1, 9) == FoundReceipt::earlier);
    fail_after({});
    CHECK(make(hold, 1, 10) == FoundReceipt::nothing);
}

TEST_CASE_METHOD(StepTries, "a write with an id is matched by it, and is neither owed nor held") {
    fail_after({with_id(add(1), "a"), with_id(add(1), "b"), add(1)});
    CHECK(is_new(with_id(add(1), "c")));
    CHECK(is_repeated(with_id(add(2), "a")));
    CHECK(!omits());
    CHECK(is_repeated(add(1)));
    CHECK(!omits());
}

TEST_CASE_METHOD(StepTries, "an act is matched by its changes, unless its receipt has none") {
    Receipt act = add(1);
    Receipt stored = add(1, other_key);
    act.changes = 50;
    fail_after({act, stored});
    act.changes = stored.changes = 60;
    CHECK(is_different(act));
    CHECK(is_repeated(stored));
    act.changes = 50;
    CHECK(is_repeated(act));
}

TEST_CASE_METHOD(StepTries, "a declaration reuses or drops the writes that a try does not repeat") {
    const bool reuses = GENERATE(true, false);
    fail_after({add(1), add(2), add(3)});
    receipts.resolve(reuses);
    CHECK(is_repeated(add(1)));
    CHECK(make(add(4)) == (reuses ? FoundReceipt::declared : FoundReceipt::nothing));
    CHECK(!omits());
}

}  // namespace
}  // namespace starling::node
