#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_basic_membership_calls(starling::Node& node) {
    namespace calls = starling::calls;
    use(node.ask(calls::when_ready()));
    use(node.ask(calls::metrics()));
    use(node.ask(calls::members()));
    static_cast<void>(calls::watch_members());
    static_cast<void>(calls::attach("ann"));
    use(node.ask(calls::agents()));
    use(node.ask(calls::agents_of_skill("resize")));
    use(node.ask(calls::admit("certificate", {})));
    use(node.ask(calls::drain()));
    use(node.ask(calls::drain_to_stop(std::chrono::seconds(8))));
    use(node.ask(calls::leave()));
    static_cast<void>(starling::found_cluster("directory"));
}

void use_basic_state_calls(starling::Node& node) {
    namespace calls = starling::calls;
    use(node.ask(calls::write({})));
    use(node.ask(calls::set("key", 1)));
    use(node.ask(calls::del("key")));
    use(node.ask(calls::add("count", 1)));
    use(node.ask(calls::insert("set", 1)));
    use(node.ask(calls::remove("set", 1)));
    use(node.ask(calls::check_policy({})));
    use(node.ask(calls::apply_policy({}, {.force = true})));
    use(node.ask(calls::merge_policy({})));
    use(node.ask(calls::get("key")));
    use(node.ask(calls::latest("key")));
    use(node.ask(calls::list("prefix/")));
    use(node.ask(calls::contests()));
    use(node.ask(calls::history("key")));
    use(node.ask(calls::events({})));
    use(node.ask(calls::seen_by({})));
}

void use_basic_agreement_calls(starling::Node& node) {
    namespace calls = starling::calls;
    use(node.ask(calls::register_get("leader")));
    use(node.ask(calls::register_cas("leader", std::nullopt)));
    use(node.ask(calls::register_settle("leader", "operation")));
    static_cast<void>(calls::watch_register("leader"));
    use(node.ask(calls::registers()));
    use(node.ask(calls::lease_acquire("printer", "ann", 1s)));
    use(node.ask(calls::lease_await("printer", {})));
    static_cast<void>(calls::lease_hold("printer"));
    use(node.ask(calls::lease_renew("printer", 1)));
    use(node.ask(calls::lease_release("printer", 1)));
    use(node.ask(calls::lease_show("printer")));
    static_cast<void>(calls::watch_lease("printer"));
    use(node.ask(calls::leases()));
    use(node.ask(calls::propose({})));
    use(node.ask(calls::vote("ship", {})));
    use(node.ask(calls::decision("ship")));
    use(node.ask(calls::decisions()));
}

void use_basic_task_calls(starling::Node& node) {
    namespace calls = starling::calls;
    use(node.ask(calls::offer({})));
    static_cast<void>(calls::offer_and_wait({}));
    use(node.ask(calls::progress({}, "note")));
    use(node.ask(calls::finish({}, 1)));
    use(node.ask(calls::fail({}, "reason")));
    use(node.ask(calls::fail({}, "reason", 1s)));
    use(node.ask(calls::task("id")));
    use(node.ask(calls::tasks()));
    use(node.ask(calls::cancel("id")));
    use(node.ask(calls::dead_letters()));
    use(node.ask(calls::dead_letter("id")));
    use(node.ask(calls::requeue_dead_letter("id")));
    use(node.ask(calls::drop_dead_letter("id")));
}

}  // namespace consumer
