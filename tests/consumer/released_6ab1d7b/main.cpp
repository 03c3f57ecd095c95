// A program written against 6ab1d7b. It uses what that release added to f58e42e, which ../released
// covers. It must compile, link and pass with every later version. Never edit it to make it pass.
#include "tests/consumer/released_6ab1d7b/check.hpp"

#include <filesystem>
#include <optional>

namespace second_release {
namespace {

using namespace starling;

void use_strict_keys(Node& node) {
    must(node.set("starling/policy",
                  must(Value::from_json(R"({"records": {"stock/": {"strict": true}}})"))));
    must(node.set("stock/a", Value::Map{{"left", 2}}, {.agent = "ann", .id = "restock"}));
    WriteStep sale = WriteStep::patch("stock/a", Value::Map{{"left", 1}});
    sale.condition = ".left > 1";
    must(node.write({sale}));
    check(node.write({sale}).wait(patience).error().name == "condition_false", "a condition holds");
    const Entry entry = must(node.latest("stock/a")).entries.at(0);
    check(entry.type == KeyType::strict && entry.value().json() == R"({"left":1})",
          "a strict key is patched");
    check(must(node.history("stock/a")).changes.size() == 2, "a key has a history");
    check(must(node.contests()).contests.empty(), "one writer causes no conflict");

    const Lease lease = must(node.lease_await("act/stock/a", {.holder = "ann", .term = 1min}));
    must(node.write({WriteStep::begin("stock/a", "one")}, {.agent = "ann", .reason = "count"}));
    check(must(node.latest("stock/a")).entries.at(0).acts.at(0).id == "one", "an act is shown");
    must(node.write({WriteStep::end("stock/a", "one", Value::Map{{"left", 9}})}, {.agent = "ann"}));
    must(node.write({WriteStep::begin("stock/a", "two")}, {.agent = "ann"}));
    must(node.write({WriteStep::fail("stock/a", "two")}, {.agent = "ann"}));
    must(node.lease_release("act/stock/a", lease.fence));
    check(must(node.latest("stock/a")).entries.at(0).value()["left"] == Value(9), "an act writes");
}

void use_agreement(Node& node) {
    bool is_mine = false;
    bool is_held = false;
    std::optional<Value> value;
    const Watch hold = must(node.lease_hold(
        "door", [&](const Result<Lease>& lease) { is_mine = won(lease); }, {.holder = "ann"}));
    const Watch lease = must(
        node.watch_lease("door", [&](const Result<Lease>& seen) { is_held = must(seen).held; }));
    const Watch changes = must(node.watch_register(
        "leader", [&](const Result<RegisterState>& seen) { value = must(seen).value; }));
    check(won(node.register_cas("leader", "ann", {.expected = 0}).wait(patience)), "a cas wins");
    poll_until(
        node, [&] { return is_mine && is_held && value == Value("ann"); },
        "leases and registers are watched");
    check(must(node.registers({.prefix = "lead"})).names.at(0) == "leader", "registers are listed");
    check(must(node.leases({.prefix = "door"})).names.at(0) == "door", "leases are listed");
    check(must(node.decisions()).names.empty(), "decisions are listed");
}

void use_claims(Node& node) {
    std::optional<Result<Claim>> answer;
    std::string rival;
    const auto take = [&](const Result<Claim>& got, const Claim& other) {
        answer = got;
        rival = other.agent;
    };
    const auto is_answered = [&] { return answer.has_value(); };
    const Watch held = must(claim(node, {.agent = "ann", .patterns = {"src/**"}}, take));
    poll_until(node, is_answered, "a claim is answered");
    const Claim first = must(*std::exchange(answer, {}));

    const Claim wish{.id = std::string(32, 'b'), .agent = "bob", .patterns = {"src/a.cpp"}};
    must(node.lease_acquire(wish.lease(), "bob", 1min));
    claim_as_holder(node, wish, take);
    poll_until(node, is_answered, "a second claim is answered");
    check(!*answer && answer->error().name == "claimed" && rival == "ann", "claims exclude");

    std::optional<std::vector<Claim>> listed;
    list_claims(node, "", "src/a.cpp",
                [&](const Result<std::vector<Claim>>& claims) { listed = must(claims); });
    poll_until(
        node, [&] { return listed.has_value(); }, "claims are listed");
    check(listed->size() == 1 && listed->front().id == first.id, "the first claim holds");
    check(!must(node.latest(std::string(claims_key))).entries.empty(), "claims are a record");
    must(end_claim(node, first.id));
}

void use_work(Node& node) {
    const Watch attached = must(node.attach("ann", "one"));
    int runs = 0;
    const auto handler = [&](Task task) {
        check(task.agent() == "bob" && !task.behind(), "a task names who offered it");
        check(task.deadline_left() > 0s, "a task knows its deadline");
        static_cast<void>(++runs == 1 ? task.fail("later", 1ms) : task.fail("broken", false));
    };
    const Watch worker =
        must(node.serve({.skills = {"mend"}, .agent = "ann", .session = "one"}, handler));
    const AttachedAgent agent = must(node.agents()).agents.at(0);
    check(agent.agent == "ann" && agent.skills.at(0) == "mend", "agents are listed");
    auto task = node.offer_and_wait({.skill = "mend", .deadline = 1h, .agent = "bob"}, patience);
    const std::string id = must(std::move(task.acknowledged)).id;
    const auto is_dead_after = [&](int count) {
        return [&, count] { return runs == count && must(node.task(id)).state == TaskState::dead; };
    };
    poll_until(node, is_dead_after(2), "a task is retried, and then dead-lettered");
    must(node.requeue_dead_letter(id));
    poll_until(node, is_dead_after(3), "a dead letter is requeued");
    must(node.drop_dead_letter(id));
}

void use_files(const std::string& directory) {
    const std::string key = directory + "/root.key";
    const Identity bob = must(make_identity(directory + "/bob"));
    const std::string mesh = must(make_mesh({.members = {{bob.token, {}}}, .root_key_file = key}));
    must(check_root_key(mesh, key));
    check(!must(sign_policy(Value::Map{}, "", key)).empty(), "a policy is signed");
    const Invitation invitation =
        must(Invitation::open({.mesh = std::string(64, 'a'), .addresses = {"127.0.0.1:0"}}));
    check(!invitation.line().empty() && invitation.addresses().size() == 1, "an invitation opens");
    check(accept_invitation("typo", {.data_dir = directory + "/eve"}).error().name ==
              "bad_invitation",
          "a mistyped invitation is refused");
    check(must(check_journal(directory + "/ann")).pages > 0, "a journal is checked");
}

void use_node(const std::string& directory) {
    Options options{.data_dir = directory + "/ann", .drain_within = 1s};
    options.log = [](const LogRecord& record) {
        check(record.line().ends_with(record.text()), "a log record has a text");
    };
    options.on_closed = [](const Error& why) { check(false, why.message); };
    Node node = must(Node::open(options));
    check(must(node.when_ready()).ready, "a node becomes ready");
    for (const auto use :
         {use_strict_keys, use_agreement, use_claims, use_work, use_events, use_groups, use_mail}) {
        use(node);
    }
    must(node.disturb(std::string(64, 'a'), {.cut = true, .lasts = 1ms}));
    must(node.backup(directory + "/backup.db"));
    must(node.close());
    Node idle = must(Node::open({.data_dir = directory + "/idle"}));
    const Unit drained = must(idle.drain());
    static_cast<void>(drained);
}

}  // namespace
}  // namespace second_release

int main() {
    std::string directory = std::filesystem::temp_directory_path() / "starling-released-XXXXXX";
    if (::mkdtemp(directory.data()) == nullptr) return 1;
    second_release::use_records();
    second_release::use_node(directory);
    second_release::use_files(directory);
    std::filesystem::remove_all(directory);
    std::cout << "the program of 6ab1d7b passes\n";
}
