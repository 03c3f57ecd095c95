// Includes the one header, names the calls of the library that behaviour/ does not use, and
// links; it needs no mesh to run. Each file of calls/ does the same for one more feature.
#include "tests/consumer/calls/use.hpp"
#include <starling/starling.hpp>

#include <iostream>
#include <string_view>
#include <vector>

namespace consumer {

void use_all_events(starling::Node& node) {
    use(node.publish({.type = "type"}));
    use(node.events({}));
    static_cast<void>(node.on_event({}, [](const starling::CloudEvent&) {}));
    static_cast<void>(node.serve_group({.group = "group", .type = "type"}, {}));
    use(node.report({.id = "id", .end = starling::WorkEnd::done}));
    use(node.groups());
    use(node.dead_events());
    static_cast<void>(node.on({.group = "group", .type = "type"}, {}));
    use(node.reset_group("group", 0));
    use(node.requeue_events("group"));
    use(node.finish_event("group", "type", "place"));
    use(node.seen_by({}));
    use(node.latest("key"));
    use(node.registers());
    use(node.leases());
    use(node.decisions());
    use(node.decisions({}, starling::DecisionScope::all));
    use(node.check_policy(starling::Value::Map{}));
}

void use_all_mail(starling::Node& node) {
    use(node.send({.to = "bob", .data = "text"}, {.agent = "ann"}));
    std::vector<starling::Mail> mail{starling::mail_of({})};
    starling::apply_receipts(mail, {});
    static_cast<void>(starling::mailbox("bob"));
    static_cast<void>(starling::mail_type("bob") + starling::receipt_type("bob"));
}

void use_all_ways_in(starling::Node& node) {
    use(node.agents());
    static_cast<void>(node.attach("agent"));
    static_cast<void>(starling::check_root_key("mesh", "file"));
    static_cast<void>(starling::make_cluster_secret());
    static_cast<void>(starling::node_directory({.data_dir = "directory", .peers = "a,b,c"}));
    static_cast<void>(starling::sign_policy(starling::Value::Map{}, "", "file"));
    static_cast<void>(starling::policy_warnings(starling::Value::Map{}));
    static_cast<void>(starling::dropped_rules({}, {}));
    static_cast<void>(starling::accept_invitation("line", {}));
    auto invitation = starling::Invitation::open({});
    static_cast<void>(invitation->addresses());
}

void use_all_values() {
    const starling::Value value = starling::Value::Map{{"size", std::string_view("x").size()}};
    static_cast<void>(starling::Value::from_json(value.json()) == value["size"]);
    static_cast<void>(value[0]);
    const starling::LogRecord record;
    static_cast<void>(record.text() + record.line());
    static_cast<void>(starling::WriteStep::patch("key", value));
    static_cast<void>(starling::WriteStep::begin("key", "act"));
    static_cast<void>(starling::WriteStep::end("key", "act"));
}

// Nobody calls it, and the linker needs all of it.
void use_all(starling::Node& node, starling::Task& task) {
    use_all_events(node);
    use_all_mail(node);
    use_all_ways_in(node);
    use_all_values();
    use(node.drain());
    use(node.backup("file"));
    use(node.ask(starling::calls::recover(false)));
    static_cast<void>(starling::inspect_backup("file"));
    static_cast<void>(starling::export_backup("file", "", {}));
    static_cast<void>(starling::restore_backup("file", "directory", true));
    static_cast<void>(starling::check_journal("directory"));
    use(node.contests());
    static_cast<void>(node.watch_register("register", {}));
    static_cast<void>(node.watch_lease("lease", {}));
    static_cast<void>(won(node.lease_acquire("lease", "holder", 1s).wait()));
    use(node.when_ready());
    use(node.history("key"));
    use(node.lease_await("lease", {}));
    static_cast<void>(node.lease_hold("lease", {}));
    static_cast<void>(starling::claim(node, {}, {}));
    starling::claim_as_holder(node, {}, {});
    starling::list_claims(node, {}, {}, {});
    use(starling::end_claim(node, {}));
    use(node.offer_and_wait({.skill = "skill"}, 1s).finished);
    use(node.fail(task.award(), task.agent(), task.deadline_left()));
    static_cast<void>(task.behind());
    use(node.requeue_dead_letter("id"));
    use(node.drop_dead_letter("id"));
    static_cast<void>(node.disturb("peer", {}));
    use(task.fail(std::string(name_of(starling::WriteAction::put)), 1s));
}

}  // namespace consumer

int main() {
    const auto open = &starling::Node::open;
    std::cout << (open != nullptr ? "linked with starling\n" : "not linked\n");
    return open != nullptr ? 0 : 1;
}
