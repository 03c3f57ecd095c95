// An agent that calls everything an agent can, one thing after the other, and notes each part that
// it got through.  The same class runs on a real node and in a simulated mesh.
//
//   state ──> agreement ──> leases ──> decisions ──> work ──> the world outside ──> stop
#pragma once

#include "tests/consumer/behaviour/check.hpp"
#include <starling/agent.hpp>

namespace behaviour {

class Clerk : public starling::Agent {
public:
    static constexpr int parts = 6;  // that it notes as "part"

    explicit Clerk(std::string name = "clerk") : name_(std::move(name)) {}

    void on_start(starling::Ctx& c) override;
    void on_change(starling::Ctx& c, const starling::StateChange& change) override;
    void on_member(starling::Ctx& c, const starling::MemberEvent& event) override;
    void on_task(starling::Ctx& c, const starling::Assignment& task) override;
    void on_stop(starling::Ctx& c, const starling::Award& award, starling::TaskStop why) override;
    void on_error(starling::Ctx& c, const starling::Error& error) override;

private:
    void keep_state(starling::Ctx& c);
    void read_state(starling::Ctx& c);
    void agree(starling::Ctx& c);
    void settle(starling::Ctx& c, const starling::RegisterState& state);
    void lease(starling::Ctx& c);
    void decide(starling::Ctx& c);
    void ask_in_time(starling::Ctx& c);
    void offer(starling::Ctx& c);
    void offer_to_cancel(starling::Ctx& c);
    void go_outside(starling::Ctx& c);
    void finish(starling::Ctx& c);
    void done(starling::Ctx& c, std::string_view part);

    std::string name_;
    starling::StreamId changes_ = 0;
    starling::StreamId members_ = 0;
    starling::StreamId serving_ = 0;
    int changes_seen_ = 0;
    int members_seen_ = 0;
};

}  // namespace behaviour
