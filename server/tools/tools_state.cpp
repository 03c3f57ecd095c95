// Tools of a model: shared state.
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/routes/handlers.hpp"
#include "server/tools/tools.hpp"
#include <starling/search.hpp>
#include <starling/transaction.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::uint64_t ttl_seconds_max = 3650ULL * 86'400;

WriteOptions signed_by(ToolCall& call) {
    return {.agent = call.agent, .reason = call.arguments.text("reason"), .trace = call.trace};
}

// Author, reason and age of an entry, or of a past change.
template <class Written>
void put_origin(Value::Map& shown, const Written& written) {
    const bool named = !written.agent.empty();
    shown["agent"] = named ? written.agent : "node " + written.node.substr(0, 8);
    if (!written.reason.empty()) shown["reason"] = written.reason;
    shown["age"] = duration_text(written.age);
}

void put_type(Value::Map& shown, KeyType type) {
    if (type != KeyType::last_writer) shown["type"] = std::string(name_of(type));
}

Value::Map whole_entry(const Entry& entry) {
    Value::Map shown{{"key", entry.key}, {"value", entry.value()}, {"version", entry.version}};
    put_type(shown, entry.type);
    put_origin(shown, entry);
    if (entry.type != KeyType::set && entry.values.size() > 1) {
        shown["siblings"] = Value::List(entry.values);
    }
    if (entry.conflicted) shown["conflicted"] = true;
    if (entry.expires_ms != 0) shown["expires_at"] = time_text(entry.expires_ms);
    return shown;
}

Value::Map listed_entry(const Entry& entry) {
    Value::Map shown{{"key", entry.key}};
    put_cut(shown, entry.value());
    if (entry.unavailable) shown["unavailable"] = true;
    put_type(shown, entry.type);
    put_origin(shown, entry);
    if (entry.expires_ms != 0) shown["expires_at"] = time_text(entry.expires_ms);
    return shown;
}

Value::Map past_change(const PastChange& change) {
    Value::Map shown{{"action", std::string(name_of(change.action))}};
    if (change.action == WriteAction::add) shown["amount"] = change.amount;
    const bool valued = change.action != WriteAction::add && change.action != WriteAction::erase;
    if (valued && !change.value_gone) put_cut(shown, change.value);
    if (change.value_gone) shown["value_gone"] = true;
    if (change.expired) shown["expired"] = true;
    put_origin(shown, change);
    return shown;
}

Error not_ready() {
    return {ErrorCode::overloaded, "not_ready", "this node does not have the state of its mesh yet",
            "", Changed::no};
}

void get_value(ToolCall& call) {
    const std::string key = call.arguments.required("key");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.node.get(key).then([&node = call.node, answer = call.answer,
                             key](const Result<EntryPage>& page) {
        if (!page) return answer.refuse(page.error());
        if (page->entries.size() == 1) return answer.give(whole_entry(page->entries.front()));
        if (page->entries.empty() && !node.ready()) return answer.refuse(not_ready());
        if (page->entries.empty()) {
            return answer.refuse({ErrorCode::not_found, "key_missing",
                                  "there is no value under " + printable(key), "", Changed::no});
        }
        Value::List items;  // one for each type
        for (const Entry& entry : page->entries) items.emplace_back(whole_entry(entry));
        answer.give({{"key", key}, {"items", std::move(items)}});
    });
}

// Somebody else was faster: the model decides again, with what is there now.
void refuse_conflict(Node& node, const ToolAnswer& answer, const std::string& key,
                     const Error& conflict) {
    node.get(key).then([answer, conflict](const Result<EntryPage>& page) {
        const bool is_there = page && !page->entries.empty();
        answer.refuse(conflict, is_there ? whole_entry(page->entries.front()) : Value::Map{});
    });
}

void store_value(Node& node, const ToolAnswer& answer, const WriteStep& step,
                 const WriteOptions& options) {
    node.write({step}, options)
        .then([&node, answer, key = step.key](const Result<Written>& written) {
            if (!written && written.error().name == "conflict") {
                return refuse_conflict(node, answer, key, written.error());
            }
            if (!written) return answer.refuse(written.error());
            answer.give({{"key", key}, {"version", written->version}});
        });
}

// Whether the value is a string that begins as a JSON object with fields does, valid or not.
bool begins_as_object(const Value& value) {
    constexpr std::string_view blanks = " \t\r\n";
    const auto* text = value.as<std::string>();
    const std::size_t brace = text == nullptr ? std::string::npos : text->find_first_not_of(blanks);
    if (brace == std::string::npos || (*text)[brace] != '{') return false;
    const std::size_t quote = text->find_first_not_of(blanks, brace + 1);
    return quote != std::string::npos && (*text)[quote] == '"';
}

