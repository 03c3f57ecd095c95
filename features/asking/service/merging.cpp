#include "features/asking/service/merging.hpp"

#include "base/value_codec.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

using Answers = std::span<const AgentAnswer>;

constexpr std::string_view confidence_field = "confidence";
constexpr double answer_weight_max = 1e12;
constexpr double tied_within = 1e-9;  // of the total weight: 0.1 + 0.2 ties with 0.3

tl::unexpected<Error> unmergeable(const std::string& cause) {
    return failure(ErrorCode::failed, "not_mergeable", "cannot merge the answers: " + cause,
                   "read the answers one by one, use another rule, or give a fallback");
}

tl::unexpected<Error> unmergeable(const AgentAnswer& answer, const std::string& fault) {
    return unmergeable("the answer of '" + answer.agent + "' " + fault);
}

// A long double holds every int64 exactly on the supported platforms.
std::optional<long double> finite_number(const Value& value) {
    if (const auto* whole = value.as<std::int64_t>()) return static_cast<long double>(*whole);
    const auto* real = value.as<double>();
    return real != nullptr && std::isfinite(*real) ? std::optional<long double>(*real)
                                                   : std::nullopt;
}

std::optional<long double> valid_weight(const Value& value) {
    const auto weight = finite_number(value);
    return weight && *weight >= 0 && *weight <= answer_weight_max ? weight : std::nullopt;
}

// The same value, with an integer for each real number that is whole.
Value with_whole_numbers(const Value& value) {
    constexpr double int64_end = 0x1p63;
    if (const auto* real = value.as<double>()) {
        const bool is_whole = std::trunc(*real) == *real && std::abs(*real) < int64_end;
        return is_whole ? Value(static_cast<std::int64_t>(*real)) : value;
    }
    if (const auto* list = value.as<Value::List>()) {
        Value::List items;
        for (const Value& item : *list) items.push_back(with_whole_numbers(item));
        return items;
    }
    const auto* map = value.as<Value::Map>();
    if (map == nullptr) return value;
    Value::Map fields;
    for (const auto& [name, field] : *map) fields.emplace(name, with_whole_numbers(field));
    return fields;
}

Bytes answer_identity(const Value& value) {
    return value_bytes(with_whole_numbers(value));
}

// The field of each answer, or the whole answers if `field` is empty.
Result<std::vector<AgentAnswer>> answer_fields(Answers answers, std::string_view field) {
    std::vector<AgentAnswer> fields;
    for (const AgentAnswer& answer : answers) {
        const auto* map = answer.value.as<Value::Map>();
        if (!field.empty() && (map == nullptr || !map->contains(field))) {
            return unmergeable(answer, "has no field '" + std::string(field) + "'");
        }
        fields.push_back({answer.agent, field.empty() ? answer.value : answer.value[field]});
    }
    return fields;
}

Result<std::vector<long double>> answer_numbers(Answers answers) {
    std::vector<long double> numbers;
    for (const AgentAnswer& answer : answers) {
        const auto number = finite_number(answer.value);
        if (!number) return unmergeable(answer, "is not a finite number");
        numbers.push_back(*number);
    }
    return numbers;
}

// The total weight of each distinct answer and the place of its first occurrence, heaviest first.
std::vector<std::pair<long double, std::size_t>> answer_tally(
    Answers answers, const std::vector<long double>& weights) {
    std::map<Bytes, std::size_t> places;
    std::vector<std::pair<long double, std::size_t>> tally;
    for (std::size_t i = 0; i < answers.size(); ++i) {
        const auto [place, is_new] =
            places.emplace(answer_identity(answers[i].value), tally.size());
        if (is_new) tally.emplace_back(0, i);
        tally[place->second].first += weights[i];
    }
    std::sort(tally.rbegin(), tally.rend());
    return tally;
}

Result<Value> majority_answer(Answers answers, std::size_t wanted) {
    const auto [votes, place] =
        answer_tally(answers, std::vector<long double>(answers.size(), 1)).front();
    const auto count = static_cast<std::size_t>(votes);
    if (2 * count > wanted) return answers[place].value;
    return unmergeable("there is no majority, because at most " + std::to_string(count) + " of " +
                       std::to_string(wanted) + " agents agree");
}

Result<Value> median_answer(Answers answers) {
    const auto numbers = answer_numbers(answers);
    if (!numbers) return tl::unexpected(numbers.error());
    std::vector<std::pair<long double, std::size_t>> sorted;
    for (const long double number : *numbers) sorted.emplace_back(number, sorted.size());
    std::sort(sorted.begin(), sorted.end());
    const auto& low = sorted[(sorted.size() - 1) / 2];
    const auto& high = sorted[sorted.size() / 2];
    if (low.first == high.first) return answers[low.second].value;
    return Value(static_cast<double>((low.first + high.first) / 2));
}

