// The rules of the mesh: apply, show, diff.
#include "cli/ask/policy.hpp"

#include "cli/ask/asking.hpp"
#include "cli/commands.hpp"
#include "cli/http/message.hpp"
#include "cli/json.hpp"
#include "cli/typed.hpp"
#include "cli/words.hpp"
#include <starling/mesh.hpp>

#include <fmt/format.h>

namespace starling::cli {
namespace {

constexpr std::string_view policy_key = "starling/policy";

const Option file_option{"file", "FILE", "the policy as JSON; - reads standard input", "-", 'f'};

// The document of --file.
Result<Value> policy_in(const Invocation& call) {
    return written_text(call.text("file")).and_then(json_value);
}

Result<Value> policy_of(const HttpClient& client) {
    return standing_policy(client).map([](const StandingPolicy& policy) { return policy.rules; });
}

Value change_at(const std::string& path, const Value* before, const Value* after) {
    Value::Map change{{"field", path}};
    if (before != nullptr) change["before"] = *before;
    if (after != nullptr) change["after"] = *after;
    return change;
}

// Adds each field that differs.
void compare(const std::string& path, const Value* before, const Value* after,
             Value::List& changes) {
    const auto* old = before == nullptr ? nullptr : before->as<Value::Map>();
    const auto* next = after == nullptr ? nullptr : after->as<Value::Map>();
    if (old == nullptr && next == nullptr) {
        const bool differs = before == nullptr || after == nullptr || *before != *after;
        if (differs) changes.push_back(change_at(path, before, after));
        return;
    }
    Value::Map names = old == nullptr ? Value::Map{} : *old;
    if (next != nullptr) names.insert(next->begin(), next->end());
    const auto field = [](const Value::Map* fields, const std::string& name) {
        const Value* found = nullptr;
        if (fields == nullptr) return found;
        if (const auto place = fields->find(name); place != fields->end()) found = &place->second;
        return found;
    };
    for (const auto& [name, value] : names) {
        std::string place = path;
        if (!place.empty()) place += '.';
        place += name;
        compare(place, field(old, name), field(next, name), changes);
    }
}

std::string changes_text(const Value& document) {
    const auto& changes = list_at(document, "items");
    if (changes.empty()) return "no difference";
    std::string text;
    for (const Value& change : changes) {
        const Value& before = at(change, "before");
        const Value& after = at(change, "after");
        if (!text.empty()) text += '\n';
        text += printable(text_at(change, "field")) + ": ";
        text += before.is_null() ? "none" : json_text(before);
        text += " -> " + (after.is_null() ? "none" : json_text(after));
    }
    return text;
}

Result<Exit> apply(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto present = standing_policy(*client);
    if (!present) return tl::unexpected(present.error());
    auto policy = policy_in(call);
    if (!policy) return tl::unexpected(policy.error());
    if (present->rules == *policy) {
        terminal.note("the mesh has this policy already");
        return Exit::ok;
    }
    const auto signature = call.has("root-key")
                               ? sign_policy(*policy, present->version, call.text("root-key"))
                               : std::string();
    if (!signature) return tl::unexpected(signature.error());
    Value::Map step{{"action", "set"},
                    {"key", std::string(policy_key)},
                    {"value", std::move(*policy)},
                    {"if_version", present->version}};
    const auto answer =
        client->post("/v1/state", Value::Map{{"steps", Value::List{std::move(step)}},
                                             {"agent", call.text("as")},
                                             {"reason", call.text("reason")},
                                             {"root_signature", *signature},
                                             {"timeout_ms", timeout_value(call)}});
    return print(answer, terminal, [&](const Value& written) {
        return fmt::format("policy {}  on {} nodes", text_at(written, "version"),
                           number_at(written, "copies"));
    });
}

Result<Exit> show(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(policy_of(*client), terminal, json_pages);
}

Result<Exit> diff(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto present = policy_of(*client);
    if (!present) return tl::unexpected(present.error());
    const auto policy = policy_in(call);
    if (!policy) return tl::unexpected(policy.error());
    Value::List changes;
    compare({}, &*present, &*policy, changes);
    return print(Value(Value::Map{{"items", std::move(changes)}}), terminal, changes_text);
}

constexpr std::string_view policy_notes =
    "{\"records\": {\"stock/\": {\"strict\": true}}} makes every key under stock/ strict: it has "
    "one history, on which a majority of the voters agrees. Other keys are shared: each node "
    "writes them at once, cut off or not. The longest prefix counts, and a prefix changes its kind "
    "only while it is empty. A prefix may have \"owners\", \"defer\", a \"contract\" (starling "
    "help contract push) and \"conflicts\": {\"merge\": latest, max, min, union or owner}. A type "
    "under \"events\" may have \"contract\", \"keep\", \"notify\" and \"max_lag\". docs/POLICY.md "
    "explains each field.";

const std::vector<Command> policy_table{
    {.name = "apply",
     .group = "state",
     .summary = "give the mesh its rules",
     .options = {file_option,
                 {"reason", "TEXT", "why, for people"},
                 {"as", "AGENT", "who acts (default this program)"},
                 {"root-key", "FILE", "the mesh's root key: it may apply whatever may_apply says"}},
     .examples = {"starling apply -f mesh.json"},
     .notes = policy_notes,
     .run = apply},
    {.name = "policy show",
     .group = "state",
     .summary = "the rules of the mesh, as this node has them",
     .examples = {"starling policy show > mesh.json"},
     .run = show},
    {.name = "policy diff",
     .group = "state",
     .summary = "what apply would change",
     .options = {file_option},
     .examples = {"starling policy diff -f mesh.json"},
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
