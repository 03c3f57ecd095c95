// The asker and the elector of starling/co_vote.hpp. They use only a Ctx, so they can be simulated.
#include "node/client/coroutine_warnings.hpp"
#include "runtime/api/task_run.hpp"
#include <starling/co_vote.hpp>

#include <map>
#include <utility>

namespace starling::detail {
namespace {

co::Async<> answer_vote(Ctx& c, ElectorCoroutine& choose, VoteRequest request) {
    const std::string id = request.id;
    Result<VoteChoice> choice;
    try {
        // In a job of its own, the exceptions of the function's jobs come here too.
        const auto job = co::spawn(c, choose(std::move(request)));
        choice = co_await shielded(job);
    } catch (...) {
        choice = failure(ErrorCode::failed, "failed", text_of_exception());
    }
    if (choice) {
        c.ask(calls::cast_vote(id, *choice));
    } else if (choice.error().code == ErrorCode::overloaded) {
        c.ask(calls::retry_consultation(id, choice.error().message));
    } else {
        c.ask(calls::fail_consultation(id, choice.error().message));
    }
}

}  // namespace

co::Async<Result<void>> serve_votes(std::string agent, ElectorCoroutine choose,
                                    std::uint32_t slots) {
    Ctx* c = co_await shielded(own_ctx());
    const co::Items requests(*c, calls::vote_requests(agent, slots));
    const CallContext outer = c->context();
    std::map<std::string, StrandOwner> open;
    while (true) {
        auto request = co_await shielded(requests.next());
        if (!request) {
            c->log_failure(request.error());
            co_return tl::unexpected<Error>(request.error());
        }
        std::erase_if(open, [](const auto& each) { return each.second.is_over(); });
        const std::string id = request->id;
        open.erase(id);
        if (request->phase != ConsultPhase::asked) continue;
        c->set_context({.agent = agent});
        open.try_emplace(id, *c, answer_vote(*c, choose, std::move(*request)));
        c->set_context(outer);
    }
}

co::Async<Result<Decision>> closed_vote(calls::Stream<Decision> vote) {
    Ctx* c = co_await shielded(own_ctx());
    const co::Items closed(*c, std::move(vote));
    co_return co_await shielded(closed.next());
}

}  // namespace starling::detail