// Of equal scores, the earlier answer wins.
Result<Value> best_answer(Answers answers, std::string_view field) {
    const auto scores = answer_fields(answers, field);
    if (!scores) return tl::unexpected(scores.error());
    std::optional<std::pair<long double, std::size_t>> best;
    for (std::size_t i = 0; i < answers.size(); ++i) {
        const auto score = finite_number((*scores)[i].value);
        if (!score) return unmergeable(answers[i], "has no number in '" + std::string(field) + "'");
        if (!best || *score > best->first) best.emplace(*score, i);
    }
    return answers[best ? best->second : 0].value;
}

Result<Value> united_lists(Answers answers) {
    std::set<Bytes> seen;
    Value::List united;
    for (const AgentAnswer& answer : answers) {
        const auto* items = answer.value.as<Value::List>();
        if (items == nullptr) return unmergeable(answer, "is not a list");
        for (const Value& item : *items) {
            if (seen.insert(answer_identity(item)).second) united.push_back(item);
        }
    }
    return Value(std::move(united));
}

Result<Value> united_maps(Answers answers) {
    Value::Map united;
    for (const AgentAnswer& answer : answers) {
        const auto* fields = answer.value.as<Value::Map>();
        if (fields == nullptr) return unmergeable(answer, "is not a map");
        for (const auto& [name, field] : *fields) {
            const auto [known, is_new] = united.emplace(name, field);
            if (is_new || answer_identity(known->second) == answer_identity(field)) continue;
            return unmergeable(answer, "contradicts another one in '" + name.substr(0, 64) + "'");
        }
    }
    return Value(std::move(united));
}

Result<std::vector<long double>> answer_weights(Answers answers, const Value& given) {
    std::vector<long double> weights;
    for (const AgentAnswer& answer : answers) {
        const auto weight = given.is_null() ? valid_weight(answer.value[confidence_field])
                                            : valid_weight(given[answer.agent]).value_or(1);
        if (!weight) return unmergeable(answer, "has no 'confidence' that is a number from 0 up");
        weights.push_back(*weight);
    }
    return weights;
}

Result<Value> weighted_answer(Answers values, const Result<std::vector<long double>>& weights) {
    if (!weights) return tl::unexpected(weights.error());
    const long double total = std::accumulate(weights->begin(), weights->end(), 0.0L);
    if (total <= 0) return unmergeable("all weights are 0");
    if (const auto numbers = answer_numbers(values)) {
        const long double sum =
            std::inner_product(numbers->begin(), numbers->end(), weights->begin(), 0.0L);
        return Value(static_cast<double>(sum / total));
    }
    const auto tally = answer_tally(values, *weights);
    if (tally.size() == 1 || tally[0].first - tally[1].first > total * tied_within) {
        return values[tally[0].second].value;
    }
    return unmergeable(values[tally[0].second],
                       "ties with that of '" + values[tally[1].second].agent + "'");
}

Error malformed_merge(std::string message, std::string hint) {
    return {ErrorCode::invalid, "ask_malformed", std::move(message), std::move(hint), Changed::no};
}

}  // namespace

std::optional<Error> fault_in_merge(const AskAllOptions& options) {
    if (options.merge == AnswerMerge::none && (options.fallback || !options.field.empty())) {
        return malformed_merge("a fallback or a field has no effect without a merge rule",
                               "name a rule, such as majority");
    }
    if (options.weights.is_null()) return std::nullopt;
    const auto* weights = options.weights.as<Value::Map>();
    if (weights == nullptr || options.merge != AnswerMerge::weighted) {
        return malformed_merge("weights must be a map, and need the merge rule weighted",
                               R"(pass weights such as {"ann": 2}, or omit them)");
    }
    for (const auto& [agent, weight] : *weights) {
        if (!options.agents.empty() && std::ranges::count(options.agents, agent) == 0) {
            return malformed_merge("'" + agent.substr(0, 64) + "' has a weight, but is not asked",
                                   "give weights only to the agents that you name");
        }
        if (valid_weight(weight)) continue;
        return malformed_merge("the weight of '" + agent + "' is not valid",
                               "use a number from 0 to 1e12");
    }
    return std::nullopt;
}

Result<Value> merge_answers(Answers answers, std::size_t wanted, const AskAllOptions& options) {
    if (answers.empty()) return unmergeable("no agent answered");
    std::string_view field = options.field;
    if (options.merge == AnswerMerge::best) {
        return best_answer(answers, field.empty() ? confidence_field : field);
    }
    const bool is_weighted = options.merge == AnswerMerge::weighted;
    if (is_weighted && options.weights.is_null() && field.empty()) field = "value";
    const auto values = answer_fields(answers, field);
    if (!values) return tl::unexpected(values.error());
    if (is_weighted) return weighted_answer(*values, answer_weights(answers, options.weights));
    if (options.merge == AnswerMerge::majority) return majority_answer(*values, wanted);
    if (options.merge == AnswerMerge::median) return median_answer(*values);
    const Value& first = values->front().value;
    if (options.merge != AnswerMerge::united) return first;
    return first.as<Value::Map>() != nullptr ? united_maps(*values) : united_lists(*values);
}

}  // namespace starling::node
