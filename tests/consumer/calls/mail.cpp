#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_mail_calls(starling::Node& node) {
    namespace calls = starling::calls;
    use(node.ask(calls::send({.to = "bob", .data = "text"}, {.agent = "ann"})));
    use(node.ask(calls::find_message({.id = "id"})));
    use(node.ask(calls::list_messages({.agent = "bob"})));
    static_cast<void>(node.follow(calls::receive_messages("bob"),
                                  [](const starling::Result<starling::MailDelivery>&) {}));
    use(node.ask(calls::acknowledge_delivery("work")));
    use(node.ask(calls::report_delivery("work", {.end = starling::WorkEnd::failed})));
    static_cast<void>(
        node.on_mail("bob", [](const starling::MailDelivery&) { return starling::MailReport{}; }));
    use(node.ask(calls::redeliver("work", 1s)));
    use(node.ask(calls::acknowledge_message({.id = "id", .to = "bob"})));
    use(node.events(starling::receipts_for("ann")));
    static_cast<void>(starling::receipt_of({}));
    use(node.ask(calls::publish({.type = "type"})));
}

void use_contract_calls(starling::Node& node) {
    namespace calls = starling::calls;
    use(node.ask(calls::push_contract({.name = "customer", .schema = true})));
    use(node.ask(calls::find_contract("customer")));
    use(node.ask(calls::check_contract("customer", 1)));
    use(node.ask(calls::list_contracts()));
    use(node.ask(calls::export_keys("price/")));
    use(node.ask(calls::import_keys({{.key = "price/a"}}, starling::ExistingKeys::keep)));
    static_cast<void>(starling::ImportProgress{}.handled());
    static_cast<void>(starling::ContractVersion{}.label());
}

}  // namespace consumer
