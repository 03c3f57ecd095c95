// Agents that are attached to nodes: those of this node, and a survey of the others.
//
//   attach, serve ──> attached here ──its program ended──> gone
//
//   agents ──asked──> the next nodes by id ──told──> one page       nobody keeps a list of them all
//
// Invariants:
//   I1  An agent is listed from its first call that says who it is until the last of them ends.
//   I2  A survey is answered once: when all asked nodes have responded, or at its deadline.
//   I3  A page has all agents of the nodes up to its last, or says that it is partial.
//
// Not thread safe.
#pragma once

#include "base/kinds.hpp"
#include "base/limits.hpp"
#include "gossip/gossip.hpp"
#include "node/calls/members.hpp"
#include "node/calls/work.hpp"
#include "node/kit/member_survey.hpp"
#include "node/kit/service.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace starling::node {

// A question to a node: which agents are attached there?
struct AgentsAsked {
    static constexpr Kind kind = Kind::agents_asked;
    static constexpr std::string_view name = "agents_asked";
    static constexpr std::size_t body_bytes = 4096;

    std::uint64_t survey = 0;
    std::string skill{};  // as in AgentsAsk

    STARLING_FIELDS_LATER((survey), skill)
};

struct AgentsTold {
    static constexpr Kind kind = Kind::agents_told;
    static constexpr std::string_view name = "agents_told";
    static constexpr std::size_t body_bytes = limits::body_bytes;

    std::uint64_t survey = 0;
    std::vector<AttachedAgent> agents;
    bool partial = false;  // there are more

    // The workers of the agents are a trailing list, which is left out if there are none.
    void encode(Writer& out) const;
    static bool decode(Reader& in, AgentsTold& told);
};

class AgentService final : public Service {
public:
    using Asks = AgentAsks;
    using Frames = std::tuple<AgentsAsked, AgentsTold>;

    static constexpr std::size_t asked_at_once = 16;
    static constexpr std::size_t told_bytes = 64 * 1024;  // about, of one node
    static constexpr Duration answer_within = std::chrono::seconds{1};

    explicit AgentService(const Cores& cores);

    void on(CallId call, const AgentAttachAsk& ask, const Turn& turn);
    void on(CallId call, const AgentsAsk& ask, const Turn& turn);
    void on_serving(CallId call, const WorkerOptions& options);
    void on_call_ended(CallId call) override;

    // Null unless this call attaches an agent or serves skills.
    [[nodiscard]] const std::string* agent_of(CallId call) const {
        const auto found = attached_.find(call);
        return found == attached_.end() ? nullptr : &found->second.agent;
    }

    void on(const NodeId& from, const AgentsAsked& asked, const Turn& turn) const;
    void on(const NodeId& from, const AgentsTold& told, const Turn& turn);

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input_before_deadline; }

private:
    struct Attached {
        std::string agent;
        std::string session;
        std::vector<std::string> skills;
        std::string description{};
        bool is_handler = false;  // of votes or conflicts, without a session
        Value schema{};
    };

    struct Survey {
        CallId call;
        MemberSurvey members;
        std::map<NodeId, AgentsTold> told;
        NodeId last;  // whom it asked last
        bool more = false;
        std::string skill{};
    };

    [[nodiscard]] bool has_other_entry(CallId call, const Attached& handler) const;
    [[nodiscard]] AgentsTold told_here(const std::string& skill, BootTime now) const;
    [[nodiscard]] std::optional<CallId> source_of_schema(const std::string& skill) const;
    void add_workers(AttachedAgent& agent, CallId call, const Attached& attached,
                     BootTime now) const;
    void list_presence(std::vector<AgentPresence>& all) const;
    [[nodiscard]] static AgentPage page_of(const Survey& survey);

    const gossip::Gossip& gossip_;
    const auction::Roster& roster_;
    const StandingRules& rules_;
    std::map<CallId, Attached> attached_;
    std::map<std::uint64_t, Survey> surveys_;
    std::uint64_t last_survey_ = 0;
};

}  // namespace starling::node
