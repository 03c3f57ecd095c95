#include "features/search/service/search_service.hpp"

#include "base/packed_vectors.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/write_hook.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t search_hits_max = limits::page_items;
constexpr std::size_t search_hit_bytes_max = 8 * 1024 * 1024;
constexpr std::size_t searches_max = 1024;
constexpr std::size_t searches_running_max = 32;  // each holds 16 bytes for every row that it scans
constexpr std::size_t searches_per_prefix = 4;
constexpr std::size_t search_work_per_tick = 1'000'000;
constexpr std::size_t search_begin_cost = 200'000;  // covers a walk through the graph
constexpr std::size_t graph_link_cost = 400'000;
constexpr std::size_t keys_indexed_at_once = 16;

bool can_hold_vector(const crdt::View& view) {
    return crdt::is_register(view.type) || view.type == crdt::Type::agreed;
}

Value without_field(const Value& value, const std::string& field) {
    const auto* fields = value.as<Value::Map>();
    if (fields == nullptr) return value;
    Value::Map rest;
    for (const auto& each : *fields) {
        if (each.first != field) rest.insert(rest.end(), each);
    }
    return rest;
}

Error no_vector_index(const Policy& policy, const std::string& prefix) {
    const auto& prefixes = policy.vector_prefixes();
    const auto longer = std::ranges::find_if(
        prefixes, [&](const std::string& each) { return each.starts_with(prefix); });
    return {ErrorCode::invalid, "vector_index_missing",
            "the policy has no vector rule for '" + prefix + "'",
            longer != prefixes.end()
                ? "search '" + *longer + "', which has one"
                : R"(add "vector": {"dimensions": N} to the prefix: starling help search)",
            Changed::no};
}

Result<NearestKeys::Query> search_query(const SearchAsk& ask, const VectorRule& rule) {
    const SearchOptions& options = ask.options;
    if (options.k == 0 || options.k > search_hits_max) {
        return failure(ErrorCode::invalid, "invalid",
                       "k is " + std::to_string(options.k) + ", expected 1 to 1,000",
                       "ask for at most 1,000 hits");
    }
    auto vector = rule.vector_of(ask.vector, "the query");
    if (!vector) return tl::unexpected(vector.error());
    NearestKeys::Query query{ask.prefix, std::move(*vector), options.k, {}, options.exact};
    if (options.where.empty()) return query;
    auto where = Condition::parse(options.where);
    if (!where) return tl::unexpected(where.error());
    query.where = std::move(*where);
    return query;
}

}  // namespace

SearchService::SearchService(const Cores& cores)
    : store_(cores.store), gossip_(cores.gossip), rules_(cores.rules) {
    cores.hooks.changes.push_back(
        {"", [this](const crdt::Change& change, const Turn& turn) {
             const VectorRule* rule = rules_.policy().vector_of(change.key);
             const auto found = rule == nullptr ? indexes_.end() : indexes_.find(rule->prefix);
             if (found == indexes_.end()) return;
             index_key(found->second.index, change.key, store_.read(change.key, turn.out));
         }});
}

// `views` include expired values: whether one has expired is decided when a search reads it.
void SearchService::index_key(VectorIndex& index, const std::string& key,
                              std::vector<crdt::View> views) {
    const VectorRule& rule = index.rule();
    const VectorRule* own = rules_.policy().vector_of(key);
    if (own == nullptr || own->prefix != rule.prefix) return index.erase(key);
    // When one of several values expires, readers see another one before any change is reported.
    const bool may_change = std::ranges::any_of(views, [&](const crdt::View& view) {
        const auto expires = [](const auto& value) { return value.expires_ms != 0; };
        return (views.size() > 1 && expires(view)) || std::ranges::any_of(view.siblings, expires);
    });
    views = shown_views(std::move(views), rules_.policy());
    const auto shown = std::ranges::find_if(views, can_hold_vector);
    std::vector<float> vector;
    if (shown != views.end()) vector = stored_vector(shown->value, rule.field);
    if (vector.size() != rule.dimensions) {
        if (!may_change) return index.erase(key);
        vector.assign(rule.dimensions, 0);
    }
    index.put(key, index.sketcher().sketch_of(vector, !may_change));
}