bool holds_structure(const Entry& entry) {
    const Value value = entry.value();
    return entry.type != KeyType::set &&
           (value.as<Value::Map>() != nullptr || value.as<Value::List>() != nullptr);
}

// A string of JSON never replaces an object or an array: there the client meant what it encodes.
void store_json_string(Node& node, ToolAnswer answer, WriteStep step, const WriteOptions& options,
                       const Result<EntryPage>& current) {
    if (!current) return answer.refuse(current.error());
    if (current->entries.empty() && !node.ready()) return answer.refuse(not_ready());
    if (std::ranges::any_of(current->entries, holds_structure)) {
        auto decoded = json_in_string(step.value);
        if (!decoded) {
            return answer.refuse({ErrorCode::invalid, "json_malformed",
                                  "value is a string of invalid JSON, and would replace the "
                                  "object or array under " +
                                      printable(step.key),
                                  "", Changed::no});
        }
        step.value = std::move(*decoded);
        answer.set_note("value was a string of JSON; it is stored decoded, like the old value");
    }
    store_value(node, answer, step, options);
}

void set_value(ToolCall& call) {
    Fields& in = call.arguments;
    WriteStep step = WriteStep::set(in.required("key"), in.required_value("value"));
    if (in.has("if_version")) step.if_version = in.text("if_version");
    if (in.has("ttl_seconds")) step.ttl = call.seconds("ttl_seconds");
    const WriteOptions options = signed_by(call);
    if (const auto error = in.error()) return call.answer.refuse(*error);
    if (!begins_as_object(step.value) && !json_in_string(step.value)) {
        return store_value(call.node, call.answer, step, options);
    }
    call.node.get(step.key).then(
        [&node = call.node, answer = call.answer, step, options](const Result<EntryPage>& current) {
            store_json_string(node, answer, step, options, current);
        });
}

// A merge patch would replace such a value. The node itself rejects counters and sets.
bool is_lost_by_patch(const Entry& entry) {
    const Value value = entry.value();
    return entry.type != KeyType::set && entry.type != KeyType::counter && !value.is_null() &&
           value.as<Value::Map>() == nullptr;
}

void patch_value(ToolCall& call) {
    Fields& in = call.arguments;
    WriteStep step = WriteStep::patch(in.required("key"), in.required_value("changes"));
    if (in.has("if")) step.condition = in.text("if");
    if (in.has("ttl_seconds")) step.ttl = call.seconds("ttl_seconds");
    const WriteOptions options = signed_by(call);
    if (const auto error = in.error()) return call.answer.refuse(*error);
    call.node.get(step.key).then(
        [&node = call.node, answer = call.answer, step, options](const Result<EntryPage>& current) {
            if (!current) return answer.refuse(current.error());
            if (std::ranges::none_of(current->entries, is_lost_by_patch)) {
                return store_value(node, answer, step, options);
            }
            answer.refuse({ErrorCode::invalid, "invalid",
                           "the value under " + printable(step.key) + " is not an object",
                           "replace it with state_set, or use another key", Changed::no},
                          listed_entry(current->entries.front()));
        });
}

void delete_value(ToolCall& call) {
    const std::string key = call.arguments.required("key");
    const bool has_element = call.arguments.has("element");
    const Value element = call.arguments.value("element");
    const WriteOptions options = signed_by(call);
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(
        has_element ? call.node.remove(key, element, options) : call.node.del(key, options),
        [key](const Written& written) {
            return Value::Map{{"key", key}, {"version", written.version}};
        });
}

void add_value(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string key = in.required("key");
    const bool counts = in.has("amount");
    if (counts == in.has("element")) in.fault("give either amount or element");
    const std::int64_t amount = counts ? in.amount("amount") : 0;
    WriteStep step =
        counts ? WriteStep::add(key, amount) : WriteStep::insert(key, in.value("element"));
    if (in.has("ttl_seconds")) step.ttl = call.seconds("ttl_seconds");
    const WriteOptions options = signed_by(call);
    if (const auto error = in.error()) return call.answer.refuse(*error);
    // A set is not read back, so that an insert costs the same in any set.
    if (!counts) return store_value(call.node, call.answer, step, options);
    auto written = call.node.write({step}, options);
    // Read directly after the write, so that the result does not include later calls.
    const auto read = std::make_shared<Pending<EntryPage>>(call.node.get(key, KeyType::counter));
    written.then([answer = call.answer, key, read](const Result<Written>& done) {
        if (!done) return answer.refuse(done.error());
        read->then([answer, key, version = done->version](const Result<EntryPage>& page) {
            if (page && !page->entries.empty())
                return answer.give(whole_entry(page->entries.front()));
            answer.give({{"key", key}, {"version", version}});
        });
    });
}

