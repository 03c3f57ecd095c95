// The pure parts of asking: merge rules, the cache of answers, and the stored form of its tasks.
#include "auction/task/task.hpp"
#include "features/asking/service/answer_cache.hpp"
#include "features/asking/service/merging.hpp"

#include <catch2/catch.hpp>

#include <limits>
#include <string>
#include <vector>

namespace starling::node::asking_test {
namespace {

using namespace std::chrono_literals;

// The agents are called a, b, c and so on. An error becomes its message.
Value merged(const std::vector<Value>& values, const AskAllOptions& options) {
    std::vector<AgentAnswer> answers;
    answers.reserve(values.size());
    for (const Value& value : values) {
        answers.push_back({std::string(1, static_cast<char>('a' + answers.size())), value});
    }
    const auto result = merge_answers(answers, options.n, options);
    return result ? *result : Value(result.error().message);
}

bool says(const Value& message, const std::string& part) {
    const auto* text = message.as<std::string>();
    return text != nullptr && text->find(part) != std::string::npos;
}

Value rated(const Value& value, const Value& confidence) {
    return Value::Map{{"value", value}, {"confidence", confidence}};
}

Hash256 key_of(std::size_t number) {
    Hash256 key;
    key.bytes[0] = static_cast<std::uint8_t>(number);
    key.bytes[1] = static_cast<std::uint8_t>(number >> 8U);
    return key;
}

}  // namespace

TEST_CASE("missing agents count against a majority", "[node][asking]") {
    CHECK(merged({7, 7}, {.n = 3, .merge = AnswerMerge::majority}) == Value(7));
    CHECK(says(merged({7, 7}, {.n = 4, .merge = AnswerMerge::majority}), "at most 2 of 4"));
    CHECK(says(merged({}, {.n = 1, .merge = AnswerMerge::first}), "no agent answered"));
}

TEST_CASE("a median keeps large integers exact and refuses NaN", "[node][asking]") {
    constexpr std::int64_t most = std::numeric_limits<std::int64_t>::max();
    const AskAllOptions median{.merge = AnswerMerge::median};
    CHECK(merged({most, most - 2, most - 1}, median) == Value(most - 1));
    CHECK(says(merged({1, std::numeric_limits<double>::quiet_NaN()}, median), "'b' is not"));
}

TEST_CASE("a union drops duplicates and refuses contradictions", "[node][asking]") {
    const AskAllOptions united{.merge = AnswerMerge::united};
    CHECK(merged({Value::List{1, 2}, Value::List{2.0, 3}}, united) == Value(Value::List{1, 2, 3}));
    CHECK(says(merged({rated(1, 1), rated(2, 1)}, united), "'b' contradicts another one in"));
    CHECK(says(merged({Value::List{1, 2}, "text"}, united), "'b' is not a list"));
}

TEST_CASE("weighted answers that tie or have invalid weights are not merged", "[node][asking]") {
    const AskAllOptions weighted{.merge = AnswerMerge::weighted};
    CHECK(says(merged({rated("x", 0.1), rated("x", 0.2), rated("y", 0.3)}, weighted), "ties"));
    CHECK(says(merged({rated(1, 0), rated(2, 0)}, weighted), "all weights are 0"));
    CHECK(says(merged({rated(1, 1), rated(2, -1)}, weighted), "'b' has no 'confidence'"));
    CHECK(says(merged({rated(1, 1), 2}, weighted), "'b' has no field 'value'"));
}

TEST_CASE("the answer cache is bounded and never returns a replaced answer", "[node][asking]") {
    AnswerCache cache;
    const BootTime now{};
    for (std::size_t i = 0; i <= AnswerCache::entries_max; ++i)
        cache.store(key_of(i), {"a", i}, now);
    CHECK_FALSE(cache.find(key_of(0), 1h, now));
    CHECK(cache.find(key_of(1), 1s, now + 1s).value_or(AskResult{}).value == Value(1));
    CHECK_FALSE(cache.find(key_of(1), 1s, now + 1001ms));

    cache.store(key_of(1), {"a", std::string(AnswerCache::answer_bytes_max + 1, 'x')}, now);
    CHECK_FALSE(cache.find(key_of(1), 1h, now));

    const AgentAnswer large{"a", std::string(AnswerCache::bytes_max / 20, 'x')};
    for (std::size_t i = 0; i < 20; ++i) cache.store(key_of(i), large, now);
    CHECK_FALSE(cache.find(key_of(0), 1h, now));
    CHECK(cache.find(key_of(1), 1h, now));
}

TEST_CASE("a stored task is transient only if it has the trailing flag", "[node][asking]") {
    Decoder decoder;
    auction::TaskSpec spec;
    spec.skill = "price";
    spec.require = ".gpu";
    for (const bool transient : {false, true}) {
        spec.transient = transient;
        Bytes bytes;
        Writer out(bytes);
        spec.encode(out);
        CHECK(decoder.parse(bytes).remaining() == (transient ? 19U : 18U));
        CHECK(decoded<auction::TaskSpec>(decoder, bytes) == spec);
    }
}

}  // namespace starling::node::asking_test