void SearchService::restart_searches() {
    for (Search& search : searches_) search.nearest.reset();
}

// Every index reads its keys again: conflict rules and longer prefixes change what it holds.
void SearchService::follow_policy() {
    if (std::exchange(policy_version_, rules_.version()) == rules_.version()) return;
    restart_searches();
    const Policy& policy = rules_.policy();
    for (auto each = indexes_.begin(); each != indexes_.end();) {
        const VectorRule* rule = policy.vector_of(each->first);
        Indexed& indexed = each->second;
        indexed.is_complete = false;
        indexed.after.clear();
        const bool stays =
            rule != nullptr && rule->prefix == each->first && indexed.index.adopt(*rule);
        each = stays ? std::next(each) : indexes_.erase(each);
    }
    for (const std::string& prefix : policy.vector_prefixes()) {
        indexes_.try_emplace(prefix, *policy.vector_of(prefix));
    }
}

void SearchService::build(Indexed& indexed, SearchBudget& budget, const Turn& turn) {
    VectorIndex& index = indexed.index;
    while (!indexed.is_complete && budget.left > 0) {
        auto views =
            store_.list(index.rule().prefix, indexed.after, keys_indexed_at_once, turn.out);
        indexed.is_complete = views.empty();
        for (auto first = views.begin(); first != views.end();) {
            indexed.after = first->key;
            budget.spend(1000 + 3 * first->value.size());
            const auto end = std::find_if(first, views.end(), [&](const crdt::View& view) {
                return view.key != indexed.after;
            });
            index_key(index, indexed.after,
                      {std::make_move_iterator(first), std::make_move_iterator(end)});
            first = end;
        }
    }
}

void SearchService::on(CallId call, const SearchAsk& ask, const Turn& turn) {
    if (const auto vector = vector_from(ask.vector); !vector) {  // do not queue a huge value
        Error error = vector.error();
        error.message = "the query: " + error.message;
        return turn.out.answer(call, Failed{std::move(error)});
    }
    if (searches_.size() >= searches_max) {
        return turn.out.answer(
            call, Failed{{ErrorCode::overloaded, "overloaded", "1,024 searches are waiting",
                          "wait for earlier searches to finish, and retry", Changed::no}});
    }
    searches_.push_back({call, ask});
}

void SearchService::on_call_ended(CallId call) {
    searches_.remove_if([&](const Search& search) { return search.call == call; });
}

std::optional<crdt::View> SearchService::view_at(const std::string& key, const Turn& turn) {
    auto views =
        shown_views(store_.read(key, turn.out, wall_ms(turn.now.mesh_time())), rules_.policy());
    const auto shown = std::ranges::find_if(views, can_hold_vector);
    if (shown == views.end()) return std::nullopt;
    return std::move(*shown);
}

Result<SearchHits> SearchService::hits_of(const Search& search,
                                          const std::vector<NearestKeys::Scored>& found,
                                          const Turn& turn) {
    SearchHits hits;
    const auto moment = gossip_.as_of(turn.now.boot_time);
    if (moment && store_.has_caught_up()) hits.as_of = turn.now.boot_time - *moment;
    const std::string& field = rules_.policy().vector_of(search.ask.prefix)->field;
    std::size_t bytes = 0;
    for (const NearestKeys::Scored& each : found) {
        const auto view = view_at(each.key, turn);
        if (!view) continue;
        Entry entry = entry_of(*view, turn.now.mesh_time());
        bytes += listed_size_of(*view) - view->value.size();
        for (Value& value : entry.values) {
            if (!search.ask.options.with_vectors) value = without_field(value, field);
            bytes += value_bytes(value).size();
        }
        if (bytes > search_hit_bytes_max) {
            return failure(
                ErrorCode::invalid, "invalid",
                "the first " + std::to_string(hits.items.size() + 1) + " hits take more than 8 MiB",
                "lower k, or search without vectors");
        }
        hits.items.push_back({std::move(entry), each.score});
    }
    return hits;
}

