#include "features/consults/service/handler_service.hpp"

#include "auction/task/task.hpp"
#include "node/calls/members.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/standing_rules.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration seeker_kept = std::chrono::seconds{10};
constexpr std::size_t seekers_max = 16'384;
constexpr Duration unpolled_kept = std::chrono::seconds{15};
constexpr std::uint32_t handler_slots_max = 256;
constexpr Duration consult_backoff_min = std::chrono::milliseconds{200};
constexpr Duration consult_backoff_max = std::chrono::seconds{5};

// The ids of one node sort in the order of its requests, which is the order of delivery.
std::string consultation_id(const NodeId& from, const ConsultNumber& number) {
    const std::string count = std::to_string(number.count);
    const std::size_t padding = 10 - std::min<std::size_t>(count.size(), 10);
    return from.hex().substr(0, 16) + "-" + std::to_string(number.run) + "-" +
           std::string(padding, '0') + count;
}

std::optional<Error> handler_fault(const ConsultOptions& options) {
    const auto malformed = [](std::string message, std::string hint) {
        return Error{ErrorCode::invalid, "consultation_malformed", std::move(message),
                     std::move(hint), Changed::no};
    };
    if (options.agent.empty()) {
        return malformed("the handler has no agent name", "connect with the name that is asked");
    }
    if (options.topic != "vote" && options.topic != "conflict") {
        return malformed("unknown topic \"" + auction::cut_text(options.topic) + "\"",
                         "use vote or conflict");
    }
    if (std::max(options.agent.size(), options.session.size()) > limits::name_bytes) {
        return malformed("the agent's name or session is too long", "use at most 256 bytes");
    }
    if (options.slots == 0 || options.slots > handler_slots_max) {
        return malformed("the handler has " + std::to_string(options.slots) + " slots",
                         "use 1 to 256");
    }
    return std::nullopt;
}

Error answer_refusal(const std::string& id, bool was_answered) {
    const std::string subject = "the consultation \"" + auction::cut_text(id) + "\" ";
    if (was_answered) {
        return {ErrorCode::conflict, "consultation_answered", subject + "is already answered",
                "answer each request once; the first answer remains in effect", Changed::no};
    }
    return {ErrorCode::conflict, "consultation_over",
            subject + "is not open: it was withdrawn, timed out or never existed",
            "answer within the time that came with the request", Changed::no};
}

}  // namespace

void HandlerService::on(CallId call, const ConsultServeAsk& ask, const Turn& turn) {
    const ConsultOptions& options = ask.options;
    auto fault = handler_fault(options);
    if (!fault) fault = rules_.foreign_agent(options.agent, self_);
    if (fault) return turn.out.answer(call, Failed{*fault});
    handlers_[call] = {options, calls_.ask(AgentAttachAsk{options.agent, options.session})};
    turn.out.stream(call, Ok{Consultation{}}, Gate::open);
    const HandlerName name{options.agent, options.topic};
    std::erase_if(seekers_, [&](const auto& each) {
        if (each.second <= turn.now.boot_time) return true;
        if (each.first.first == name) turn.out.send(each.first.second, HandlerFound{name, true});
        return false;
    });
}

void HandlerService::on(CallId call, const ConsultAnswerAsk& ask, const Turn& turn) {
    const auto found = requests_.find(ask.id);
    if (found == requests_.end() || !found->second.handler) {
        const bool was_answered = std::ranges::find(answered_, ask.id) != answered_.end();
        return turn.out.answer(call, Failed{answer_refusal(ask.id, was_answered)});
    }
    if (const auto fault = detail::fault_in(ask.value, ConsultAnswerAsk::value_max)) {
        return turn.out.answer(call, Failed{*fault});
    }
    Request& request = found->second;
    free_slot(request);
    if (ask.failed && ask.retry_after && back_off(request, *ask.retry_after, turn.now.boot_time)) {
        return turn.out.answer(call, Ok{Done{}});
    }
    ConsultReplied reply{request.frame.number, ConsultState::answered, ask.value};
    if (ask.failed) {
        reply = {request.frame.number,
                 ConsultState::failed,
                 {},
                 ask.reason.empty() ? "its handler failed" : auction::cut_text(ask.reason)};
    }
    turn.out.send(request.from, reply);
    request.reply = std::move(reply);
    answered_.push_back(ask.id);
    if (answered_.size() > consults_open_max) answered_.pop_front();
    turn.out.answer(call, Ok{Done{}});
}

