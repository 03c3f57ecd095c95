// Similarity search: one index for each prefix with a vector rule, derived from this node's state.
//
//   policy ──> indexes <── every change of a key; after a start or a new policy, all keys in steps
//   search ──> waits until its index is complete ──> NearestKeys ──> hits, read from the store
//
// Invariants:
//   I1  A search finds every write that was readable here when it began. It runs in the tick, after
//       the state service has passed on the changes.
//   I2  Each hit is read in the tick that answers, so it is neither deleted nor expired.
//   I3  A tick does a bounded amount of searching and indexing, and asks for another one at once.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "features/search/calls.hpp"
#include "features/search/service/nearest_keys.hpp"
#include "features/search/service/vector_index.hpp"
#include "node/kit/service.hpp"
#include "node/policy/standing_rules.hpp"

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

class SearchService final : public Service {
public:
    using Asks = std::tuple<SearchAsk>;

    explicit SearchService(const Cores& cores);

    void on(CallId call, const SearchAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;
    void measure(Metrics& metrics) const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    struct Indexed {
        explicit Indexed(const VectorRule& rule) : index(rule) {}

        VectorIndex index;
        bool is_complete = false;
        std::string after;  // until then: the last key that was indexed
    };

    struct Search {
        CallId call;
        SearchAsk ask;
        std::optional<NearestKeys> nearest{};  // refers to an index
    };

    void follow_policy();
    void restart_searches();
    void index_key(VectorIndex& index, const std::string& key, std::vector<crdt::View> views);
    void build(Indexed& indexed, SearchBudget& budget, const Turn& turn);
    void run_searches(const Turn& turn);
    [[nodiscard]] std::optional<crdt::View> view_at(const std::string& key, const Turn& turn);
    // Returns true once the search is answered.
    [[nodiscard]] bool advance(Search& search, SearchBudget& budget, const Turn& turn);
    [[nodiscard]] Result<SearchHits> hits_of(const Search& search,
                                             const std::vector<NearestKeys::Scored>& found,
                                             const Turn& turn);

    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    const StandingRules& rules_;
    std::uint64_t policy_version_ = 0;
    std::map<std::string, Indexed, std::less<>> indexes_;  // by prefix
    std::list<Search> searches_;                           // in the order of arrival
    std::uint64_t answered_ = 0;
};

}  // namespace starling::node
