// State service: listings and snapshots, one level of keys with counts, and the rule of a key.
#include "base/blob_ref.hpp"
#include "base/value_codec.hpp"
#include "node/services/state/key_walk.hpp"
#include "node/services/state/lost_values.hpp"
#include "node/services/state/state_service.hpp"
#include "node/services/state/state_values.hpp"
#include "node/services/state/transaction_rules.hpp"
#include <starling/transaction.hpp>

#include <algorithm>
#include <array>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t keys_counted_per_page = 200'000;

// The key up to and including the first delimiter after the prefix; empty if it has none.
std::string common_prefix_of(const std::string& key, const PrefixQuery& query) {
    if (!key.starts_with(query.prefix)) return {};
    const std::size_t at = key.find(query.delimiter, query.prefix.size());
    return at == std::string::npos ? "" : key.substr(0, at + query.delimiter.size());
}

// A position after this key, and after all others in the same range.
std::string after_key_range(const std::string& key, std::string_view range) {
    return range.empty() ? key : std::max(key, std::string(range) + '\xff');
}

// Where a listing continues once it has read `key`: a hidden range is skipped in one step.
std::string listing_resumes_at(const std::string& key, const ListAsk& ask) {
    const std::string_view range = hidden_range(key, ask.prefix);
    if (!ask.reverse) return after_key_range(key, range);
    return range.empty() ? key : std::string(range);
}

// The record of a strict key keeps its notes, which hold the version and the acts.
void drop_values(crdt::View& view) {
    const bool is_agreed = view.type == crdt::Type::agreed;
    const auto notes = is_agreed ? quorum::Record::without_value(view.value) : std::nullopt;
    view.value = notes ? notes->bytes() : value_bytes(Value());
    view.siblings.clear();
    view.elements.clear();
}

// Each prefix gets an equal share of the budget that those before it left.
void count_prefixes(std::vector<KeyPrefix>& prefixes, KeyWalk walk, bool is_complete) {
    std::size_t left = keys_counted_per_page;
    std::size_t uncounted = prefixes.size();
    for (KeyPrefix& each : prefixes) {
        walk.budget = left / uncounted--;
        left -= walk.budget;
        const auto count = [&](std::string_view /*key*/) { return ++each.keys > 0; };
        each.exact = walk.each(each.prefix, {}, count) && is_complete;
        each.keys = std::max<std::uint64_t>(each.keys, 1);
        each.strict = needs_voters(walk.policy.storage_of(each.prefix));
        each.is_volatile = !is_persistent(walk.policy.storage_of(each.prefix));
        left += walk.budget;
    }
}

Failed bad_listing_text(const std::string& name, const std::string& text) {
    return {Error{ErrorCode::invalid, "invalid",
                  "the " + name + " has " + std::to_string(text.size()) + " bytes",
                  "use 1 to 256 bytes", Changed::no}};
}

}  // namespace

std::vector<crdt::View> StateService::list(const ListAsk& range, const Turn& turn) {
    const std::uint64_t now_ms = wall_ms(turn.now.mesh_time());
    auto stored = range.reverse
                      ? store_.list_back(range.prefix, range.after, range.max, turn.out, now_ms)
                      : store_.list(range.prefix, range.after, range.max, turn.out, now_ms);
    return volatile_.merged(std::move(stored), range, turn.now.boot_time);
}

std::vector<crdt::View> StateService::next_listed(const std::string& prefix, std::string after,
                                                  const Turn& turn) {
    while (true) {
        const auto next = list({prefix, after, 1}, turn);
        if (next.empty()) return {};
        const std::string& key = next.front().key;
        const std::string_view hidden = hidden_range(key, prefix);
        auto views = hidden.empty() ? read(key, turn) : std::vector<crdt::View>();
        std::erase_if(views, [](const crdt::View& view) { return has_only_acts(view); });
        if (!views.empty()) return views;
        after = after_key_range(key, hidden);
    }
}

void StateService::on(CallId call, const ListAsk& ask, const Turn& turn) {
    const std::size_t max = std::clamp<std::size_t>(ask.max, 1, limits::page_items - 4);
    EntryPage page;
    page.as_of = as_of(turn.now.boot_time);
    page.last = ask.after;
    std::size_t bytes = 0;
    const Policy& rules = policy(turn);
    // Scan until the page is full or the keys end. Older clients continue from the last entry, so
    // only the final page may be empty.
    // Reading a view copies its value, so a step reads about as many as the page has room for.
    std::size_t step = 2;
    for (std::string after = ask.after; !page.more;) {
        auto views = list({ask.prefix, after, static_cast<std::uint32_t>(step), ask.reverse}, turn);
        const bool is_last = views.size() < step;
        if (!is_last) after = listing_resumes_at(views.back().key, ask);
        for (crdt::View& view : shown_views(std::move(views), rules)) {
            if (!hidden_range(view.key, ask.prefix).empty()) continue;
            const bool new_key = !page.entries.empty() && page.last != view.key;
            if (ask.keys_only) drop_values(view);
            bytes += listed_size_of(view);
            page.more = new_key && (page.entries.size() >= max || bytes > limits::page_bytes);
            if (page.more) break;
            page.entries.push_back(entry(view, turn));
            if (ask.keys_only) page.entries.back().values.clear();
            page.last = view.key;
        }
        if (is_last) break;
        const std::size_t listed = page.entries.size();
        const std::size_t fit =
            bytes == 0 ? max : std::min(max, listed * limits::page_bytes / bytes);
        step = std::min(8 * step, fit - std::min(fit, listed) + 1);
    }
    answer_listing(blobs_, call, std::move(page), turn);
}

