// Calls that need agreement: registers, leases, decisions.
//
// An operation is named by 1 to 64 bytes of the caller's choice; empty lets the node make a name,
// which the answer carries.  Repeating an operation under its name changes nothing twice.
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/decision.hpp>
#include <starling/register.hpp>

#include <algorithm>
#include <tuple>

namespace starling {

constexpr RegisterOutcome last_of(RegisterOutcome) {
    return RegisterOutcome::unknown;
}

constexpr VoteWeight last_of(VoteWeight) {
    return VoteWeight::confidence;
}

STARLING_DESCRIBE(CasOptions, expected, operation, timeout)
STARLING_DESCRIBE(RegisterState, outcome, value, version, operation)
STARLING_DESCRIBE(Lease, outcome, held, mine, node, holder, fence, term, remaining, session)
STARLING_DESCRIBE(LeaseOptions, holder, term, wait, session, fence, timeout)
STARLING_DESCRIBE(NameQuery, prefix, after, max, timeout)
STARLING_DESCRIBE(NamePage, names, last, more)

STARLING_DESCRIBE(Proposal, name, question, options, status_quo, electors, within)
STARLING_DESCRIBE(Ballot, option, agent, reason)
STARLING_DESCRIBE(Vote, elector, option, agent, reason, confidence, round)
STARLING_DESCRIBE(MissingVote, elector, reason)
STARLING_DESCRIBE(RoleWeight, elector, weight)
STARLING_DESCRIBE(HumanFallback, default_option, within, to)
STARLING_DESCRIBE(VoteRules, rule, weight, roles, margin, min_confidence, sealed, rounds, within,
                  human)
STARLING_DESCRIBE(Decision, outcome, name, question, options, status_quo, electors, votes, closed,
                  decided, why, remaining, rules, by, missing, round, earlier_votes, question_id,
                  human_reason, asker, data, opened_ms, closed_ms)

}  // namespace starling

namespace starling::node {

// ---- registers: answered with a RegisterState

struct RegisterGetAsk {
    static constexpr Call call{150, Effect::none};
    using Answer = RegisterState;

    std::string name;
    Duration timeout{};

    STARLING_FIELDS(name, timeout)
};

struct RegisterCasAsk {
    static constexpr Call call{151, Effect::kept, Repeat::again, Values::small, Causes::response};
    using Answer = RegisterState;

    std::string name;
    std::optional<Value> value;  // nothing: remove
    CasOptions options{};

    Footprint footprint() const {
        return {Target::record(name), value ? Growth::memory : Growth::shrinks, Actor::none()};
    }
    STARLING_FIELDS(name, value, options)
};

// Asks for the end of an operation whose outcome was unknown; it is final then.
struct RegisterSettleAsk {
    static constexpr Call call{152, Effect::some, Repeat::again, Values::small, Causes::none};
    using Answer = RegisterState;

    std::string name;
    std::string operation;
    Duration timeout{};

    Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name, operation, timeout)
};

// ---- leases: answered with a LeaseAnswer

// A lease runs on while its answer waits to be read: as_of() gives it as it stands then.
struct LeaseAnswer {
    Lease lease;
    Boot boot;         // of the holder's node
    Duration until{};  // by the boot-time clock of this machine: as long as this node in this boot
                       // may count on it; zero: it may not

    [[nodiscard]] Lease as_of(BootTime now) const {
        Lease seen = lease;
        seen.remaining = std::max(until - Duration(now.time_since_epoch()), Duration{0});
        seen.mine = lease.mine && seen.remaining > Duration{0};
        return seen;
    }

    STARLING_FIELDS(lease, boot, until)
};

struct LeaseAcquireAsk {
    static constexpr Call call{153, Effect::kept, Repeat::again, Values::small, Causes::none};
    using Answer = LeaseAnswer;

    std::string name;
    std::string holder;  // who acts, for people
    Duration term{};
    Duration timeout{};
    Duration wait{};
    std::string session{};  // empty: the node makes one for this call

    Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name, holder, term, timeout, wait, session)
};