void HandlerService::on(CallId call, const ConsultDrainAsk& ask, const Turn& turn) {
    for (auto& [stream, handler] : handlers_) {
        const ConsultOptions& options = handler.options;
        if (ask.session.empty() || options.session != ask.session) continue;
        handler.is_draining = handler.is_draining || options.topic == ask.topic;
    }
    turn.out.answer(call, Ok{Done{}});
}

void HandlerService::on(const NodeId& from, const HandlerSought& sought, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const bool is_here = best_handler(sought.handler) != handlers_.end();
    turn.out.send(from, HandlerFound{sought.handler, is_here});
    if (is_here) return;
    if (seekers_.size() >= seekers_max) seekers_.clear();  // those that still search ask again
    seekers_[{sought.handler, from}] = now + seeker_kept;
}

void HandlerService::on(const NodeId& from, const ConsultOpened& opened, const Turn& turn) {
    const std::string id = consultation_id(from, opened.number);
    if (requests_.contains(id)) return on(from, ConsultPolled{opened.number}, turn);
    if (requests_.size() >= consults_open_max) {
        return turn.out.send(
            from,
            ConsultReplied{
                opened.number, ConsultState::failed, {}, "its node has 4,096 open consultations"});
    }
    const BootTime now = turn.now.boot_time;
    const Duration within = std::clamp(opened.within, Duration{0}, consult_time_max);
    requests_[id] = {from, opened, now, now + within, now, now};
}

void HandlerService::on(const NodeId& from, const ConsultPolled& polled, const Turn& turn) {
    const auto found = requests_.find(consultation_id(from, polled.number));
    if (found == requests_.end()) {
        return turn.out.send(from, ConsultReplied{polled.number, ConsultState::unknown});
    }
    Request& request = found->second;
    request.polled = turn.now.boot_time;
    const ConsultState state = request.is_queued ? ConsultState::queued : ConsultState::working;
    turn.out.send(from, request.reply.value_or(ConsultReplied{polled.number, state}));
}

void HandlerService::on(const NodeId& from, const ConsultClosed& closed, const Turn& turn) {
    const auto found = requests_.find(consultation_id(from, closed.number));
    if (found != requests_.end()) drop(found, turn);
}

void HandlerService::on_member(const gossip::MemberChange& change, const Turn& turn) {
    const bool is_gone =
        change.to == gossip::MemberState::dead || change.to == gossip::MemberState::left;
    if (!is_gone && !change.restarted) return;
    for (auto each = requests_.begin(); each != requests_.end();) {
        each = each->second.from == change.node ? drop(each, turn) : std::next(each);
    }
}

void HandlerService::on_call_ended(CallId call) {
    const auto handler = handlers_.extract(call);
    if (!handler) return;
    calls_.end(handler.mapped().attachment);
    for (auto& [id, request] : requests_) {
        if (request.handler == call) request.handler.reset();
    }
}

HandlerService::Handlers::iterator HandlerService::best_handler(const HandlerName& name) {
    const auto free = [](const Handler& handler) {
        return handler.options.slots - handler.running;
    };
    auto best = handlers_.end();
    for (auto each = handlers_.begin(); each != handlers_.end(); ++each) {
        const Handler& handler = each->second;
        const bool fits =
            handler.options.agent == name.agent && handler.options.topic == name.topic;
        if (!fits || handler.is_draining) continue;
        if (best == handlers_.end() || free(handler) > free(best->second)) best = each;
    }
    return best;
}

