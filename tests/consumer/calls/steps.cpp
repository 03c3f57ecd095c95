#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_step_calls(starling::Node& node, const starling::Award& award) {
    namespace calls = starling::calls;
    using starling::TaskWait;
    use(node.ask(calls::begin_calls(award, {.steps = {"quote"}}, {})));
    use(node.ask(calls::finish_run(award, starling::step_key(award.task, {}, "quote").key, {})));
    use(node.ask(calls::fail_run(award, {.reason = "declined", .trace = {.step = "quote"}})));
    use(node.ask(calls::decline_run(award, "busy", {})));
    use(node.ask(calls::decline_for_good(award, "the prompt is too long")));
    use(node.ask(calls::record_repeatable_step(award, "answer", "42")));
    use(node.ask(calls::task_step(award.task, "quote")));
    use(node.ask(calls::requeue_from_step(award.task, "quote")));
    use(node.ask(calls::task_replay(award.task)));
    use(node.ask(calls::record_step(award, "quote", 7)));
    use(node.ask(calls::emit_output(award, "token")));
    use(node.ask(calls::emit_outputs({starling::Emission{award}})));
    use(node.ask(calls::task_output(award.task)));
    use(node.ask(calls::task_tree_output(award.task)));
    use(node.ask(calls::get_many({"stock/tea", "order/17"}, {.latest = true})));
    use(node.ask(calls::transact({starling::WriteStep::check("stock/tea", "7")})));
    use(node.ask(calls::save_task(award, "state")));
    use(node.ask(calls::open_wait(award, TaskWait::human("approval", {.text = "ship it?"}))));
    use(node.ask(calls::open_wait(award, TaskWait::subtask("pack", {.skill = "pack"}))));
    use(node.ask(calls::open_wait(award, TaskWait::lock("customer", "customers/7"))));
    use(node.ask(calls::open_wait(award, TaskWait::reserve("budget", "refunds", {1}))));
    use(node.ask(calls::open_wait(award, TaskWait::vote("review", {.question = "pay?"}))));
    use(node.ask(calls::settle_stopped(award, {"refunds", "id", {1}})));
    use(node.ask(calls::check_limit(award, "tokens")));
    use(node.ask(calls::charge_limit(award, {"tokens", {1}, "request-1"})));
    use(node.ask(calls::task_locks("customers/")));
    use(node.ask(calls::await_waits(award, {"approval", "pack"}, {.timeout = 10s})));
    use(node.ask(calls::suspend_task(award, {"approval"})));
    use(node.ask(calls::suspend_until(award, TaskWait::sleep("rest", 10min))));
    use(node.ask(calls::requeue_with_dependents(award.task)));
    use(node.ask(calls::wake_task(award.task)));
    use(node.ask(calls::wake_skill("order")));
    use(node.ask(calls::accept_tasks({.skill = "order", .differences = {.add = {"audit"}}})));
    use(node.ask(calls::stranded_tasks("order")));
    use(node.ask(calls::report_usage(award, {.model = "small", .input_tokens = 812})));
    use(node.ask(calls::task_cost(award.task)));
    use(node.ask(calls::admit_calls(award, {{{"audit", "step"}}, {"pay"}, true})));
}

void use_steps_of_task(starling::Task& task) {
    if (!task.recorded("quote")) use(task.record("quote", task.steps().size()));
    if (task.saved().is_null() && !task.replay())
        use(task.save(task.inputs().size() + task.feedback().size()));
    use(task.report_usage({.model = "small", .output_tokens = 64}));
    const auto pay = [](const starling::StepTry& attempt) { return starling::Value(attempt.key); };
    const starling::StepOptions options{.attempts = 3};
    const auto paid = task.step("pay", pay, options);
    if (!paid)
        use(task.fail(starling::replayed_error(starling::stored_failure(paid.error())).message));
    if (options.check(task.step_key("pay"))) use(task.suspend(options.backoff("pay", 1, 1)));
    if (!task.fence("customer")) return;
    if (starling::stored_failure(task.steps().at(0)).is_null()) use(task.end_block("customer"));
    use(task.suspend(starling::TaskWait::event("payment", {"order.paid"})));
}

bool use_step_names() {
    return starling::task_when(starling::name_of(starling::TaskWhen::failed)).has_value() &&
           starling::name_of(starling::TaskStepKind::sleep) == "sleep" &&
           starling::name_of(starling::CostGap::forgotten) == "forgotten" &&
           starling::name_of(starling::task_cause("lost: x")) == "lost" &&
           !starling::decision_of({}) && starling::name_of(starling::ChoiceKind::got) == "got";
}

}  // namespace consumer
