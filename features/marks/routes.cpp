// Marks (starling/mark.hpp).
#include "features/marks/calls.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/read_into.hpp"

namespace starling::cli {
namespace {

constexpr std::string_view mark_path = "/v1/marks/";

double mark_amount_in(Fields& in) {
    if (!in.has("amount")) return 1;
    const Value amount = in.value("amount");
    if (const auto* whole = amount.as<std::int64_t>()) return static_cast<double>(*whole);
    if (const auto* real = amount.as<double>()) return *real;
    in.fault("amount", "amount must be a number");
    return 0;
}

void add_to_mark(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const double amount = mark_amount_in(in);
    MarkOptions options;
    read_into(in, options);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::mark(path_rest(request, mark_path), amount, options)), exchange,
                shown_document);
}

void list_strongest_marks(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string prefix = in.text("prefix");
    const auto top =
        static_cast<std::uint32_t>(in.number("top", marks_top_default, {1, marks_top_max}));
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::marks(prefix, top)), exchange, shown_document);
}

const std::vector<Route> mark_route_table{
    {"GET",
     "/v1/marks",
     needs(scope::read | scope::write),
     "MarkList",
     "lists marks with their present strength, strongest first",
     list_strongest_marks,
     {{"prefix", "only keys with this prefix"},
      {"top", "maximum number of marks, up to 1000 (default 100)", Field::number}}},
    {"POST",
     "/v1/marks/{key}",
     needs(scope::write),
     "Mark",
     "adds an amount that fades to the mark under a key",
     add_to_mark,
     {{"amount", "a number from -1e9 to 1e9 (default 1)", Field::value},
      {"half_life_ms", "the time in which the amount halves (default 60 s)", Field::duration},
      {"id", "idempotency key: repeating the mark has no effect"}}},
};

}  // namespace

std::span<const Route> mark_routes() {
    return mark_route_table;
}

}  // namespace starling::cli
