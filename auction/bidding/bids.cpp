#include "auction/bidding/bids.hpp"

#include "auction/messages/encoding.hpp"
#include "auction/task/task.hpp"
#include "base/limits.hpp"

#include <array>
#include <utility>

namespace starling::auction {
namespace {

constexpr std::uint64_t bid_outcomes = 8;

// By Obstacle::Kind. Nodes at level 16 recognize an obstacle by these words.
constexpr std::array<std::string_view, 4> obstacle_reasons{
    "", "the task is not accepted for its build ", "the task has started afresh too often",
    "the task has effects, and the answers of an agent that has declined it"};

bool states_obstacle(const Quote& quote) {
    return quote.outcome == BidOutcome::unmatched && quote.obstacle;
}

void put_number(Writer& out, std::optional<std::int64_t> number) {
    if (number) {
        out.sint(*number);
    } else {
        out.nil();
    }
}

std::int64_t take_between(Reader& in, std::int64_t least, std::int64_t most) {
    const std::int64_t number = in.sint();
    if (number < least || number > most) in.fail();
    return number;
}

std::optional<std::int64_t> take_number(Reader& in, std::int64_t least, std::int64_t most) {
    if (in.shape() != Shape::nil) return take_between(in, least, most);
    in.nil();
    return std::nullopt;
}

// The product of two numbers in millionths. Splitting the value avoids an overflow.
std::int64_t weighted(std::int64_t weight, std::int64_t value) {
    return weight * (value / one_whole) + weight * (value % one_whole) / one_whole;
}

std::string noted(const std::string& note, const std::string& reason) {
    return cut_text(note.empty() || reason.empty() ? note + reason : note + "; " + reason);
}

void put_row(Writer& out, const Quote& row, bool with_obstacle) {
    out.list(with_obstacle ? 7 : 6);
    out.id(row.node);
    out.text(row.worker.agent);
    put_enum(out, row.outcome);
    row.price.encode(out);
    out.sint(row.reliability);
    put_number(out, row.score);
    if (with_obstacle) row.obstacle->encode(out);
}

Quote take_row(Reader in) {
    Quote row;
    row.node = in.id<NodeId>();
    row.worker.agent = take_text(in, limits::name_bytes);
    row.outcome = take_enum<BidOutcome>(in, bid_outcomes);
    take(in, row.price);
    row.reliability = take_between(in, 0, one_whole);
    row.score = take_number(in, INT64_MIN, INT64_MAX);
    if (in.remaining() > 0) take(in, row.obstacle.emplace());
    return row;
}

}  // namespace

void WorkerName::encode(Writer& out) const {
    out.list(tag.empty() ? 2 : 3);
    out.ordinal(id);
    out.text(agent);
    if (!tag.empty()) out.text(tag);
}

bool WorkerName::decode(Reader& in, WorkerName& name) {
    name.id = in.ordinal<AgentId>();
    name.agent = take_text(in, limits::name_bytes);
    if (in.remaining() > 0) name.tag = take_text(in, limits::name_bytes);
    return in.ok();
}

void Price::encode(Writer& out) const {
    out.list(4);
    put_number(out, cost);
    put_number(out, seconds);
    put_number(out, confidence);
    out.text(reason);
}

bool Price::decode(Reader& in, Price& price) {
    price.cost = take_number(in, 0, price_max);
    price.seconds = take_number(in, 0, price_max);
    price.confidence = take_number(in, 0, one_whole);
    price.reason = take_text(in, limits::name_bytes);
    return in.ok();
}

void Preference::encode(Writer& out) const {
    out.list(4);
    for (const std::int64_t weight : {cost, seconds, confidence, reliability}) out.sint(weight);
}

bool Preference::decode(Reader& in, Preference& preference) {
    preference.cost = take_between(in, -weight_max, weight_max);
    preference.seconds = take_between(in, -weight_max, weight_max);
    preference.confidence = take_between(in, -weight_max, weight_max);
    preference.reliability = take_between(in, -weight_max, weight_max);
    return in.ok();
}

std::optional<std::int64_t> score_of(const Price& price, std::int64_t reliability,
                                     const Preference& preference) {
    std::int64_t score = weighted(preference.reliability, reliability);
    for (const auto& [weight, value] :
         {std::pair{preference.cost, price.cost}, std::pair{preference.seconds, price.seconds},
          std::pair{preference.confidence, price.confidence}}) {
        if (weight == 0) continue;
        if (!value) return std::nullopt;
        score += weighted(weight, *value);
    }
    return score;
}

std::string_view name_of(BidOutcome outcome) {
    constexpr std::array<std::string_view, bid_outcomes> names{
        "won", "lost", "breaker_open", "busy", "declined", "unmatched", "late", "failed"};
    return names.at(static_cast<std::size_t>(outcome));
}

std::string_view name_of(Breaker breaker) {
    constexpr std::array<std::string_view, 3> names{"closed", "open", "half_open"};
    return names.at(static_cast<std::size_t>(breaker));
}

std::string Obstacle::reason() const {
    return cut_text(std::string(obstacle_reasons.at(kind)) + build);
}

void Obstacle::encode(Writer& out) const {
    out.list(2);
    put_enum(out, kind);
    out.text(build);
}

bool Obstacle::decode(Reader& in, Obstacle& obstacle) {
    obstacle.kind = take_enum<Kind>(in, obstacle_reasons.size());
    obstacle.build = take_text(in, limits::name_bytes);
    return in.ok();
}

// A quote or a table of level 16 has the obstacle only in its reason.
Obstacle obstacle_of(const Quote& quote) {
    if (quote.outcome != BidOutcome::unmatched) return {};
    if (quote.obstacle) return *quote.obstacle;
    for (std::size_t kind = 1; kind < obstacle_reasons.size(); ++kind) {
        const std::string_view words = obstacle_reasons.at(kind);
        const std::size_t at = quote.price.reason.find(words);
        if (at != std::string::npos)
            return {static_cast<Obstacle::Kind>(kind),
                    quote.price.reason.substr(at + words.size())};
    }
    return {};
}

void Quote::encode(Writer& out) const {
    std::size_t later = workload != 0 ? 1 : 0;
    if (starts_afresh) later = is_over_limit ? 3 : 2;
    if (states_obstacle(*this)) later = 4;
    out.list(9 + later);
    worker.encode(out);
    put_enum(out, outcome);
    price.encode(out);
    out.boolean(bids);
    out.boolean(is_candidate);
    put_enum(out, breaker);
    out.sint(reliability);
    out.uint(free);
    out.uint(slots);
    if (later >= 1) out.uint(workload);
    if (later >= 2) out.boolean(starts_afresh);
    if (later >= 3) out.boolean(is_over_limit);
    if (later >= 4) obstacle->encode(out);
}

bool Quote::decode(Reader& in, Quote& quote) {
    take(in, quote.worker);
    quote.outcome = take_enum<BidOutcome>(in, bid_outcomes);
    take(in, quote.price);
    quote.bids = in.boolean();
    quote.is_candidate = in.boolean();
    quote.breaker = take_enum<Breaker>(in, 3);
    quote.reliability = take_between(in, 0, one_whole);
    quote.free = static_cast<std::uint32_t>(in.uint(limits::workers));
    quote.slots = static_cast<std::uint32_t>(in.uint(limits::workers));
    if (in.remaining() > 0) quote.workload = in.uint();
    if (in.remaining() > 0) quote.starts_afresh = in.boolean();
    if (in.remaining() > 0) quote.is_over_limit = in.boolean();
    if (in.remaining() > 0) take(in, quote.obstacle.emplace());
    if (quote.outcome == BidOutcome::won) in.fail();
    return in.ok();
}

void BidBasis::encode(Writer& out) const {
    out.list(3);
    out.uint(workload);
    out.sint(reliability);
    put_number(out, ceiling);
}

bool BidBasis::decode(Reader& in, BidBasis& basis) {
    basis.workload = in.uint();
    basis.reliability = take_between(in, 0, one_whole);
    basis.ceiling = take_number(in, INT64_MIN, INT64_MAX);
    return in.ok();
}

void Chosen::encode(Writer& out) const {
    out.list(basis ? 4 : 3);
    out.ordinal(worker);
    put_optional(out, price);
    out.boolean(despite_breaker);
    if (basis) basis->encode(out);
}

bool Chosen::decode(Reader& in, Chosen& chosen) {
    chosen.worker = in.ordinal<AgentId>();
    take_optional(in, chosen.price);
    chosen.despite_breaker = in.boolean();
    if (in.remaining() > 0) take(in, chosen.basis.emplace());
    return in.ok();
}

void merge_notes(QuoteTable& table) {
    for (Quote& row : table.rows) {
        if (!row.note.empty())
            row.price.reason = noted(std::exchange(row.note, {}), row.price.reason);
    }
    if (table.nodes_unasked == 0 || table.rows.empty()) return;
    std::string& reason = table.rows.front().price.reason;
    reason =
        noted(std::to_string(table.nodes_asked) + " of " +
                  std::to_string(table.nodes_asked + table.nodes_unasked) + " nodes were asked",
              reason);
}

Bytes stored_table(const QuoteTable& table, bool with_obstacles) {
    constexpr std::size_t header_bytes = 16;
    Bytes rows;
    Writer row_writer(rows);
    std::size_t count = 0;
    std::size_t size = 0;
    for (const Quote& row : table.rows) {
        put_row(row_writer, row, with_obstacles && states_obstacle(row));
        if (rows.size() + header_bytes > limits::bid_table_bytes) break;
        size = rows.size();
        ++count;
    }
    if (count == 0) return {};
    rows.resize(size);
    Bytes stored;
    Writer out(stored);
    out.list(2);
    out.uint(table.omitted + table.rows.size() - count);
    out.list(count);
    stored.insert(stored.end(), rows.begin(), rows.end());
    return stored;
}

QuoteTable table_from(ByteView stored) {
    if (stored.empty()) return {};
    Decoder decoder;
    Reader in = decoder.parse(stored);
    QuoteTable table;
    table.omitted = static_cast<std::uint32_t>(in.uint(UINT32_MAX));
    Reader rows = in.list();
    while (rows.remaining() > 0) table.rows.push_back(take_row(rows.list()));
    return in.ok() ? table : QuoteTable{};
}

Bytes with_new_bid(ByteView stored, const Price& before, const Price& price,
                   const Preference& preference) {
    QuoteTable table = table_from(stored);
    if (table.rows.empty()) return {};
    Quote& winner = table.rows.front();
    const std::string& shown = winner.price.reason;
    const std::string note = shown == before.reason ? "" : shown.substr(0, shown.find("; "));
    winner.price = price;
    winner.price.reason = noted(note, price.reason);
    winner.score = score_of(price, winner.reliability, preference);
    return stored_table(table, true);  // it has only those that were stored
}

}  // namespace starling::auction
