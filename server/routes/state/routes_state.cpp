#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/entry_json.hpp"
#include "server/http/paged_stream.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"
#include "server/routes/requests/request_headers.hpp"
#include <starling/transaction.hpp>

#include <fmt/format.h>

#include <memory>
#include <optional>

namespace starling::cli {
namespace {

constexpr std::string_view state_path = "/v1/state/";
constexpr std::string_view history_path = "/v1/history/";
constexpr std::uint64_t entries_page_max = 996;
constexpr std::uint64_t changes_page_max = limits::page_items;
constexpr std::uint32_t watch_page = 64;                // keys that a watch asks for at a time
constexpr auto ready_within = std::chrono::minutes{1};  // then a watch looks again

WriteOptions options_in(Fields& in) {
    WriteOptions options;
    read_into(in, options,
              {{.field = "copies", .min = 1, .max = 65'535},
               {.field = "within", .called = "timeout_ms"},
               {.field = "waited", .called = "waited_ms"},
               {.field = "root_signature", .is_elsewhere = true},
               {.field = "seen_by", .is_elsewhere = true},
               {.field = "seen_within", .is_elsewhere = true}});
    return options;
}

// The type of a value that is set: lww unless told otherwise.
KeyType type_in(Fields& in) {
    const std::string type = in.text("type");
    if (type == "mv") return KeyType::multi_value;
    if (!type.empty() && type != "lww") in.fault("type", "type must be lww or mv");
    return KeyType::last_writer;
}

std::optional<std::string> version_in(Fields& in) {
    if (!in.has("if_version")) return std::nullopt;
    return in.text("if_version");
}

void take_conditions(Fields& in, WriteStep& step) {
    step.if_version = version_in(in);
    if (in.has("if")) step.condition = in.text("if");
    if (step.action < WriteAction::begin) step.replace = in.flag("force");
}

void take_ttl(Fields& in, WriteStep& step) {
    constexpr std::uint64_t most = std::chrono::milliseconds{key_ttl_max}.count();
    if (in.has("ttl_ms")) step.ttl = std::chrono::milliseconds(in.number("ttl_ms", 0, {1, most}));
}

WriteStep set_step(Fields& in, const std::string& key, const Value& value, KeyType type) {
    WriteStep step = WriteStep::set(key, value, type);
    step.derived = in.flag("derived");
    return step;
}

WriteStep step_for(Fields& in, const std::string& key, const std::string& action) {
    if (action.empty() || action == "set") {
        const Value value = in.required_value("value");
        return set_step(in, key, value, type_in(in));
    }
    if (action == "del" || action == "delete") return WriteStep::del(key);
    if (action == "add") return WriteStep::add(key, in.amount("amount"));
    if (action == "insert") return WriteStep::insert(key, in.required_value("value"));
    if (action == "remove") return WriteStep::remove(key, in.required_value("value"));
    if (action == "patch") return WriteStep::patch(key, in.required_value("value"));
    if (action == "begin" || action == "end") {
        const std::string act = in.required("act");
        WriteStep step = action == "end" ? WriteStep::end(key, act) : WriteStep::begin(key, act);
        step.value = in.value("value");
        step.replace = in.flag("replace");
        return step;
    }
    if (action == "fail") return WriteStep::fail(key, in.required("act"));
    in.fault("action", "action must be set, patch, del, add, insert, remove, begin, end or fail");
    return {};
}

WriteStep step_in(Fields& in) {
    const std::string key = in.required("key");
    WriteStep step = step_for(in, key, in.text("action"));
    take_conditions(in, step);
    take_ttl(in, step);
    return step;
}

WriteStep transaction_step_in(Fields& in) {
    const std::string action = in.text("action");
    if (action == "check") {
        WriteStep step = WriteStep::check(in.required("key"));
        take_conditions(in, step);
        return step;
    }
    if (action == "publish") {
        Publication event;
        event.type = in.required("type");
        event.data = in.value("data");
        event.subject = in.text("subject");
        event.attributes = in.value("attributes");
        return WriteStep::publish(event);
    }
    if (!action.empty() && action != "set" && action != "patch" && action != "del" &&
        action != "delete") {
        in.fault("action", "action must be set, patch, del, check or publish");
    }
    return step_in(in);
}

// One step; a conflict carries what the key holds as `current`.
void write_entry(Node& node, const WriteStep& step, const WriteOptions& options,
                 const Exchange& exchange) {
    node.write({step}, options).then([&node, key = step.key, exchange](Result<Written> written) {
        if (written) return exchange.reply(Value(document_of(*written)));
        const Error error = written.error();
        const bool shows_current = error.name == "conflict" || error.name == "condition_false";
        if (!shows_current) return exchange.fail(error);
        node.get(key).then([exchange, error](const Result<EntryPage>& page) {
            const bool is_there = page && !page->entries.empty();
            refuse(exchange, error, is_there ? document_of(page->entries.front()) : Value::Map{});
        });
    });
}

// Empty for counters, sets and concurrent values: their contents can change under one version.
std::string etag_of(const EntryPage& page) {
    const Entry& entry = page.entries.front();
    const bool is_plain = entry.type == KeyType::last_writer || entry.type == KeyType::strict;
    return is_plain && page.entries.size() == 1 && entry.values.size() <= 1 ? entry.version : "";
}

void get_entry(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const auto type = named_in<KeyType>(in, "type");
    const bool latest = in.flag("latest");
    if (latest && type && type != KeyType::strict)
        in.fault("type", "type must be strict with latest");
    const auto timeout = in.duration("timeout_ms", std::chrono::seconds{4});
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string key = path_rest(request, state_path);
    auto asked = latest ? node.latest(key, timeout) : node.get(key, type);
    asked.then([exchange, key, request](Result<EntryPage> page) {
        if (!page) return exchange.fail(page.error());
        if (!page->entries.empty()) {
            return exchange.reply(conditional_response(request, etag_of(*page), page_json(*page)));
        }
        exchange.fail({ErrorCode::not_found, "key_missing",
                       "there is no value under " + printable(key),
                       "list keys with starling ls; a recent write may not have replicated yet",
                       Changed::no});
    });
}

void put_entry(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Value value = in.required_value("value");
    const KeyType type = type_in(in);
    const WriteOptions options = options_in(in);
    WriteStep step = set_step(in, path_rest(request, state_path), value, type);
    step.if_version = version_in(in);
    step.replace = in.flag("force");
    take_ttl(in, step);
    if (const auto error = in.error()) return exchange.fail(*error);
    write_entry(node, step, options, exchange);
}

void patch_entry(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Value patch = in.required_value("value");
    const WriteOptions options = options_in(in);
    WriteStep step = WriteStep::patch(path_rest(request, state_path), patch);
    take_conditions(in, step);
    take_ttl(in, step);
    if (const auto error = in.error()) return exchange.fail(*error);
    write_entry(node, step, options, exchange);
}

void erase_entry(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = request.body.empty() ? Fields::of_query(request) : Fields::of_body(request);
    const WriteOptions options = options_in(in);
    WriteStep step = WriteStep::del(path_rest(request, state_path));
    step.if_version = version_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    write_entry(node, step, options, exchange);
}

void write_entries(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    WriteOptions options = options_in(in);
    options.root_signature = in.text("root_signature");
    const auto steps = objects_in(in, "steps", step_in);
    if (const auto error = in.error()) return exchange.fail(*error);
    if (!steps) return exchange.fail(steps.error());
    answer_with(node.write(*steps, options), exchange, shown_document);
}

// A conflict carries a snapshot of the keys as `current`, which saves the retry a request.
void transact(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const WriteOptions options = options_in(in);
    auto steps = transaction_steps_in(in);
    if (!steps) return exchange.fail(steps.error());
    const bool is_derived = in.flag("derived");
    for (WriteStep& step : *steps) step.derived = step.derived || is_derived;
    if (const auto error = in.error()) return exchange.fail(*error);
    std::vector<std::string> keys;
    for (const WriteStep& step : *steps) {
        if (step.action != WriteAction::publish) keys.push_back(step.key);
    }
    node.ask(calls::transact(*steps, options))
        .then([&node, keys, exchange](const Result<Written>& written) {
            if (written) return exchange.reply(Value(document_of(*written)));
            if (written.error().name != "conflict") return exchange.fail(written.error());
            node.ask(calls::get_many(keys))
                .then([exchange, error = written.error()](const Result<EntryPage>& page) {
                    refuse(exchange, error, page ? document_of(*page) : Value::Map{});
                });
        });
}

void get_snapshot(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    if (!in.has("keys")) in.fault("keys", "keys is required");
    const std::vector<std::string> keys = in.texts("keys");
    const SnapshotOptions options{in.flag("latest"),
                                  in.duration("timeout_ms", std::chrono::seconds{4})};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::get_many(keys, options)), exchange, shown_document);
}

void list_entries(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string prefix = in.text("prefix");
    const std::string after = in.text("after");
    const auto max =
        static_cast<std::uint32_t>(in.number("max", entries_page_max, {1, entries_page_max}));
    const std::string delimiter = in.text("delimiter");
    const ListOptions options{.reverse = in.flag("reverse"), .keys_only = in.flag("keys_only")};
    if (!delimiter.empty() && (options.reverse || options.keys_only)) {
        in.fault("reverse and keys_only cannot be combined with delimiter");
    }
    if (const auto error = in.error()) return exchange.fail(*error);
    if (!delimiter.empty())
        return answer_with_prefixes(node, {prefix, delimiter, after, max}, exchange);
    node.ask(calls::list(prefix, after, max, options))
        .then([exchange, options](const Result<EntryPage>& page) {
            if (!page) return exchange.fail(page.error());
            // The exchange may add a remark to the document of an empty page.
            if (page->entries.empty()) return exchange.reply(Value(document_of(*page)));
            exchange.reply(HttpResponse{.body = page_json(*page, options.keys_only)});
        });
}

void list_contests(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string prefix = in.text("prefix");
    const std::string after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.contests(prefix, after), exchange, shown_document);
}

