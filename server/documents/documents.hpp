// Answers of the public API as documents (for JSON).
//
//   struct ──its field list (node/calls/)──> document ──> JSON, local interface and --json
//
// A document has the names of the fields.  Durations become NAME_ms, times since 1970 NAME_at as in
// RFC 3339, enumerations their names, what is missing null.  The items of a page are called items.
// The structs that say it otherwise have a function of their own below.
//
// Pure functions, thread safe.
#pragma once

#include "node/calls/agreement.hpp"
#include "node/calls/members.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "server/common/catalogue.hpp"
#include "server/documents/fields.hpp"
#include <starling/limit.hpp>
#include <starling/value.hpp>

#include <string>
#include <vector>

namespace starling::cli {

[[nodiscard]] Value::Map document_of(const Status& status);
[[nodiscard]] Value::Map document_of(const MemberEvent& event);  // a phase, or a member as well
[[nodiscard]] Value::Map document_of(const Entry& entry);        // `value` by type; siblings of mv
[[nodiscard]] Value::Map document_of(const Written& written);    // later fields only when there
[[nodiscard]] Value::Map document_of(const PastChange& change);  // `act` only when there
[[nodiscard]] Value::Map document_of(const StateChange& change);
[[nodiscard]] Value::Map document_of(const RegisterState& state);  // with `present`
[[nodiscard]] Value::Map document_of(const TaskOffer& offer);      // as POST /v1/tasks takes it
[[nodiscard]] Value::Map document_of(const TaskInfo& task);  // `result`, `offer` only when there
[[nodiscard]] Value::Map document_of(const Task& task);      // an assignment
[[nodiscard]] Value::Map document_of(const TaskStep& step);  // `at_ms` is a number
[[nodiscard]] Value::Map document_of(const TaskChoice& choice);  // without default values
[[nodiscard]] Value::Map document_of(const TaskReplay& replay);  // `sent_ms` is a number
[[nodiscard]] Value::Map document_of(const Assignment& task);
[[nodiscard]] Value::Map document_of(const RecordedCall& call);
[[nodiscard]] Value::Map document_of(const TaskStepInfo& info);
[[nodiscard]] Value::Map document_of(const TaskWaitInfo& info);
[[nodiscard]] Value::Map document_of(const Award& award, TaskStop why);
[[nodiscard]] Value::Map document_of(const Decision& decision);  // decisions.cpp

// The JSON of document_of(task), with its members in another order. Each run of a task gets all its
// steps, so this prints them without making a map of each.
[[nodiscard]] std::string assignment_json(const Assignment& task);

template <Described T>
[[nodiscard]] Value::Map document_of(const T& whole);

// The value of a field in a document.
template <class T>
[[nodiscard]] Value shown(std::string_view name, const T& field) {
    if constexpr (IsOptional<T>::value) {
        return field ? shown(name, *field) : Value();
    } else if constexpr (IsVector<T>::value) {
        Value::List list;
        for (const auto& each : field) list.push_back(shown(name, each));
        return list;
    } else if constexpr (std::same_as<T, std::string>) {
        return is_null_when_empty(name) ? text_or_null(field) : Value(field);
    } else if constexpr (std::same_as<T, Value> || std::same_as<T, bool> ||
                         std::same_as<T, double>) {
        return Value(field);
    } else if constexpr (std::same_as<T, std::chrono::nanoseconds>) {
        return ms_value(field);
    } else if constexpr (std::is_enum_v<T>) {
        return text_value(name_of(field));
    } else if constexpr (std::unsigned_integral<T>) {
        return name.ends_with("_ms") ? time_value(field) : number_value(field);
    } else if constexpr (std::signed_integral<T>) {
        return Value(std::int64_t{field});
    } else {
        return document_of(field);
    }
}

// The name of a field in documents.
template <class T>
[[nodiscard]] std::string shown_name(std::string_view name) {
    std::string shown(name);
    const bool lasts = std::same_as<T, std::chrono::nanoseconds> ||
                       std::same_as<T, std::optional<std::chrono::nanoseconds>>;
    if (lasts) return shown + "_ms";
    if (std::unsigned_integral<T> && name.ends_with("_ms")) {
        return shown.replace(shown.size() - 2, 2, "at");
    }
    return shown;
}

template <Described T>
[[nodiscard]] Value::Map document_of(const T& whole) {
    Value::Map document;
    each_field(whole, [&]<class Field>(std::string_view name, const Field& field) {
        document[shown_name<Field>(name)] = shown(name, field);
    });
    return document;
}

// A page: its items under one name, whatever they are.
template <class T>
concept Paged = Described<T> && requires(const T& page) {
    page.more;
};

template <Paged T>
[[nodiscard]] Value::Map document_of(const T& page) {
    Value::Map document;
    each_field(page, [&]<class Field>(std::string_view name, const Field& field) {
        document[IsVector<Field>::value ? "items" : shown_name<Field>(name)] = shown(name, field);
    });
    return document;
}

// For answer_with() of server/routes/handlers.hpp.
inline constexpr auto shown_document = [](const auto& answer) { return document_of(answer); };

// A number, unless a client that reads JSON numbers as doubles would get another value.
[[nodiscard]] Value amount_value(LimitAmount amount);

// The values of steps, as an object from name to value.
[[nodiscard]] Value::Map values_by_name(const std::vector<TaskStep>& steps);

// The name of an operation as text and back: what is no plain text becomes hex:0a1b...
[[nodiscard]] std::string operation_text(const std::string& operation);
[[nodiscard]] std::string operation_from(const std::string& text);

[[nodiscard]] std::string value_line(const Value& value);   // a text as it is, on one line
[[nodiscard]] std::string holder_text(const Value& lease);  // never empty

}  // namespace starling::cli
