#include "node/core/token_requests.hpp"

#include "features/consults/service/handler_service.hpp"
#include "features/derived/service/feature_service.hpp"
#include "features/questions/calls.hpp"
#include "node/calls/call.hpp"
#include "node/core/requests.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/groups/group_service.hpp"
#include "node/services/groups/mail/mail_service.hpp"
#include "node/services/members/agent_service.hpp"
#include "node/services/tasks/task_values.hpp"
#include "node/services/tasks/worker_bids.hpp"
#include "node/services/tasks/worker_service.hpp"
#include "node/services/tokens/call_rights.hpp"
#include "node/services/tokens/token_service.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace starling::node {
namespace {

// A call whose handles are being checked, from the last to the first.
struct TokenCall {
    NodeCore::Parts& parts;
    CallId call;
    Rights rights;
    CheckedCall checked;
    std::shared_ptr<const void> ask{};  // if a service makes the call
};

using HandleVerdict = std::optional<Error>;  // nothing: the token may present the handle

void check_handles(const std::shared_ptr<TokenCall>& pending, const Turn& turn);

// `owner` is null if the handle names nothing.
HandleVerdict owner_verdict(const std::string& agent, const std::string* owner,
                            const std::string& what) {
    if (owner == nullptr || *owner == agent) return std::nullopt;
    return foreign_to_token(agent, what);
}

// `judge` gets a successful response. If there is no such thing, the call itself will say so.
template <class Ask, class Judge>
void look_up_owner(const std::shared_ptr<TokenCall>& pending, Ask ask, Judge judge) {
    const auto then = [pending, judge](const Result<typename Ask::Answer>& found,
                                       const Turn& turn) {
        TokenService& tokens = pending->parts.the<TokenService>();
        tokens.end_lookup(pending->call);
        if (!found && found.error().code != ErrorCode::not_found) {
            Error error = found.error();
            error.changed = Changed::no;
            return turn.out.answer(pending->call, Failed{std::move(error)});
        }
        if (!found && !std::same_as<Ask, DecideShowAsk>) {
            return turn.out.answer(pending->call, Failed{found.error()});
        }
        HandleVerdict refusal = found ? judge(*found) : std::nullopt;
        if (refusal) return tokens.refuse(pending->call, std::move(*refusal), turn);
        check_handles(pending, turn);
    };
    const CallId lookup = pending->parts.calls.ask(std::move(ask), then);
    pending->parts.the<TokenService>().begin_lookup(pending->call, lookup);
}

HandleVerdict lease_verdict(const std::string& agent, const Handle& handle, const Lease& lease) {
    // A later holder may be another agent by the time that the call reaches the voters.
    if (handle.kind == Handle::Kind::lease_fence && handle.fence > lease.fence) {
        return Error{ErrorCode::conflict, "not_applied",
                     "the lease '" + handle.id + "' has no holder with the fencing token " +
                         std::to_string(handle.fence),
                     "pass the fencing token that acquiring the lease returned", Changed::no};
    }
    const bool is_named =
        handle.kind == Handle::Kind::lease_fence ? handle.fence == lease.fence
        : handle.kind == Handle::Kind::lease_session
            ? from_hex(handle.detail) == from_hex(lease.session)
            : !lease.holder.starts_with(reserved_prefix);  // the node tests a dead claim
    if (!lease.held || !is_named) return std::nullopt;
    return owner_verdict(agent, &lease.holder, "the lease '" + handle.id + "'");
}

// An agent that is no elector would cast the vote of this node.
HandleVerdict ballot_verdict(const std::string& agent, const Decision& decision) {
    if (std::ranges::find(decision.electors, agent) != decision.electors.end()) return std::nullopt;
    return foreign_to_token(agent, "every vote in the decision '" + decision.name + "'");
}

// A task that has ended may have lost its owner, and nothing can wake it.
HandleVerdict owned_task_verdict(const std::string& agent, const TaskInfo& task) {
    if (task.state == TaskState::done || task.state == TaskState::cancelled) return std::nullopt;
    if (task.owner && task.owner->agent == agent) return std::nullopt;
    return foreign_to_token(agent, "the task " + task.id);
}

// Returns false if this node knows the owner of such a handle without a lookup.
bool begin_owner_lookup(const std::shared_ptr<TokenCall>& pending, const Handle& handle) {
    const std::string& agent = pending->rights->agent;
    const Handle::Kind kind = handle.kind;
    if (kind < Handle::Kind::lease) return false;
    if (kind == Handle::Kind::offered_task) {
        look_up_owner(pending, TaskShowAsk{handle.id}, [agent](const TaskInfo& task) {
            return owner_verdict(agent, &task.agent, "the task " + task.id);
        });
    } else if (kind == Handle::Kind::owned_task) {
        look_up_owner(pending, TaskShowAsk{handle.id},
                      [agent](const TaskInfo& task) { return owned_task_verdict(agent, task); });
    } else if (kind == Handle::Kind::question) {
        look_up_owner(pending, QuestionFindAsk{handle.id}, [agent](const HumanQuestion& asked) {
            return owner_verdict(agent, &asked.agent, "the question " + asked.id);
        });
    } else if (kind == Handle::Kind::ballot) {
        look_up_owner(pending, DecideShowAsk{handle.id, false, handle.timeout},
                      [agent](const Decision& found) { return ballot_verdict(agent, found); });
    } else {
        look_up_owner(pending, LeaseShowAsk{handle.id, handle.timeout},
                      [agent, handle](const LeaseAnswer& shown) {
                          return lease_verdict(agent, handle, shown.lease);
                      });
    }
    return true;
}

// The response itself shows whose message it is.
void find_own_message(const std::shared_ptr<TokenCall>& pending, const Handle& handle) {
    const auto then = [pending](const Result<Mail>& mail, const Turn& turn) {
        TokenService& tokens = pending->parts.the<TokenService>();
        tokens.end_lookup(pending->call);
        if (!mail) return turn.out.answer(pending->call, Failed{mail.error()});
        const std::string& agent = pending->rights->agent;
        if (mail->to == agent || mail->sender == agent) {
            return turn.out.answer(pending->call, Ok{*mail});
        }
        tokens.refuse(pending->call, foreign_to_token(agent, "the message " + mail->id), turn);
    };
    const CallId lookup = pending->parts.calls.ask(MailFindAsk{{handle.id, handle.detail}}, then);
    pending->parts.the<TokenService>().begin_lookup(pending->call, lookup);
}

std::optional<CallId> worker_of_handle(const WorkerService& workers, const Handle& handle) {
    if (handle.kind == Handle::Kind::bid_request) return bidder_of(handle.id);
    if (handle.kind == Handle::Kind::running_task) {
        const auto task = TaskId::from_hex(handle.id);
        return task ? workers.slots().server_of(*task) : std::nullopt;
    }
    const auto award = award_of({handle.id, handle.detail});
    return award ? workers.slots().server_of(*award) : std::nullopt;
}

HandleVerdict local_verdict(const NodeCore::Parts& parts, const std::string& agent,
                            const Handle& handle) {
    const std::string& id = handle.id;
    const Handle::Kind kind = handle.kind;
    if (kind == Handle::Kind::delivery) {
        return owner_verdict(agent, parts.the<GroupService>().agent_of_delivery(id),
                             "the delivery " + id);
    }
    if (kind == Handle::Kind::consumer) {
        return owner_verdict(agent, parts.the<GroupService>().agent_of_consumer(id),
                             "the consumer " + id);
    }
    if (kind == Handle::Kind::mail_delivery) {
        if (!MailService::is_foreign_delivery(id, agent)) return std::nullopt;
        return foreign_to_token(agent, "the delivery " + id);
    }
    if (kind == Handle::Kind::consultation) {
        return owner_verdict(agent, parts.the<HandlerService>().agent_of(id),
                             "the consultation " + id);
    }
    if (kind == Handle::Kind::computation) {
        return owner_verdict(agent, parts.the<FeatureService>().agent_of(id),
                             "the computation " + id);
    }
    const auto worker = worker_of_handle(parts.the<WorkerService>(), handle);
    return owner_verdict(agent, worker ? parts.the<AgentService>().agent_of(*worker) : nullptr,
                         "the worker of " + id);
}

// Returns an id whose responses reach the caller through the filter of the call.
CallId filtered_call(const TokenCall& pending) {
    NodeCore::Parts& parts = pending.parts;
    const CallId inner = parts.calls.next_id();
    const auto relay = [&parts, inner, call = pending.call, rights = pending.rights,
                        filter = pending.checked.filter](ByteView body, const Turn& turn) {
        const bool is_last = !parts.calls.is_open(inner);
        if (is_last) parts.the<TokenService>().end_lookup(call);
        filter(*rights, parts.decoder, {call, body, is_last}, turn.out);
    };
    parts.calls.listen(inner, relay);
    parts.the<TokenService>().begin_lookup(pending.call, inner);
    return inner;
}

void serve_checked(const TokenCall& pending, Turn turn) {
    const Bytes& request = pending.checked.request;
    const CallId call = pending.checked.filter == nullptr ? pending.call : filtered_call(pending);
    turn.rights = pending.rights;
    if (!pending.ask) return serve(pending.parts, call, request, turn);
    serve(pending.parts, {call, number_of(request), pending.ask}, turn);
}

void check_handles(const std::shared_ptr<TokenCall>& pending, const Turn& turn) {
    NodeCore::Parts& parts = pending->parts;
    std::vector<Handle>& handles = pending->checked.handles;
    while (!handles.empty()) {
        const Handle handle = std::move(handles.back());
        handles.pop_back();
        if (handle.kind == Handle::Kind::message) return find_own_message(pending, handle);
        if (begin_owner_lookup(pending, handle)) return;
        if (auto refusal = local_verdict(parts, pending->rights->agent, handle)) {
            return parts.the<TokenService>().refuse(pending->call, std::move(*refusal), turn);
        }
    }
    serve_checked(*pending, turn);
}

}  // namespace

void serve_for_token(NodeCore::Parts& parts, CallId call, ByteView request, const Turn& turn) {
    TokenService& tokens = parts.the<TokenService>();
    const auto token = tokens.bearer(bearer_of(request), turn);
    if (!token) return tokens.refuse(call, token.error(), turn);
    auto checked = check_call(*token, parts.decoder, without_prefixes(request));
    if (!checked) return tokens.refuse(call, checked.error(), turn);
    CallContext context = context_of_call(request);
    context.agent = token->agent;
    checked->request = with_context(context, std::move(checked->request));
    TokenCall pending{parts, call, std::make_shared<const TokenInfo>(*token), std::move(*checked)};
    check_handles(std::make_shared<TokenCall>(std::move(pending)), turn);
}

void serve_for_token(NodeCore::Parts& parts, const ServiceCalls::Step& step, const Turn& turn) {
    auto checked = check_call(*step.rights, parts.decoder, step.request);
    if (!checked) return turn.out.answer(step.call, Failed{checked.error()});
    TokenCall pending{parts, step.call, step.rights, std::move(*checked), step.ask};
    check_handles(std::make_shared<TokenCall>(std::move(pending)), turn);
}

}  // namespace starling::node