void list_values(ToolCall& call) {
    const std::string prefix = call.arguments.text("prefix");
    const std::string after = call.arguments.text("after");
    const std::uint32_t max = call.number("max");
    const ListOptions options{.reverse = call.arguments.flag("reverse"),
                              .keys_only = call.arguments.flag("keys_only")};
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::list(prefix, after, max, options)),
                     [options](const EntryPage& page) {
                         Value::List items;
                         for (const Entry& entry : page.entries) {
                             items.emplace_back(options.keys_only ? Value::Map{{"key", entry.key}}
                                                                  : listed_entry(entry));
                         }
                         Value::Map shown{{"items", std::move(items)}};
                         if (page.more) shown["more_after"] = page.last;
                         return shown;
                     });
}

void tell_history(ToolCall& call) {
    const std::string key = call.arguments.required("key");
    const std::string after = call.arguments.text("after");
    const std::uint32_t max = call.number("max");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.history(key, after, max), [key](const HistoryPage& page) {
        Value::List items;
        for (const PastChange& change : page.changes) {
            items.emplace_back(past_change(change));
        }
        Value::Map shown{{"key", key}, {"items", std::move(items)}};
        if (page.more) shown["more_after"] = page.last;
        return shown;
    });
}

void give_similar(Node& node, const ToolAnswer& answer, const std::string& prefix,
                  const Value& vector, const SearchOptions& options) {
    answer.give_while_connected(
        node, calls::search(prefix, vector, options), [](const SearchHits& hits) {
            Value::List items;
            for (const SearchHit& hit : hits.items) {
                Value::Map item = listed_entry(hit.entry);
                item["score"] = hit.score;
                items.emplace_back(std::move(item));
            }
            return Value::Map{{"items", std::move(items)}, {"exact", hits.exact}};
        });
}

// A model cannot compute an embedding, so it may name a key that has one.
void search_similar(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string prefix = in.required("prefix");
    const Value vector = in.value("vector");
    const std::string like = in.text("like");
    const std::string field = in.text("field");
    if (vector.is_null() == like.empty()) in.fault("give either vector or like");
    const SearchOptions options{.k = call.number("k"), .where = in.text("where")};
    if (const auto error = in.error()) return call.answer.refuse(*error);
    if (like.empty()) return give_similar(call.node, call.answer, prefix, vector, options);
    call.node.get(like).then([&node = call.node, answer = call.answer, prefix, like, field,
                              options](const Result<EntryPage>& page) {
        if (!page) return answer.refuse(page.error());
        const Value value = page->entries.empty() ? Value() : page->entries.front().value();
        if (!at(value, field).is_null()) {
            return give_similar(node, answer, prefix, at(value, field), options);
        }
        answer.refuse({ErrorCode::invalid, "invalid",
                       fmt::format("there is no value with the field {} under {}", printable(field),
                                   printable(like)),
                       "pass a key that holds a vector as like, and its field as field",
                       Changed::no});
    });
}

const std::string origin_members = "agent? reason? age?";
const std::string cut_members = "value?:any bytes?:int ";
const std::string optional_entry_members =
    "value?:any version? type? siblings?:[any] conflicted?:bool expires_at? " + origin_members;
const std::string entry_members = "key " + optional_entry_members;

const ToolField ttl_argument =
    ranged("ttl_seconds", "the value expires after this time", {1, ttl_seconds_max});
const ToolField reason_field{"reason", "your reason, shown to people and other agents"};
const ToolField more_field{"after", "cursor: more_after of the previous page"};

