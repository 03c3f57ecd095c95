#include "cli/demo/story_agent.hpp"

#include <starling/group.hpp>
#include <starling/limit.hpp>

#include <algorithm>

namespace starling::cli::demo {
namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds deliberation_time = 400ms;

template <class T>
Result<void> outcome_of(const Result<T>& result) {
    if (result) return {};
    return tl::unexpected(result.error());
}

}  // namespace

void StoryAgent::on_start(Ctx& c) {
    c.set_context({.agent = role_.name});
    c.follow(calls::attach(role_.name, role_.name), [this, &c](const Result<Unit>& attached) {
        if (!attached) on_error(c, attached.error());
    });
    begin(c);
}

void StoryAgent::on_error(Ctx& c, const Error& /*error*/) {
    c.stop();
}

void StoryAgent::on_stop(Ctx& c, const Award& award, TaskStop /*why*/) {
    const auto waiting = waiting_.extract({award.task, award.epoch});
    if (!waiting) return;
    waiting.mapped()();
    c.fail(award, "the attempt was stopped");
}

void StoryAgent::begin_waiting(const Award& award, std::function<void()> abandon) {
    waiting_[{award.task, award.epoch}] = std::move(abandon);
}

bool StoryAgent::end_waiting(const Award& award) {
    return waiting_.erase({award.task, award.epoch}) > 0;
}

void StoryAgent::consume(Ctx& c, const std::string& group, const std::string& type,
                         const Handler& handler) {
    const GroupOptions options{.group = group, .type = type, .agent = role_.name, .since_ms = 1};
    c.follow(calls::serve_group(options), [this, &c, handler](const Result<GroupWork>& work) {
        if (!work) return on_error(c, work.error());
        if (work->events.empty()) return;
        handler(work->events.front(), [&c, id = work->id](const Result<void>& outcome) {
            c.ask(calls::report({.id = id,
                                 .end = outcome ? WorkEnd::done : WorkEnd::failed,
                                 .reason = outcome ? "" : outcome.error().message}));
        });
    });
}

void StoryAgent::serve(Ctx& c, ServeOptions options) const {
    options.agent = role_.name;
    options.session = role_.name;
    c.serve(options);
}

void StoryAgent::vote_with(Ctx& c, VoteChoice (*choose)(const Order& order)) {
    c.follow(calls::vote_requests(role_.name), [this, &c, choose](const Result<VoteRequest>& item) {
        if (!item) return on_error(c, item.error());
        if (item->phase != ConsultPhase::asked) return;
        c.ask(calls::cast_vote(item->id, choose(order_in(item->data))));
    });
}

void StoryAgent::commit(Ctx& c, const Change& change, const Done& done) const {
    const WriteOptions options{
        .agent = role_.name, .reason = change.reason, .id = role_.name + "-" + change.id};
    c.write(change.steps, options, [done](const Result<Written>& written) {
        // An earlier attempt has made this change, with other details.
        const bool is_repeated = !written && written.error().name == "id_differs";
        done(is_repeated ? Result<void>() : outcome_of(written));
    });
}

void StoryAgent::offer(Ctx& c, TaskOffer task, const Done& done) const {
    task.agent = role_.name;
    c.offer(task, [done](const Result<TaskInfo>& offered) { done(outcome_of(offered)); });
}

void StoryAgent::spend_goodwill(Ctx& c, const std::string& id, std::int64_t euros,
                                const Then<bool>& then) const {
    const LimitAmount amount = LimitAmount::whole(euros);
    c.ask(calls::try_reserve(goodwill_budget, amount, {.id = id, .agent = role_.name}),
          [&c, id, amount, then](const Result<ReserveOutcome>& reserved) {
              if (!reserved) return then(tl::unexpected(reserved.error()));
              if (reserved->refusal) return then(false);
              // A hold counts in full even if its settlement is lost.
              c.ask(calls::settle(id, amount));
              then(true);
          });
}

StoryAgent::Done StoryAgent::ending(Ctx& c, const Award& award, const Value& result) {
    return [&c, award, result](const Result<void>& outcome) {
        if (outcome) return c.finish(award, result);
        c.fail(award, outcome.error().message);
    };
}

WriteStep StoryAgent::announce(const std::string& type, const Order& order) {
    return WriteStep::publish({.type = type, .data = order_document(order), .subject = order.id});
}

WriteStep StoryAgent::promise(const Order& order, const std::string& delivery) {
    return WriteStep::set("promise/" + order.id, Value::Map{{"delivery", delivery}});
}

void StoryAgent::after_deliberation(Ctx& c, const CloudEvent& event, std::function<void()> then) {
    const std::chrono::milliseconds published(static_cast<std::int64_t>(event.published_ms));
    const auto now = std::chrono::duration_cast<std::chrono::milliseconds>(
        std::chrono::system_clock::now().time_since_epoch());
    c.after(std::clamp(published + deliberation_time - now, 0ms, deliberation_time),
            std::move(then));
}

}  // namespace starling::cli::demo
