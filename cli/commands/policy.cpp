// The rules of the mesh: apply, show, diff.
#include "cli/commands/policy.hpp"

#include "base/merge_patch.hpp"
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/commands/admission.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/policy.hpp"
#include "server/http/message.hpp"
#include <starling/mesh.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace starling::cli {
namespace {

constexpr std::string_view policy_key = "starling/policy";

const Option file_option{"file", "FILE",
                         "the policy as JSON, instead of the argument; - reads standard input", "-",
                         'f'};

const Option applier_option{"as", "AGENT", "the agent name to act as (default this program)"};
const Option merge_option{"merge", "",
                          "add the rules in the file to the policy, and keep the others"};
const Option root_key_option{"root-key", "FILE", "the mesh's root key, which overrides may_apply"};

// The document in FILE or --file. The output of `policy show --json` is accepted too.
Result<Value> policy_in(const Invocation& call) {
    if (!call.words.empty() && call.text("file") != file_option.fallback) {
        return failure(ErrorCode::invalid, "bad_option",
                       fmt::format("two policy files were given: {} and --file {}",
                                   printable(call.words[0]), printable(call.text("file"))),
                       "pass only one of them");
    }
    auto policy = written_json(call.words.empty() ? call.text("file") : call.words[0]);
    if (!policy || at(*policy, "apiVersion") != Value("starling/v1")) return policy;
    Value::Map rules = map_of(*policy);
    rules.erase("apiVersion");
    return rules;
}

// A policy that is about to replace the one in the mesh.
struct PolicyProposal {
    StandingPolicy present;
    Value given;  // with --merge, only a part of the policy
    Value policy;
    std::string signature{};  // by the root key; empty: none
};

Result<PolicyProposal> policy_proposal(const Invocation& call, const HttpClient& client) {
    auto present = standing_policy(client);
    if (!present) return tl::unexpected(present.error());
    auto policy = policy_in(call);
    if (!policy) return tl::unexpected(policy.error());
    Value next = call.has("merge") ? merged(present->rules, *policy) : *policy;
    PolicyProposal proposal{std::move(*present), std::move(*policy), std::move(next)};
    if (signing_file(call).empty()) return proposal;
    auto signature = sign_policy(proposal.policy, proposal.present.version, signing_file(call));
    if (!signature) return tl::unexpected(signature.error());
    proposal.signature = std::move(*signature);
    return proposal;
}

// Prints the warnings as notes, and returns them for the JSON result.
Value::List warn_about(const Value& policy, Terminal& terminal) {
    Value::List warnings = policy_warning_items(policy);
    for (const Value& each : warnings) {
        terminal.note(fmt::format("warning: {}: {}", printable(text_at(each, "field")),
                                  printable(text_at(each, "message"))));
    }
    return warnings;
}

// The key may come from a variable that was meant for the node, so its effect must not be silent.
void warn_of_override(const Invocation& call, const PolicyProposal& proposal, Terminal& terminal) {
    const Value& allowed = proposal.present.rules["may_apply"];
    const Value agent(call.text("as"));
    if (proposal.signature.empty() || allowed.is_null() || allowed == agent) return;
    if (std::ranges::count(list_at(proposal.present.rules, "may_apply"), agent) > 0) return;
    terminal.note(fmt::format("warning: the {} in {} overrides may_apply, which allows only {}",
                              call.has("root-key") ? "root key" : "cluster secret",
                              printable(signing_file(call)), json_text(allowed)));
}

std::string removals_text(const Value::List& removed) {
    std::string text;
    for (const Value& each : removed) {
        text += fmt::format("removed {}: {}\n", printable(text_at(each, "field")),
                            json_text(at(each, "before")));
    }
    return text;
}

std::string applied_text(const Value& applied) {
    std::string text = fmt::format("policy {}  on {} nodes\n", text_at(applied, "version"),
                                   number_at(applied, "copies"));
    text += removals_text(list_at(applied, "removed"));
    for (const Value& each : list_at(applied, "changes")) {
        if (at(each, "before").is_null() || at(each, "after").is_null()) continue;
        text += "changed " + policy_changes_text({each});
    }
    return text;
}

Result<Value> write_policy(const Invocation& call, const HttpClient& client,
                           const PolicyProposal& proposal) {
    Value::Map step{{"action", call.has("merge") ? "patch" : "set"},
                    {"key", std::string(policy_key)},
                    {"value", proposal.given}};
    // The output lists the dropped rules, so --force replaces only the version that was read.
    if (call.has("force")) step["if_version"] = proposal.present.version;
    if (call.has("if-version")) step["if_version"] = call.text("if-version");
    return client.post("/v1/state", Value::Map{{"steps", Value::List{std::move(step)}},
                                               {"agent", call.text("as")},
                                               {"reason", call.text("reason")},
                                               {"root_signature", proposal.signature},
                                               {"timeout_ms", timeout_value(call)}});
}

Result<Exit> apply(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto proposal = policy_proposal(call, *client);
    if (!proposal) return tl::unexpected(proposal.error());
    const Value::List changes = policy_changes(proposal->present.rules, proposal->policy);
    Value::Map applied{{"version", proposal->present.version}};
    // A merge asks a quorum, because this node's replica may lack a change of these rules.
    const bool is_other_version =
        call.has("if-version") && call.text("if-version") != proposal->present.version;
    if (!changes.empty() || call.has("merge") || is_other_version) {
        const auto written = write_policy(call, *client, *proposal);
        if (!written) return tl::unexpected(written.error());
        applied = map_of(*written);
        warn_of_override(call, *proposal, terminal);
    }
    if (changes.empty()) terminal.note("the mesh already has this policy");
    applied["changes"] = changes;
    applied["removed"] = policy_removals(proposal->present.rules, proposal->policy);
    applied["warnings"] = warn_about(proposal->policy, terminal);
    terminal.result(applied, [&] { return changes.empty() ? "" : applied_text(applied); });
    return Exit::ok;
}

Result<Exit> show(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto present = standing_policy(*client);
    if (!present) return tl::unexpected(present.error());
    warn_about(present->rules, terminal);
    return print(present->rules, terminal, json_pages);
}

Result<Exit> diff(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto proposal = policy_proposal(call, *client);
    if (!proposal) return tl::unexpected(proposal.error());
    const Value::List changes = policy_changes(proposal->present.rules, proposal->policy);
    if (!changes.empty()) {
        const auto checked =
            client->post("/v1/policy/check", Value::Map{{"policy", proposal->policy},
                                                        {"agent", call.text("as")},
                                                        {"root_signature", proposal->signature}});
        if (!checked) return tl::unexpected(checked.error());
        warn_of_override(call, *proposal, terminal);
    }
    const Value::List removed = policy_removals(proposal->present.rules, proposal->policy);
    if (!removed.empty()) {
        terminal.note(fmt::format("{}warning: apply needs --if-version {} or --force to drop rules",
                                  removals_text(removed), proposal->present.version));
    }
    terminal.result(
        {{"items", changes},
         {"version", proposal->present.version},
         {"removed", removed},
         {"warnings", warn_about(proposal->policy, terminal)}},
        [&] { return changes.empty() ? "no difference" : policy_changes_text(changes); });
    return Exit::ok;
}

constexpr std::string_view policy_notes =
    "The file replaces the whole policy. With --merge it is a JSON merge patch, and other rules "
    "stay. A change that drops a rule needs --if-version or --force. So does a longer prefix that "
    "does not repeat the fields of the shorter one, because prefixes inherit nothing. A new "
    "rule that can have no effect is rejected. {\"records\": {\"stock/\": {\"strict\": true}}} "
    "makes every key under stock/ strict: its writes are linearizable and need a quorum. Other "
    "keys are shared (eventually consistent): any node can write them, even during a partition. "
    "The longest matching prefix applies, and a prefix can change its kind only while it is empty. "
    "A prefix may have \"owners\", \"defer\", \"storage\", a \"contract\" (starling help contract "
    "push) and \"conflicts\": {\"merge\": latest, max, min, union, owner or priority, "
    "\"negotiate\": TIME, \"arbiter\": AGENT, \"escalate\": \"human\"}. A type under \"events\" "
    "may have \"contract\", \"keep\", \"notify\", \"max_lag\" and \"when_full\". The section "
    "\"storage\" sets the sizes of the pools. A skill under \"skills\" may have \"contract\", "
    "\"prefer\", \"joint\", \"max_running\", \"rate\", \"per\", \"keep\", \"keep_worker\" and "
    "\"stuck_after\". docs/reference/policy.md explains each field.";

const std::vector<Command> policy_table{
    {.name = "apply",
     .group = "state",
     .summary = "replace the policy of the mesh, or merge rules into it",
     .usage = "[FILE]",
     .options = {file_option,
                 merge_option,
                 {.name = "if-version",
                  .value = "VERSION",
                  .help = "apply only if the policy has this version; rules may be dropped",
                  .only_flag = true},
                 {.name = "force",
                  .value = "",
                  .help = "drop rules, whatever version the policy has",
                  .only_flag = true},
                 {"reason", "TEXT", "a human-readable reason"},
                 applier_option,
                 root_key_option,
                 secret_file_option},
     .examples = {"starling apply mesh.json", "starling apply --merge ledger.json"},
     .notes = policy_notes,
     .run = apply},
    {.name = "policy show",
     .group = "state",
     .summary = "print this node's copy of the policy",
     .examples = {"starling policy show > mesh.json"},
     .run = show},
    {.name = "policy diff",
     .group = "state",
     .summary = "show what apply would change",
     .usage = "[FILE]",
     .options = {file_option, merge_option, applier_option, root_key_option, secret_file_option},
     .examples = {"starling policy diff mesh.json"},
     .notes = "The node validates the policy as for apply --force, including may_apply, and the "
              "command fails with the same error. It warns of dropped rules. Nothing is written.",
     .run = diff},
};

}  // namespace

Result<StandingPolicy> standing_policy(const HttpClient& client) {
    const auto answer = client.get("/v1/state/" + percent_encoded(policy_key));
    if (!answer && answer.error().name == "key_missing") return StandingPolicy{};
    if (!answer) return tl::unexpected(answer.error());
    const auto& items = list_at(*answer, "items");
    if (items.empty()) return StandingPolicy{};
    return StandingPolicy{at(items.front(), "value"), text_at(items.front(), "version")};
}

std::span<const Command> policy_commands() {
    return policy_table;
}

}  // namespace starling::cli