struct LeaseRenewAsk {
    static constexpr Call call{154, Effect::some, Repeat::again, Values::small, Causes::none};
    using Answer = LeaseAnswer;

    std::string name;
    std::uint64_t fence = 0;
    Duration term{};
    Duration timeout{};

    Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name, fence, term, timeout)
};

struct LeaseReleaseAsk {
    static constexpr Call call{155, Effect::some, Repeat::again, Values::small, Causes::none};
    using Answer = LeaseAnswer;

    std::string name;
    std::uint64_t fence = 0;
    Duration timeout{};

    Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name, fence, timeout)
};

struct LeaseShowAsk {
    static constexpr Call call{156, Effect::none};
    using Answer = LeaseAnswer;

    std::string name;
    Duration timeout{};

    STARLING_FIELDS(name, timeout)
};

// Holds it until the call ends.  A stream of LeaseAnswers: at the grant and after each renewal; the
// last one is not `mine`, or an error.
struct LeaseHoldAsk {
    static constexpr Call call{160, Effect::kept, Repeat::again, Values::small, Causes::none};
    using Answer = LeaseAnswer;

    std::string name;
    LeaseOptions options;

    Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name, options)
};

// ---- what changes: streams of what is there, then of each change that is seen

struct RegisterWatchAsk {
    static constexpr Call call{190, Effect::none};
    using Answer = RegisterState;

    std::string name;

    STARLING_FIELDS(name)
};

struct LeaseWatchAsk {
    static constexpr Call call{191, Effect::none};
    using Answer = LeaseAnswer;

    std::string name;

    STARLING_FIELDS(name)
};

// ---- which names there are: answered with a NamePage

struct RegisterListAsk {
    static constexpr Call call{192, Effect::none};
    using Answer = NamePage;

    NameQuery query;

    STARLING_FIELDS(query)
};

struct LeaseListAsk {
    static constexpr Call call{193, Effect::none};
    using Answer = NamePage;

    NameQuery query;

    STARLING_FIELDS(query)
};

struct DecideListAsk {
    static constexpr Call call{194, Effect::none};
    using Answer = NamePage;

    NameQuery query;
    bool all = false;  // also those that closed more than 24 h ago

    STARLING_FIELDS(query, all)
};

// ---- decisions: answered with a Decision

struct DecideProposeAsk {
    static constexpr Call call{157, Effect::kept, Repeat::again, Values::small, Causes::response};
    using Answer = Decision;

    Proposal proposal;  // without electors: the voters of the mesh
    Duration timeout{};

    Footprint footprint() const {
        return {Target::record(proposal.name), Growth::steady, Actor::none()};
    }
    STARLING_FIELDS(proposal, timeout)
};

struct DecideVoteAsk {
    static constexpr Call call{158, Effect::some, Repeat::again, Values::small, Causes::response};
    using Answer = Decision;

    std::string name;
    Ballot ballot;
    Duration timeout{};

    Footprint footprint() const {
        return {Target::record(name), Growth::steady, Actor::agent(ballot.agent)};
    }
    STARLING_FIELDS(name, ballot, timeout)
};

struct DecideShowAsk {
    static constexpr Call call{159, Effect::none};
    using Answer = Decision;

    std::string name;
    bool wait = false;  // until it is closed or the timeout passed
    Duration timeout{};

    STARLING_FIELDS(name, wait, timeout)
};

// Every call of this file: what a node serves.
using AgreementAsks = std::tuple<RegisterGetAsk, RegisterCasAsk, RegisterSettleAsk, LeaseAcquireAsk,
                                 LeaseRenewAsk, LeaseReleaseAsk, LeaseShowAsk, DecideProposeAsk,
                                 DecideVoteAsk, DecideShowAsk, LeaseHoldAsk, RegisterWatchAsk,
                                 LeaseWatchAsk, RegisterListAsk, LeaseListAsk, DecideListAsk>;

}  // namespace starling::node