void list_changes(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string after = in.text("after");
    const auto max =
        static_cast<std::uint32_t>(in.number("max", changes_page_max, {1, changes_page_max}));
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.history(path_rest(request, history_path), after, max), exchange,
                shown_document);
}

PagedStream::Piece entry_piece(const StateChange& change) {
    return {change.entry.key, change.entry.key + "/" + std::string(name_of(change.entry.type)),
            json_text(document_of(change)), change.entry.type == KeyType::set};
}

std::string entry_mark(Phase phase) {
    StateChange mark;
    mark.phase = phase;
    return json_text(document_of(mark));
}

PagedStream::Page pieces_of(EntryPage&& page) {
    PagedStream::Page pieces;
    pieces.more = page.more;
    pieces.last = page.last;
    for (Entry& entry : page.entries) {
        StateChange current;
        current.phase = Phase::current;
        current.entry = std::move(entry);
        pieces.pieces.push_back(entry_piece(current));
    }
    return pieces;
}

// While a client listens.
using KeptWatch = std::optional<Watch>;

// The last page is one of a node that is ready: until then more may come.
PagedStream::Fetch entry_pages(Node& node, const std::string& prefix,
                               const std::weak_ptr<KeptWatch>& kept) {
    return [&node, prefix, kept](const std::string& after, const PagedStream::Take& take) {
        const bool ready = node.ready();
        node.list(prefix, after, watch_page).then([=, &node](Result<EntryPage> page) {
            if (!page) return take(tl::unexpected<Error>(page.error()));
            if (ready || !page->entries.empty()) {
                page->more = page->more || !ready;
                return take(pieces_of(std::move(*page)));
            }
            node.when_ready(ready_within).then([=, &node](const Result<Status>& status) {
                if (!status && status.error().name == "node_closed")
                    return take(tl::unexpected<Error>(status.error()));
                const auto listens = kept.lock();
                if (listens && *listens) entry_pages(node, prefix, kept)(after, take);
            });
        });
    };
}