void StateService::on(CallId call, const PrefixesAsk& ask, const Turn& turn) {
    const PrefixQuery& query = ask.query;
    if (query.delimiter.empty() || query.delimiter.size() > limits::key_bytes) {
        return turn.out.answer(call, bad_listing_text("delimiter", query.delimiter));
    }
    const std::size_t max = std::clamp<std::size_t>(query.max, 1, limits::page_items - 4);
    PrefixPage page{.last = query.after, .as_of = as_of(turn.now.boot_time)};
    std::string after = after_key_range(query.after, common_prefix_of(query.after, query));
    for (std::size_t bytes = 0;;) {
        const auto views = next_listed(query.prefix, after, turn);
        if (views.empty()) break;
        const std::string& key = views.front().key;
        const std::string common = common_prefix_of(key, query);
        const std::size_t count = page.entries.size() + page.prefixes.size();
        for (const crdt::View& view : views) {
            bytes += common.empty() ? listed_size_of(view) : common.size() + 16;
        }
        page.more = count >= max || (count > 0 && bytes > limits::page_bytes);
        if (page.more) break;
        after = after_key_range(key, common);
        page.last = common.empty() ? key : common;
        if (!common.empty()) {
            page.prefixes.push_back({common});
            continue;
        }
        for (const crdt::View& view : views) page.entries.push_back(entry(view, turn));
    }
    const Policy& rules = policy(turn);
    const KeyWalk walk{store_.values(), rules, query.prefix, 0, wall_ms(turn.now.mesh_time())};
    for (KeyPrefix& each : page.prefixes) each.keys = volatile_.count(each.prefix);
    count_prefixes(page.prefixes, walk, !store_.is_joining());
    answer_listing(blobs_, call, std::move(page), turn);
}

void StateService::on(CallId call, const GetManyAsk& ask, const Turn& turn) {
    if (ask.keys.size() > transaction_keys_max) {
        return turn.out.answer(
            call, Failed{transaction_too_large(ask.keys.size(), transaction_keys_max, "keys")});
    }
    GetManyAsk distinct{{}, ask.latest, ask.within};
    for (const std::string& key : ask.keys) {
        if (std::ranges::count(distinct.keys, key) == 0) distinct.keys.push_back(key);
    }
    const auto local = [this, keys = distinct.keys](const Turn& at) -> Result<EntryPage> {
        EntryPage page;
        page.as_of = as_of(at.now.boot_time);
        std::size_t bytes = 0;
        for (const std::string& key : keys) {
            for (const crdt::View& view : read(key, at)) {
                if (has_only_acts(view)) continue;
                page.entries.push_back(entry(view, at));
                bytes += listed_size_of(view);
            }
        }
        if (bytes <= limits::fetch_bytes) return page;
        return tl::unexpected(transaction_too_large(bytes, limits::fetch_bytes, "bytes to read"));
    };
    if (ask.latest && !ask.keys.empty()) {
        (void)policy(turn);  // the newest counts
        return transactions_.read(call, distinct, local, turn);
    }
    auto page = local(turn);
    if (!page) return turn.out.answer(call, Failed{page.error()});
    turn.out.answer(call, Ok{std::move(*page)});
}

void StateService::on(CallId call, const KeyRuleAsk& ask, const Turn& turn) {
    constexpr auto merges = std::to_array<std::string_view>(
        {"none", "latest", "max", "min", "union", "owner", "priority"});
    const std::string& key = ask.key;
    if (key.empty() || key.size() > limits::key_bytes) {
        return turn.out.answer(call, bad_listing_text("key", key));
    }
    const Policy& rules = policy(turn);
    const ConflictRule conflicts = rules.conflict_rule(key);
    Value::Map field_owners = rules.owners_of(key);
    field_owners.erase("");
    const std::string* contract = rules.contract_of(Governed::records, key);
    KeyRule rule{.key = key,
                 .prefix = rules.prefix_of(key),
                 .strict = needs_voters(rules.storage_of(key)),
                 .owner = conflicts.owner,
                 .field_owners = std::move(field_owners),
                 .contract = contract == nullptr ? "" : *contract,
                 .merge = std::string(merges.at(static_cast<std::size_t>(conflicts.merge))),
                 .preferred = conflicts.priority,
                 .negotiate = conflicts.negotiate,
                 .arbiter = conflicts.arbiter,
                 .escalate = conflicts.escalate,
                 .defers_to = rules.deferred_to(key),
                 .ttl = rules.ttl_of(key).value_or(Duration{0}),
                 .is_volatile = !is_persistent(rules.storage_of(key))};
    if (const VectorRule* vector = rules.vector_of(key)) rule.vector = vector->value();
    if (conflicts.merge == Merge::owner) rule.preferred = {conflicts.winner};
    turn.out.answer(call, Ok{std::move(rule)});
}

}  // namespace starling::node
