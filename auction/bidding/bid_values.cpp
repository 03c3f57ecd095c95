#include "auction/bidding/bid_values.hpp"

#include "auction/task/task.hpp"
#include "base/json_numbers.hpp"
#include "base/mutant.hpp"
#include "base/nearest.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

namespace starling::auction {
namespace {

struct PriceField {
    std::string_view name;
    std::optional<double> starling::Bid::*given;
    std::optional<std::int64_t> Price::*kept;
    std::int64_t most;
};

constexpr std::array<PriceField, 3> price_fields{{
    {"cost", &starling::Bid::cost, &Price::cost, price_max},
    {"seconds", &starling::Bid::seconds, &Price::seconds, price_max},
    {"confidence", &starling::Bid::confidence, &Price::confidence, one_whole},
}};

constexpr std::array<std::pair<std::string_view, std::int64_t Preference::*>, 4> weight_fields{{
    {"cost", &Preference::cost},
    {"seconds", &Preference::seconds},
    {"confidence", &Preference::confidence},
    {"reliability", &Preference::reliability},
}};

constexpr std::array<std::pair<std::string_view, Preference>, 4> named_rules{{
    {"cheapest", cheapest},
    {"fastest", {.seconds = one_whole}},
    {"confident", {.confidence = -one_whole}},
    {"reliable", {.reliability = -one_whole}},
}};

// Empty for NaN and for numbers outside the range.
std::optional<std::int64_t> to_millionths(double number, std::int64_t least, std::int64_t most) {
    const bool in_range = number >= from_millionths(least) && number <= from_millionths(most);
    if (!in_range) return std::nullopt;
    return std::llround(number * static_cast<double>(one_whole));
}

std::optional<std::int64_t> weight_in(const Value& value) {
    if (const auto* whole = value.as<std::int64_t>()) {
        return to_millionths(static_cast<double>(*whole), -weight_max, weight_max);
    }
    const auto* real = value.as<double>();
    return real == nullptr ? std::nullopt : to_millionths(*real, -weight_max, weight_max);
}

template <class Table>
std::string suggestion(const std::string& given, const Table& table) {
    std::vector<std::string> names;
    names.reserve(table.size());
    for (const auto& [name, meaning] : table) names.emplace_back(name);
    const auto near = nearest(given, names);
    return near ? "; did you mean " + *near + "?" : "";
}

tl::unexpected<Error> wrong_preference(const std::string& what) {
    return failure(ErrorCode::invalid, "prefer_malformed", what,
                   "use cheapest, fastest, confident, reliable, or weights of cost, seconds, "
                   R"(confidence and reliability, such as {"cost": 1, "seconds": 0.1})");
}

Result<Preference> weights_of(const Value::Map& weights) {
    Preference preference;
    for (const auto& entry : weights) {
        const std::string name = cut_text(entry.first);
        const auto* field = std::ranges::find_if(
            weight_fields, [&](const auto& each) { return each.first == name; });
        if (field == weight_fields.end()) {
            return wrong_preference("prefer." + name + " is not a field of a bid" +
                                    suggestion(name, weight_fields));
        }
        const auto weight = weight_in(entry.second);
        if (!weight) {
            return wrong_preference("prefer." + name + " is " + json::in_short(entry.second) +
                                    ", but a weight must be a number from -1000 to 1000");
        }
        preference.*(field->second) = *weight;
    }
    if (preference == Preference{}) {
        return wrong_preference("prefer needs at least one weight of 0.000001 or more in size");
    }
    return preference;
}

}  // namespace

double from_millionths(std::int64_t millionths) {
    return static_cast<double>(millionths) / static_cast<double>(one_whole);
}

Result<Price> price_of(const starling::Bid& bid) {
    Price price{.reason = cut_text(bid.reason)};
    for (const PriceField& field : price_fields) {
        const std::optional<double>& given = bid.*field.given;
        if (!given) continue;
        const auto kept = to_millionths(*given, 0, field.most);
        price.*field.kept = kept.value_or(0);
        if (STARLING_MUTANT(271, kept.has_value(), true)) continue;
        const std::string shown = std::isnan(*given) ? "NaN" : json::in_short(*given);
        return failure(ErrorCode::invalid, "bid_malformed",
                       "the bid's " + std::string(field.name) + " is " + shown +
                           ", but it must be from 0 to " + std::to_string(field.most / one_whole),
                       "bid a number in this range, or leave the field out");
    }
    return price;
}

starling::Bid public_bid(const Price& price) {
    starling::Bid bid{.reason = price.reason};
    for (const PriceField& field : price_fields) {
        if (const auto& kept = price.*field.kept) bid.*field.given = from_millionths(*kept);
    }
    return bid;
}

BidEntry public_entry(const Quote& row) {
    const starling::Bid bid = public_bid(row.price);
    return {row.worker.agent,
            row.node.hex(),
            bid.cost,
            bid.seconds,
            bid.confidence,
            from_millionths(row.reliability),
            row.score ? std::optional(from_millionths(*row.score)) : std::nullopt,
            bid.reason,
            std::string(name_of(row.outcome))};
}

Value value_of(const Price& price) {
    Value::Map fields;
    for (const PriceField& field : price_fields) {
        if (const auto& kept = price.*field.kept)
            fields.emplace(field.name, from_millionths(*kept));
    }
    if (!price.reason.empty()) fields.emplace("reason", price.reason);
    return fields;
}

Result<Preference> preference_of(const Value& prefer) {
    if (const auto* weights = prefer.as<Value::Map>()) return weights_of(*weights);
    const auto* name = prefer.as<std::string>();
    for (const auto& [rule, preference] : named_rules) {
        if (name != nullptr && *name == rule) return preference;
    }
    return wrong_preference("prefer is " + json::in_short(prefer) + ", which is not a rule" +
                            (name == nullptr ? "" : suggestion(cut_text(*name), named_rules)));
}

Value value_of(const Preference& preference) {
    for (const auto& [rule, named] : named_rules) {
        if (named == preference) return rule;
    }
    Value::Map weights;
    for (const auto& [name, field] : weight_fields) {
        if (preference.*field != 0) weights.emplace(name, from_millionths(preference.*field));
    }
    return weights;
}

}  // namespace starling::auction
