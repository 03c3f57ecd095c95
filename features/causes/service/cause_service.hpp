// Stores the steps that the other services record, and answers `why`, `map` and `audit verify`.
//
//   CauseLog ──after flush_after, or when a chunk is full──> StepStore, and a copy to one neighbour
//   why, map ──steps_wanted──> each member searches its store ──steps_given──> the next round
//
// Invariants:
//   I1  No call or frame of another service waits for a step to be stored or copied.
//   I2  A search sees every step that this node recorded before it, unless the disk is low.
//   I3  A query is answered once. A member that misses the deadline is named in the answer,
//       and is left out of the later rounds.
//   I4  Without new steps and queries the service sends nothing, and only deletes expired steps.
//
// Not thread safe.
#pragma once

#include "features/causes/calls.hpp"
#include "features/causes/service/audit.hpp"
#include "features/causes/service/map_inquiry.hpp"
#include "features/causes/service/step_search.hpp"
#include "features/causes/service/why_inquiry.hpp"
#include "node/kit/member_survey.hpp"
#include "node/kit/service.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

namespace starling::node {

class CauseService final : public Service {
public:
    using Asks = std::tuple<TraceBeginAsk, WhyAsk, CauseMapAsk, AuditAsk>;
    using Frames = std::tuple<StepsWanted, StepsGiven, StepsCopied>;

    static constexpr Duration flush_after = std::chrono::milliseconds{200};
    static constexpr Duration patience = std::chrono::seconds{2};
    static constexpr Duration search_within = std::chrono::milliseconds{1500};
    static constexpr Duration resend_after = std::chrono::milliseconds{400};
    static constexpr std::size_t members_asked_max = 48;
    static constexpr std::size_t queries_max = 4;  // at once; further ones wait
    static constexpr std::size_t searches_max = 32;

    explicit CauseService(const Cores& cores);

    void on(CallId call, const TraceBeginAsk& ask, const Turn& turn);
    void on(CallId call, const WhyAsk& ask, const Turn& turn);
    void on(CallId call, const CauseMapAsk& ask, const Turn& turn);
    void on(CallId call, const AuditAsk& ask, const Turn& turn);
    void on(const NodeId& from, const StepsWanted& wanted, const Turn& turn);
    void on(const NodeId& from, const StepsGiven& given, const Turn& turn);
    void on(const NodeId& from, const StepsCopied& copied, const Turn& turn);

    void on_call_ended(CallId call) override;
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                    const Turn& turn) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    // Stores the buffered steps at once, as before the node stops.
    void flush(const Turn& turn);

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input; }

private:
    using Inquiry = std::variant<WhyInquiry, MapInquiry>;

    struct Query {
        explicit Query(Inquiry&& begun) : inquiry(std::move(begun)) {}

        Inquiry inquiry;
        GatheredSteps gathered{};
        std::set<NodeId> members{};  // that are asked, this node among them
        std::set<NodeId> silent{};
        StepsWanted round{};
        MemberSurvey survey{};
    };

    struct Search {
        NodeId asker;
        std::uint64_t round = 0;
        StepSearch search;
    };

    void begin_waiting(const Turn& turn);
    void read_history(CallId call, WhyInquiry inquiry, const std::string& key);
    void begin_query(CallId call, Inquiry&& inquiry, const Turn& turn);
    [[nodiscard]] bool advance(CallId call, Query& query, const Turn& turn);
    void answer(CallId call, const Query& query, const Turn& turn) const;
    void advance_search(std::uint64_t tag, std::span<const FetchedRecord> records,
                        const Turn& turn);
    void advance_audit(std::span<const FetchedRecord> records, const Turn& turn);

    const gossip::Gossip& gossip_;
    crdt::Store& state_;
    const StandingRules& rules_;
    const Verifier& verifier_;
    CauseLog& log_;
    ServiceCalls& calls_;
    StepStore store_;
    std::map<CallId, CallId> histories_;  // the call for its key's history that a `why` waits for
    std::deque<std::pair<CallId, Inquiry>> waiting_;
    std::map<CallId, Query> queries_;
    std::map<std::uint64_t, Search> searches_;  // by the tag of their fetches
    std::uint64_t last_round_;
    std::uint64_t last_tag_;
    std::unique_ptr<Audit> audit_;
    std::vector<CallId> auditors_;       // whom that audit is for
    std::vector<CallId> next_auditors_;  // who asked after it began
};

}  // namespace starling::node