bool HandlerService::dispatch(const std::string& id, Request& request, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    ConsultOpened& frame = request.frame;
    const auto handler = best_handler(frame.handler);
    if (handler == handlers_.end()) return false;
    if (request.retry_at && now < *request.retry_at) return true;
    request.retry_at.reset();
    if (request.look_at) {
        const Sight sight = position_.look(frame.position, request.from, request.since, turn);
        request.look_at = Position::next_look(request.since, now);
        if (sight == Sight::early) return true;
        request.look_at.reset();
        frame.behind = frame.behind || sight == Sight::behind;
    }
    if (handler->second.running == handler->second.options.slots) {
        pause_clock(request, turn);
        return true;
    }
    start_clock(request, turn);
    ++handler->second.running;
    request.handler = handler->first;
    const Cause cause = cause_in(frame.trace);
    const Cause own = cause_after(cause, causes_.fresh_id());
    const auto lacked = frame.behind ? position_.lacked(frame.position) : std::vector<crdt::Dot>();
    causes_.record({.kind = StepKind::handle,
                    .id = own.step,
                    .cause = cause,
                    .agent = frame.handler.agent,
                    .subject = id,
                    .name = "a " + frame.handler.topic + " request",
                    .behind = frame.behind,
                    .lacked = lacked},
                   turn.now);
    const Consultation asked{
        ConsultPhase::asked,      id,           frame.data,         request.until - now,
        plain_trace(frame.trace), frame.behind, traceparent_of(own)};
    turn.out.stream(handler->first, Ok{asked}, Gate::open);
    return true;
}

// The backoff shrinks towards the deadline, so that the handler also gets a late chance.
bool HandlerService::back_off(Request& request, Duration least, BootTime now) {
    const Duration left = request.until - now;
    request.backoff = std::clamp(std::min<Duration>(2 * request.backoff, left / 2),
                                 consult_backoff_min, consult_backoff_max);
    const Duration delay = std::max(least, request.backoff);
    if (delay >= left) return false;
    request.retry_at = now + delay;
    return true;
}

void HandlerService::pause_clock(Request& request, const Turn& turn) {
    if (request.is_queued || request.has_started) return;
    if (request.frame.handler.topic != "conflict") return;
    request.is_queued = true;
    request.until = turn.now.boot_time + consult_time_max;
    turn.out.send(request.from, ConsultReplied{request.frame.number, ConsultState::queued});
}

void HandlerService::start_clock(Request& request, const Turn& turn) {
    request.has_started = true;
    if (!request.is_queued) return;
    request.is_queued = false;
    request.until =
        turn.now.boot_time + std::clamp(request.frame.within, Duration{0}, consult_time_max);
    turn.out.send(request.from, ConsultReplied{request.frame.number, ConsultState::working});
}

void HandlerService::free_slot(Request& request) {
    if (request.handler) --handlers_.at(*request.handler).running;
    request.handler.reset();
}

HandlerService::Requests::iterator HandlerService::drop(Requests::iterator request,
                                                        const Turn& turn) {
    if (const auto handler = request->second.handler) {
        turn.out.stream(*handler, Ok{Consultation{ConsultPhase::withdrawn, request->first}},
                        Gate::open);
    }
    free_slot(request->second);
    return requests_.erase(request);
}

void HandlerService::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    for (auto each = requests_.begin(); each != requests_.end();) {
        const Request& request = each->second;
        const bool is_over = now >= std::min(request.until, request.polled + unpolled_kept);
        each = is_over ? drop(each, turn) : std::next(each);
    }
    for (auto each = requests_.begin(); each != requests_.end();) {
        Request& request = each->second;
        if (request.handler || request.reply || dispatch(each->first, request, turn)) {
            ++each;
            continue;
        }
        turn.out.send(request.from, ConsultReplied{request.frame.number, ConsultState::absent});
        each = requests_.erase(each);
    }
}

std::optional<BootTime> HandlerService::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [id, request] : requests_) {
        next = earlier(next, std::min(request.until, request.polled + unpolled_kept));
        next = earlier(next, request.look_at);
        next = earlier(next, request.retry_at);
    }
    return next;
}

STARLING_REGISTER_SERVICE(HandlerService)

}  // namespace starling::node