bool SearchService::advance(Search& search, SearchBudget& budget, const Turn& turn) {
    if (!search.nearest) {
        const VectorRule* rule = rules_.policy().vector_of(search.ask.prefix);
        if (store_.is_joining()) return false;
        if (rule == nullptr) {
            turn.out.answer(search.call,
                            Failed{no_vector_index(rules_.policy(), search.ask.prefix)});
            return true;
        }
        const Indexed& indexed = indexes_.at(rule->prefix);
        if (!indexed.is_complete) return false;
        auto query = search_query(search.ask, *rule);
        if (!query) {
            turn.out.answer(search.call, Failed{query.error()});
            return true;
        }
        budget.spend(search_begin_cost);
        search.nearest.emplace(indexed.index, std::move(*query));
    }
    const auto read = [&](const std::string& key) {
        auto view = view_at(key, turn);
        return view ? std::move(view->value) : Bytes();
    };
    NearestKeys& nearest = *search.nearest;
    const auto found = nearest.step(read, budget);
    if (!found) return false;
    budget.spend(found->size() * 10'000);
    ++answered_;
    if (auto hits = hits_of(search, *found, turn)) {
        hits->exact = nearest.is_exact();
        turn.out.answer(search.call, Ok{std::move(*hits)});
    } else {
        turn.out.answer(search.call, Failed{hits.error()});
    }
    return true;
}

// The running searches share the budget, so a slow one does not hold up the others. Each prefix
// has its own places, so many slow ones do not hold up those of other prefixes.
void SearchService::run_searches(const Turn& turn) {
    std::multiset<std::string> running;  // their prefixes
    for (const Search& search : searches_) {
        if (search.nearest) running.insert(search.ask.prefix);
    }
    const std::size_t sharers =
        std::max(running.size(), std::min(searches_.size(), searches_per_prefix));
    const std::size_t share = search_work_per_tick / std::max<std::size_t>(sharers, 1);
    SearchBudget for_new{search_work_per_tick};
    for (auto each = searches_.begin(); each != searches_.end();) {
        const std::string& prefix = each->ask.prefix;
        const bool is_new = !each->nearest;
        if (is_new && (for_new.left == 0 || running.size() == searches_running_max ||
                       running.count(prefix) == searches_per_prefix)) {
            ++each;
            continue;
        }
        SearchBudget budget{share};
        const bool is_answered = advance(*each, budget, turn);
        if (is_new) for_new.spend(share - budget.left);
        if (!is_new) running.erase(running.find(prefix));
        if (!is_answered && each->nearest) running.insert(prefix);
        each = is_answered ? searches_.erase(each) : std::next(each);
    }
}

void SearchService::on_tick(const Turn& turn) {
    follow_policy();
    SearchBudget indexing{search_work_per_tick};
    for (auto& [prefix, indexed] : indexes_) {
        if (indexed.is_complete && indexed.index.is_sparse()) {
            restart_searches();
            indexed = Indexed(VectorRule(indexed.index.rule()));
        }
        build(indexed, indexing, turn);
    }
    run_searches(turn);
    for (auto& [prefix, indexed] : indexes_) {
        while (!indexed.index.unlinked().empty() && indexing.spend(graph_link_cost)) {
            indexed.index.link_next();
        }
    }
}

std::optional<BootTime> SearchService::next_deadline() const {
    const bool is_indexing = std::ranges::any_of(indexes_, [](const auto& each) {
        const Indexed& indexed = each.second;
        return !indexed.is_complete || !indexed.index.unlinked().empty();
    });
    const bool is_searching = !searches_.empty() && !store_.is_joining();
    return is_indexing || is_searching ? std::optional(BootTime{}) : std::nullopt;
}

void SearchService::measure(Metrics& metrics) const {
    std::uint64_t vectors = 0;
    std::uint64_t unlinked = 0;
    for (const auto& [prefix, indexed] : indexes_) {
        vectors += indexed.index.keys().size();
        unlinked += indexed.index.unlinked().size();
    }
    metrics.counters.push_back({"searches", answered_});
    metrics.gauges.push_back({"search_vectors", vectors});
    metrics.gauges.push_back({"search_vectors_unlinked", unlinked});
}

STARLING_REGISTER_SERVICE(SearchService)

}  // namespace starling::node
