// Events, consumer groups and mail, as 6ab1d7b offered them.
#include "tests/consumer/released_6ab1d7b/check.hpp"

namespace second_release {

using namespace starling;

void use_events(Node& node) {
    std::vector<std::string> seen;
    const Watch watch =
        must(node.on_event({.type = "log.*", .since_ms = 0},
                           [&](const CloudEvent& each) { seen.push_back(each.id); }));
    const Publication event{.type = "log.raw", .data = 7, .subject = "host", .id = "first"};
    check(must(node.publish(event, {.agent = "ann"})).id == "first", "an event keeps its id");
    must(node.write({WriteStep::publish({.type = "log.raw", .id = "second"})}));
    const EventPage page = must(node.events({.type = "log.raw", .since_ms = 0}));
    check(page.events.size() == 2 && page.events[0].data == Value(7), "events are listed");
    poll_until(
        node,
        [&] {
            return seen == std::vector<std::string>{"first", "second"};
        },
        "a subscriber gets the events in order");
}

void use_groups(Node& node) {
    int rejected = 0;
    const auto handler = [&](const GroupWork& work) -> WorkReport {
        if (work.events.at(0).data != Value("poison")) return {.output = "parsed"};
        ++rejected;
        return {.end = WorkEnd::reject, .reason = "unreadable"};
    };
    const Watch consumer =
        must(node.on({.group = "parse", .type = "line", .out = "parsed", .since_ms = 0}, handler,
                     [](const Error& error) { check(false, error.message); }));
    const Publication line{.type = "line", .data = "fine"};
    auto seen = node.seen_by({{"parse"}, line, must(node.publish(line)).version, patience});
    poll_until(
        node, [&] { return seen.ready(); }, "seen_by responds");
    check(must(std::move(seen)).groups.empty(), "the group handles an event");
    const EventPage outputs =
        must(node.events({.type = "parsed", .since_ms = 0, .wait = patience}));
    check(outputs.events.at(0).data == Value("parsed"), "a handler's output is published");

    must(node.publish({.type = "line", .data = "poison"}));
    poll_until(
        node, [&] { return must(node.dead_events()).events.size() == 1; },
        "a rejected event is a dead letter");
    check(must(node.groups()).groups.at(0).group == "parse", "groups are listed");
    check(must(node.requeue_events("parse")).events == 1, "a dead letter is requeued");
    poll_until(
        node, [&] { return rejected == 2; }, "a requeued event is delivered again");
    must(node.reset_group("parse", 0));
    must(node.finish_event("audit", "parsed", outputs.events.at(0).place));
    check(name_of(WorkEnd::retry) == "retry", "the ends of work have names");
}

void use_mail(Node& node) {
    must(node.send({.to = "bob", .data = "hello", .id = "m1"}, {.agent = "ann"}));
    std::vector<Mail> mail;
    const Watch inbox = must(node.serve_group(mailbox("bob"), [&](const Result<GroupWork>& work) {
        if (must(work).id.empty()) return;
        mail.push_back(mail_of(work->events.at(0)));
        static_cast<void>(node.report({.id = work->id, .output = "thanks"}));
    }));
    poll_until(
        node, [&] { return !mail.empty(); }, "a message is delivered");
    check(mail[0].id == "m1" && mail[0].sender == "ann", "a message names its sender");
    const auto is_answered = [&] {
        apply_receipts(mail,
                       must(node.events({.type = receipt_type("bob"), .since_ms = 0})).events);
        return name_of(mail[0].state) == "answered";
    };
    poll_until(node, is_answered, "the receipts show the reply");
    const EventPage replies =
        must(node.events({.type = mail_type("ann"), .since_ms = 0, .wait = patience}));
    check(mail_of(replies.events.at(0)).reply_to == "m1", "the sender gets the reply");
}

}  // namespace second_release
