#include "cli/client/bid_options.hpp"

#include "cli/client/asking.hpp"
#include "cli/client/retry_options.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>

#include <charconv>
#include <utility>

namespace starling::cli {
namespace {

struct PairsOption {
    std::string_view name;
    std::string_view example;
    Result<Value> (*read)(const std::string& text);
};

// A label is parsed like any value, so that version=1.10 stays a string.
Result<Value> label_value(const std::string& text) {
    return typed_value(text);
}

// Any spelling of a number, such as 0.50; the node rejects a string where it needs a number.
Result<Value> number_or_string(const std::string& text) {
    double number = 0;
    const char* last = text.data() + text.size();
    const auto [end, error] = std::from_chars(text.data(), last, number);
    return error == std::errc{} && end == last ? Value(number) : typed_value(text);
}

constexpr PairsOption label_pairs{"label", "region=eu", label_value};
constexpr PairsOption bid_pairs{"bid", "cost=2,confidence=0.7", number_or_string};
constexpr PairsOption weight_pairs{"prefer", "cost=1,seconds=0.1", number_or_string};

// Commas separate the pairs, except inside a JSON string, array or object.
std::vector<std::string> split_pairs(const std::string& word) {
    std::vector<std::string> pairs(1);
    int depth = 0;
    bool in_string = false;
    bool is_escaped = false;
    for (const char letter : word) {
        if (letter == '"' && !is_escaped) in_string = !in_string;
        is_escaped = in_string && letter == '\\' && !is_escaped;
        if (!in_string && (letter == '[' || letter == '{')) ++depth;
        if (!in_string && (letter == ']' || letter == '}')) --depth;
        if (letter == ',' && depth == 0 && !in_string) {
            pairs.emplace_back();
        } else if (letter != ' ' || !pairs.back().empty()) {
            pairs.back() += letter;
        }
    }
    return pairs;
}

// The pairs of every occurrence of the option, as one object.
Result<Value> pairs_of(const Invocation& call, const PairsOption& option) {
    const auto refuse = [&](const std::string& cause) {
        return failure(ErrorCode::invalid, "bad_option",
                       fmt::format("--{}: {}", option.name, cause),
                       fmt::format("write it like --{} {}", option.name, option.example));
    };
    Value::Map object;
    for (const std::string& word : call.texts(option.name)) {
        Value::Map more;
        if (word.starts_with('{')) {
            const auto parsed = json_value(word);
            if (!parsed) return refuse(parsed.error().message);
            more = map_of(*parsed);
        }
        for (const auto& pair :
             word.starts_with('{') ? std::vector<std::string>{} : split_pairs(word)) {
            const std::size_t equals = pair.find('=');
            if (equals == 0 || equals == std::string::npos) {
                return refuse(fmt::format("expected NAME=VALUE, got \"{}\"", printable(pair)));
            }
            auto value = option.read(pair.substr(equals + 1));
            if (!value) return refuse(value.error().message);
            if (!more.emplace(pair.substr(0, equals), std::move(*value)).second) {
                return refuse(printable(pair.substr(0, equals)) + " is given twice");
            }
        }
        object.merge(more);
        if (!more.empty()) return refuse(printable(more.begin()->first) + " is given twice");
    }
    return object;
}

}  // namespace

Result<Value> preference_of(const Invocation& call) {
    if (!call.has("prefer")) return Value();
    const std::string rule = call.text("prefer");
    if (rule.find_first_of("={") == std::string::npos) return Value(rule);
    return pairs_of(call, weight_pairs);
}

Result<Value::Map> worker_terms(const Invocation& call) {
    const auto labels = pairs_of(call, label_pairs);
    if (!labels) return tl::unexpected(labels.error());
    const auto bid = pairs_of(call, bid_pairs);
    if (!bid) return tl::unexpected(bid.error());
    Value::Map terms{{"description", call.text("description")}, {"bidder", call.has("bid-with")}};
    if (call.has("label")) terms["labels"] = *labels;
    if (call.has("bid")) terms["bid"] = *bid;
    if (const auto added = add_retries(call, terms); !added) return tl::unexpected(added.error());
    return terms;
}

}  // namespace starling::cli
