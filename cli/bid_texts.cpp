#include "cli/bid_texts.hpp"

#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace starling::cli {
namespace {

using TableRows = std::vector<std::vector<std::string>>;

std::string or_dash(const std::string& text) {
    return text.empty() ? "-" : printable(text);
}

// Bids have six decimals; "-" for null.
std::string bid_number_text(const Value& value) {
    if (const auto* whole = value.as<std::int64_t>()) return std::to_string(*whole);
    const auto* real = value.as<double>();
    if (real == nullptr) return "-";
    std::string text = fmt::format("{:.6f}", *real);
    text.erase(text.find_last_not_of('0') + 1);
    if (text.ends_with('.')) text.pop_back();
    return text;
}

std::string reliability_text(const Value& worker) {
    const auto* share = at(worker, "reliability").as<double>();
    return share == nullptr ? "-" : fmt::format("{:.0f}%", *share * 100);
}

std::string table_of_used_columns(TableRows rows) {
    for (std::size_t column = rows.front().size(); column-- > 0;) {
        const auto is_blank = [column](const auto& row) { return row[column] == "-"; };
        if (!std::all_of(rows.begin() + 1, rows.end(), is_blank)) continue;
        for (auto& row : rows) row.erase(row.begin() + static_cast<std::ptrdiff_t>(column));
    }
    return table_text(rows);
}

// In the form of --bid.
std::string standing_bid_text(const Value& worker) {
    if (flag_at(worker, "has_bidder")) return "per task";
    std::vector<std::string> pairs;
    for (const char* field : {"cost", "seconds", "confidence"}) {
        const Value& number = at(at(worker, "bid"), field);
        if (!number.is_null()) pairs.push_back(field + ('=' + bid_number_text(number)));
    }
    return or_dash(fmt::format("{}", fmt::join(pairs, ",")));
}

std::string labels_text(const Value& worker) {
    std::vector<std::string> pairs;
    if (const auto* labels = at(worker, "labels").as<Value::Map>()) {
        for (const auto& [name, value] : *labels) pairs.push_back(name + '=' + value_line(value));
    }
    return or_dash(fmt::format("{}", fmt::join(pairs, ",")));
}

// Empty if the skill has no description and no contract.
std::string skill_text(const Value& worker) {
    std::vector<std::string> parts;
    if (!text_at(worker, "description").empty()) parts.push_back(text_at(worker, "description"));
    for (const auto& [field, lead] : {std::pair{"contract", "(payload contract "},
                                      std::pair{"result_contract", "(result contract "}}) {
        if (!text_at(worker, field).empty()) parts.push_back(lead + text_at(worker, field) + ')');
    }
    if (parts.empty()) return {};
    return printable(fmt::format("{}: {}", text_at(worker, "skill"), fmt::join(parts, " "))) + '\n';
}

}  // namespace

std::string bids_text(const Value::List& bids, std::int64_t omitted) {
    TableRows rows{{"AGENT", "NODE", "OUTCOME", "SCORE", "COST", "SECONDS", "CONFIDENCE",
                    "RELIABILITY", "REASON"}};
    for (const Value& bid : bids) {
        rows.push_back({or_dash(text_at(bid, "agent")), brief_at(bid, "node"),
                        text_at(bid, "outcome"), bid_number_text(at(bid, "score")),
                        bid_number_text(at(bid, "cost")), bid_number_text(at(bid, "seconds")),
                        bid_number_text(at(bid, "confidence")), reliability_text(bid),
                        or_dash(text_at(bid, "reason"))});
    }
    return table_of_used_columns(std::move(rows)) +
           (omitted > 0 ? fmt::format("and {} more that rank lower\n", omitted) : "");
}

std::string workers_text(const Value::List& workers) {
    TableRows rows{{"SKILL", "AGENT", "NODE", "BUSY", "RELIABILITY", "BREAKER", "BID", "LABELS"}};
    std::set<std::string> skills;
    for (const Value& item : workers) {
        const Value& worker = at(item, "worker");
        rows.push_back(
            {printable(text_at(worker, "skill")), text_at(item, "agent"), text_at(item, "node"),
             fmt::format("{}/{}", number_at(worker, "running"), number_at(worker, "slots")),
             reliability_text(worker), text_at(worker, "breaker"), standing_bid_text(worker),
             labels_text(worker)});
        skills.insert(skill_text(worker));
    }
    std::sort(rows.begin() + 1, rows.end());
    const std::string described = fmt::format("{}", fmt::join(skills, ""));
    return table_of_used_columns(std::move(rows)) + (described.empty() ? "" : '\n' + described);
}

std::string worker_text(const Value& document, std::string_view node_field) {
    const std::string agent = printable(text_at(document, "worker"));
    const std::string node = brief_at(document, node_field);
    return agent.empty() ? node : agent + " at " + node;
}

}  // namespace starling::cli