const std::vector<Tool> state_tool_table{
    {"state_get",
     "Reads a value, with its author, reason and age. All agents share these values.",
     Tool::reads,
     get_value,
     "key items?:[(" + entry_members + ")] " + optional_entry_members,
     {{"key", "a path such as price/sku-1", Field::text, Field::required}}},
    {"state_list",
     "Lists shared values by key prefix. Long values are truncated; state_get reads them in full.",
     Tool::reads,
     list_values,
     "items:[(key type? unavailable?:bool expires_at? " + cut_members + origin_members +
         ")] more_after?",
     {{"prefix", "key prefix, such as price/; omit for all keys"},
      ranged("max", "page size", {1, 200}, 50),
      {"reverse", "list the last key first", Field::flag},
      {"keys_only", "omit the values", Field::flag},
      more_field}},
    {"state_set",
     "Sets a value that all agents can read. The last write wins: when changing a value that you "
     "read, pass its version to avoid overwriting another agent's change.",
     Tool::changes,
     set_value,
     "key version",
     {{"key", "a path of 1 to 256 bytes such as price/sku-1", Field::text, Field::required},
      {"value", "any JSON up to 1 MiB; pass an object, not a JSON string", Field::value,
       Field::required},
      {"if_version", "write only if the key still has this version from state_get"},
      ttl_argument,
      reason_field},
     "key"},
    {"state_patch",
     "Changes some fields of a shared object and keeps the others.",
     Tool::changes,
     patch_value,
     "key version",
     {{"key", "the key", Field::text, Field::required},
      {"changes", "the new fields; null removes a field", Field::value, Field::required},
      {"if", "write only if the value meets this condition, such as .left > 3"},
      ttl_argument,
      reason_field},
     "key",
     "changes"},
    {"state_add",
     "Increments a shared counter and returns its sum, or adds an element to a shared set. "
     "Concurrent additions are never lost.",
     Tool::changes,
     add_value,
     "key " + optional_entry_members,
     {{"key", "the name of the counter or set", Field::text, Field::required},
      {"amount", "for a counter: a whole number, negative to subtract", Field::number},
      {"element", "for a set: any JSON", Field::value},
      ttl_argument,
      reason_field},
     "key"},
    {"state_delete",
     "Deletes a shared value, counter or set, or one element of a set.",
     Tool::changes,
     delete_value,
     "key version",
     {{"key", "the key", Field::text, Field::required},
      {"element", "the set element to remove; omit to delete the whole value", Field::value},
      reason_field},
     "key"},
    {"state_history",
     "Lists who changed a shared value, how, when and why, newest first.",
     Tool::reads,
     tell_history,
     "key items:[(action amount?:int value_gone?:bool expired?:bool " + cut_members +
         origin_members + ")] more_after?",
     {{"key", "the key", Field::text, Field::required},
      ranged("max", "number of changes", {1, 32}, 10),
      more_field}},
};

const std::vector<Tool> search_tool_table{
    {"search",
     "Finds the shared values whose vectors are most similar to a vector, or to that of a key, "
     "best first. The policy must define a vector field for the prefix.",
     Tool::reads,
     search_similar,
     "items:[(key score:number type? expires_at? " + cut_members + origin_members + ")] exact:bool",
     {{"prefix", "key prefix, such as memory/", Field::text, Field::required},
      {.name = "vector", .help = "an embedding", .kind = Field::maps, .type = "[number]"},
      {"like", "instead of vector: a key whose vector is used"},
      {.name = "field", .help = "the field of like that holds its vector", .preset = "embedding"},
      ranged("k", "number of results", {1, 100}, 10),
      {"where", "only values that meet this condition, such as .year >= 2020"}}},
};

void read_snapshot(ToolCall& call) {
    const std::vector<std::string> keys = call.arguments.texts("keys");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::get_many(keys, {.latest = true})),
                     [](const EntryPage& page) {
                         Value::List items;
                         for (const Entry& entry : page.entries)
                             items.emplace_back(whole_entry(entry));
                         return Value::Map{{"items", std::move(items)}};
                     });
}

void commit_steps(ToolCall& call) {
    const auto steps = transaction_steps_in(call.arguments);
    WriteOptions options = signed_by(call);
    options.id = call.arguments.text("id");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    if (!steps) return call.answer.refuse(steps.error());
    call.answer.give(call.node.ask(calls::transact(*steps, options)),
                     [](const Written& /*written*/) {
                         return Value::Map{{"committed", true}};
                     });
}

const std::vector<Tool> transaction_tool_table{
    {"state_snapshot",
     "Reads up to 32 strict keys at one moment, with their versions. An absent key is left out.",
     Tool::reads,
     read_snapshot,
     "items:[(" + entry_members + ")]",
     {{"keys", "the keys", Field::texts, Field::required}}},
    {"state_transact",
     "Changes several strict keys, all or nothing. After a conflict, read them again and decide "
     "again.",
     Tool::changes,
     commit_steps,
     "committed:bool",
     {{.name = "steps",
       .help = "one for each key; if_version is from state_snapshot, or empty for an absent key",
       .kind = Field::maps,
       .need = Field::required,
       .type = "[(key action:{set,patch,del,check} value?:any if_version?)]"},
      {"id", "idempotency key: repeating the call has no effect"},
      reason_field}},
};

}  // namespace

std::span<const Tool> transaction_tools() {
    return transaction_tool_table;
}

std::span<const Tool> search_tools() {
    return search_tool_table;
}

std::span<const Tool> state_tools() {
    return state_tool_table;
}

}  // namespace starling::cli