// The watch lives as long as the client listens; what is comes as fast as the client reads it.
void watch_entries(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string prefix = in.text("prefix");
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto kept = std::make_shared<KeptWatch>();
    const auto stream = std::make_shared<PagedStream>(
        exchange, "state", entry_mark(Phase::caught_up), entry_pages(node, prefix, kept));
    auto watch = node.watch(
        prefix,
        [stream](const StateChange& change) {
            if (change.phase == Phase::lagged) return stream->lag(entry_mark(Phase::lagged));
            stream->change(entry_piece(change), change.partial);
        },
        WatchFrom::now);
    if (!watch) return exchange.fail(watch.error());
    *kept = std::move(*watch);
    exchange.begin_stream([kept] { kept->reset(); });
    stream->begin();
}

// The fields of options_in(), and more.
std::vector<Field> write_fields_and(std::vector<Field> more) {
    more.insert(
        more.end(),
        {{"agent", "the agent name to act as"},
         {"reason", "a human-readable reason"},
         {"trace", "W3C trace id"},
         {"copies", "respond once this many nodes have it on disk", Field::number},
         {"timeout_ms", "how long to wait for the replicas", Field::duration},
         {"id", "idempotency key: repeating the write has no effect"},
         {"waited_ms",
          "how long this conditional write has been retried; above 0, others wait for its retry",
          Field::duration},
         {"local", "test the conditions of shared keys on this node alone", Field::flag}});
    return more;
}

constexpr Field if_version_field{"if_version",
                                 "write only if the key has this version; empty means absent"};

constexpr Field key_ttl_field{"ttl_ms", "the value expires this long after the write",
                              Field::duration};

