// Shared by the handlers of routes.
//
// Not thread safe, as routes.hpp.
#pragma once

#include "server/common/catalogue.hpp"
#include "server/common/json.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/routes.hpp"
#include <starling/listing.hpp>
#include <starling/question.hpp>
#include <starling/task_wait.hpp>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace starling::cli {

// Answers the exchange with what the call gives, made into a document.
template <class T, class Show>
void answer_with(Pending<T> pending, const Exchange& exchange, Show show) {
    pending.then([exchange, show](Result<T> result) {
        if (result)
            exchange.reply(Value(show(*result)));
        else
            exchange.fail(result.error());
    });
}

// Ends the call of a Watch when the client has been answered, or disconnects.
inline void keep_while_connected(Result<Watch> watch, const Exchange& exchange) {
    if (!watch) return exchange.fail(watch.error());
    const auto kept = std::make_shared<std::optional<Watch>>(std::move(*watch));
    exchange.when_abandoned([kept] { kept->reset(); });
}

// As answer_with(), for a call that ends in the node when its client disconnects.
template <class T, class Show>
void answer_while_connected(Node& node, calls::Request<T> request, const Exchange& exchange,
                            Show show) {
    const auto answered = [exchange, show](const Result<T>& result) {
        if (!result) return exchange.fail(result.error());
        exchange.reply(Value(show(*result)));
    };
    calls::Stream<T> stream{std::move(request.call), std::move(request.read)};
    keep_while_connected(node.follow(std::move(stream), answered), exchange);
}

// A change that did not happen, or may have: an error that carries what is there as `current`.
inline void refuse(const Exchange& exchange, const Error& error, Value::Map current) {
    HttpResponse response = problem(error);
    Value::Map document = document_of(error);
    document["current"] = std::move(current);
    response.body = json_text(document);
    exchange.reply(response);
}

// The path behind `prefix`, without `suffix` when it ends so.
[[nodiscard]] inline std::string path_rest(const HttpRequest& request, std::string_view prefix,
                                           std::string_view suffix = {}) {
    std::string rest = request.path.substr(prefix.size());
    if (!suffix.empty() && rest.ends_with(suffix)) rest.resize(rest.size() - suffix.size());
    return rest;
}

// Reads each object of a list. If the field is no list, that is a fault of `in`.
template <class T>
[[nodiscard]] Result<std::vector<T>> objects_in(Fields& in, std::string_view key,
                                                T (*read)(Fields&)) {
    const Value field = in.value(key);
    const auto* list = field.as<Value::List>();
    std::vector<T> all;
    if (list == nullptr) {
        in.fault(key, std::string(key) + " must be a list");
        return all;
    }
    for (const Value& each : *list) {
        const auto* map = each.as<Value::Map>();
        Fields object(map == nullptr ? Value::Map{} : *map);
        all.push_back(read(object));
        if (auto error = object.error()) {
            error->field = field_path(key, error->field);
            error->message +=
                " (item " + std::to_string(all.size()) + " of " + std::string(key) + ")";
            return tl::unexpected(*error);
        }
    }
    return all;
}

// The field `steps` of POST /v1/transactions.
[[nodiscard]] Result<std::vector<WriteStep>> transaction_steps_in(Fields& in);

// The response of /v1/state with a delimiter (features/listings/routes.cpp).
void answer_with_prefixes(Node& node, const PrefixQuery& query, const Exchange& exchange);

// A moment that a request names: start, or a time such as 10:00.  Nothing for now, or without it.
[[nodiscard]] std::optional<std::uint64_t> moment_in(Fields& in, std::string_view key);

// A time in milliseconds since 1970, given as that number or as a text; 0 if it is missing. The
// texts "5m" and "10:00" are in the past or in the future, as `tense` says.
enum class Tense : std::uint8_t { past, future };
[[nodiscard]] std::uint64_t time_ms_in(Fields& in, std::string_view key, Tense tense);

// The fields of POST /v1/tasks without its wait options, and those of POST /v1/questions.
[[nodiscard]] TaskOffer offer_in(Fields& in);
[[nodiscard]] QuestionRequest question_in(Fields& in);
// The fields of POST /v1/votes, and those of the reservation of a task's wait.
[[nodiscard]] Motion motion_in(Fields& in);
[[nodiscard]] TaskReservation task_reservation_in(Fields& in);
// A required amount, rounded up to six decimal places.
[[nodiscard]] LimitAmount cost_field_in(Fields& in, const std::string& key);

inline constexpr Field epoch_field{"epoch", "the epoch from the task's assignment", Field::text,
                                   Field::required};

// A stream of events, as fast as the client reads them. It resumes after the request's
// Last-Event-ID (events/routes_events.cpp).
void push_events(Node& node, EventQuery query, const HttpRequest& request,
                 const Exchange& exchange);

}  // namespace starling::cli
