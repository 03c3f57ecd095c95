#include "server/common/catalogue.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/state/key_record_json.hpp"
#include <starling/transfer.hpp>

#include <fmt/format.h>

#include <utility>
#include <vector>

namespace starling::cli {
namespace {

// A POST, because a cursor that points to an element of a set can be too long for a URL.
void export_key_records(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string prefix = in.text("prefix");
    const std::string after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::export_keys(prefix, after)), exchange,
                [](const KeyRecordPage& page) {
                    Value::List items;
                    items.reserve(page.records.size());
                    for (const KeyRecord& each : page.records) {
                        items.emplace_back(key_record_document(each));
                    }
                    return Value::Map{
                        {"items", std::move(items)}, {"last", page.last}, {"more", page.more}};
                });
}

ExistingKeys existing_keys_in(Fields& in) {
    const std::string name = in.text("existing");
    if (name == "keep") return ExistingKeys::keep;
    if (name == "overwrite") return ExistingKeys::overwrite;
    if (!name.empty() && name != "fail")
        in.fault("existing", "existing must be fail, keep or overwrite");
    return ExistingKeys::fail;
}

Value::Map shown_import(const ImportProgress& progress) {
    Value::Map document{{"handled", progress.handled()},     {"written", progress.written},
                        {"unchanged", progress.unchanged},   {"kept", progress.kept},
                        {"concurrent", progress.concurrent}, {"expired", progress.expired}};
    if (progress.refusal) document["refusal"] = document_of(*progress.refusal);
    return document;
}

void import_key_records(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const ExistingKeys existing = existing_keys_in(in);
    const Value items = in.value("items");
    const auto* list = items.as<Value::List>();
    if (list == nullptr) in.fault("items", "items must be a list");
    if (const auto error = in.error()) return exchange.fail(*error);
    std::vector<KeyRecord> records;
    for (const Value& item : list == nullptr ? Value::List() : *list) {
        auto record = key_record_in(item);
        if (!record) {
            record.error().message.insert(0, fmt::format("items[{}]: ", records.size()));
            return exchange.fail(record.error());
        }
        records.push_back(std::move(*record));
    }
    answer_with(node.ask(calls::import_keys(records, existing)), exchange, shown_import);
}

const std::vector<Route> transfer_route_table{
    {"POST",
     "/v1/export",
     needs(scope::admin),
     "KeyRecordPage",
     "reads keys with their author, time and reason in key order, paginated",
     export_key_records,
     {{"prefix", "only keys with this prefix"},
      {"after", "pagination cursor: the `last` of the previous page"}}},
    {"POST",
     "/v1/import",
     needs(scope::admin),
     "ImportProgress",
     "writes exported records in order, until one is refused or about a second has passed",
     import_key_records,
     {{"items", "at most 1,000 records, as /v1/export returns them", Field::maps, Field::required},
      {"existing", "if a key has a different value: fail (the default), keep or overwrite"}},
     Answer::late},
};

}  // namespace

std::span<const Route> transfer_routes() {
    return transfer_route_table;
}

}  // namespace starling::cli