constexpr Field force_field{"force", "for starling/policy: the write may drop rules", Field::flag};

const std::vector<Route> state_route_table{
    {"GET",
     "/v1/state",
     needs(scope::read | scope::write),
     "EntryPage",
     "lists keys and values in key order, paginated",
     list_entries,
     {{"prefix", "only keys with this prefix"},
      {"after", "only keys after this one, in the order of the listing"},
      {"reverse", "list the keys in descending order", Field::flag},
      {"keys_only", "omit the values", Field::flag},
      {"delimiter", "group and count the keys that have this text after the prefix, such as /"},
      {"max", "maximum number of entries and prefixes per page", Field::number}}},
    {"POST", "/v1/state", needs(scope::write), "Written", "applies a batch of steps atomically",
     write_entries,
     write_fields_and(
         {{"steps",
           "each {key, action: set, patch, del, add, insert, remove, begin, end or fail, value, "
           "type, amount, if_version, if, derived, act, replace, force, ttl_ms}",
           Field::maps, Field::required},
          {"root_signature",
           "the signature of a policy, as created by starling apply --root-key"}}),
     Answer::late},
    {"POST", "/v1/transactions", needs(scope::write),
     "Written The version is that of the last key that changed.",
     "changes up to 32 strict keys and publishes events, all or nothing", transact,
     write_fields_and(
         {{"steps",
           "each {key, action: set, patch, del or check, value, if_version, if, ttl_ms}, or "
           "{action: publish, type, data, subject, attributes}",
           Field::maps, Field::required},
          {"derived",
           "the steps were computed from the stored values, so a retry under the same id may carry "
           "other steps for the same keys",
           Field::flag}}),
     Answer::late},
    {"POST",
     "/v1/snapshot",
     needs(scope::read | scope::write),
     "EntryPage",
     "reads up to 32 keys at one moment; an absent key has no entry",
     get_snapshot,
     {{"keys", "the keys", Field::texts, Field::required},
      {"latest", "read strict keys from a quorum", Field::flag},
      {"timeout_ms", "how long to wait", Field::duration}},
     Answer::late},
    {"GET",
     "/v1/state/{key}",
     needs(scope::read | scope::write),
     "EntryPage",
     "reads a key, with one entry per type",
     get_entry,
     {{"type", "lww, mv, counter, set or strict"},
      {"latest", "read a strict key from a quorum", Field::flag},
      {"timeout_ms", "how long to wait", Field::duration}}},
    {"PUT", "/v1/state/{key}", needs(scope::write), "Written", "sets the value of a key", put_entry,
     write_fields_and({{"value", "any JSON", Field::value, Field::required},
                       {"type", "lww or mv"},
                       {"derived",
                        "the value was computed from the stored one, so a retry under the same id "
                        "may carry another value",
                        Field::flag},
                       key_ttl_field,
                       force_field,
                       if_version_field}),
     Answer::late},
    {"PATCH", "/v1/state/{key}", needs(scope::write), "Written",
     "updates fields of a value, or rules of starling/policy, with a JSON merge patch", patch_entry,
     write_fields_and(
         {{"value", "the patch", Field::value, Field::required},
          {"if", "update only if the value meets this condition, such as .left < 10 and .open"},
          key_ttl_field,
          force_field,
          if_version_field}),
     Answer::late},
    {"DELETE", "/v1/state/{key}", needs(scope::write), "Written", "deletes a key", erase_entry,
     write_fields_and({if_version_field}), Answer::late},
    {"GET",
     "/v1/history/{key}",
     needs(scope::read | scope::write),
     "ChangePage",
     "lists who changed a key, how, when and why, newest first, paginated",
     list_changes,
     {{"after", "pagination cursor: the `last` of the previous page"},
      {"max", "maximum number of changes per page", Field::number}}},
    {"GET",
     "/v1/conflicts",
     needs(scope::read | scope::write),
     "ConflictPage",
     "lists shared keys that have concurrent values, deletes or types, with all values",
     list_contests,
     {{"prefix", "only keys with this prefix"}, {"after", "only keys after this one"}}},
    {"GET",
     "/v1/watch",
     needs(scope::read | scope::write),
     "StateStream",
     "streams the values under a prefix, then each change",
     watch_entries,
     {{"prefix", "only keys with this prefix"}},
     Answer::events},
};

}  // namespace

Result<std::vector<WriteStep>> transaction_steps_in(Fields& in) {
    return objects_in(in, "steps", transaction_step_in);
}

std::span<const Route> state_routes() {
    return state_route_table;
}

}  // namespace starling::cli
