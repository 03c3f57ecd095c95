// The functions of public structs and the names of public enumerations.
#include <starling/event.hpp>
#include <starling/group.hpp>
#include <starling/member.hpp>
#include <starling/register.hpp>
#include <starling/state.hpp>

namespace starling {

WriteStep WriteStep::set(std::string key, Value value, KeyType type) {
    return {std::move(key), WriteAction::put, std::move(value), type, 0};
}

WriteStep WriteStep::del(std::string key) {
    return {std::move(key), WriteAction::erase, {}, {}, 0};
}

WriteStep WriteStep::patch(std::string key, Value changes) {
    return {std::move(key), WriteAction::patch, std::move(changes), {}, 0};
}

WriteStep WriteStep::check(std::string key, std::optional<std::string> version) {
    return {.key = std::move(key), .if_version = std::move(version), .only_checks = true};
}

WriteStep WriteStep::begin(std::string key, std::string act) {
    return {std::move(key), WriteAction::begin, {}, {}, 0, {}, {}, std::move(act)};
}

WriteStep WriteStep::end(std::string key, std::string act, Value changes) {
    return {std::move(key), WriteAction::end, std::move(changes), {}, 0, {}, {}, std::move(act)};
}

WriteStep WriteStep::fail(std::string key, std::string act) {
    return {std::move(key), WriteAction::fail, {}, {}, 0, {}, {}, std::move(act)};
}

WriteStep WriteStep::publish(const Publication& event) {
    Value::Map contents;
    if (const auto* attributes = event.attributes.as<Value::Map>()) contents = *attributes;
    if (!event.data.is_null()) contents["data"] = event.data;
    if (!event.subject.empty()) contents["subject"] = event.subject;
    if (!event.id.empty()) contents["id"] = event.id;
    return {event.type, WriteAction::publish, std::move(contents), {}, 0};
}

WriteStep WriteStep::add(std::string key, std::int64_t amount) {
    return {std::move(key), WriteAction::add, {}, KeyType::counter, amount};
}

WriteStep WriteStep::insert(std::string key, Value element) {
    return {std::move(key), WriteAction::insert, std::move(element), KeyType::set, 0};
}

WriteStep WriteStep::remove(std::string key, Value element) {
    return {std::move(key), WriteAction::remove, std::move(element), KeyType::set, 0};
}

Value Entry::value() const {
    if (type == KeyType::counter) return sum;
    if (type == KeyType::set && !unavailable) return Value::List(values.begin(), values.end());
    return values.empty() ? Value() : values.front();
}

std::string_view name_of(KeyType type) {
    switch (type) {
        case KeyType::last_writer:
            return "lww";
        case KeyType::multi_value:
            return "mv";
        case KeyType::counter:
            return "counter";
        case KeyType::set:
            return "set";
        case KeyType::strict:
            return "strict";
    }
    return "lww";
}

std::string_view name_of(RegisterOutcome outcome) {
    switch (outcome) {
        case RegisterOutcome::applied:
            return "applied";
        case RegisterOutcome::not_applied:
            return "not_applied";
        case RegisterOutcome::unknown:
            return "unknown";
    }
    return "unknown";
}

std::string_view name_of(WriteAction action) {
    switch (action) {
        case WriteAction::put:
            return "set";
        case WriteAction::erase:
            return "del";
        case WriteAction::add:
            return "add";
        case WriteAction::insert:
            return "insert";
        case WriteAction::remove:
            return "remove";
        case WriteAction::patch:
            return "patch";
        case WriteAction::begin:
            return "begin";
        case WriteAction::end:
            return "end";
        case WriteAction::fail:
            return "fail";
        case WriteAction::publish:
            return "publish";
    }
    return "set";
}

std::string_view name_of(MemberState state) {
    switch (state) {
        case MemberState::alive:
            return "alive";
        case MemberState::suspect:
            return "suspect";
        case MemberState::dead:
            return "dead";
        case MemberState::left:
            return "left";
        case MemberState::absent:
            return "absent";
    }
    return "dead";
}

std::string_view name_of(MemberMode mode) {
    switch (mode) {
        case MemberMode::up:
            return "up";
        case MemberMode::draining:
            return "draining";
        case MemberMode::away:
            return "away";
    }
    return "up";
}

std::string_view name_of(WorkEnd end) {
    switch (end) {
        case WorkEnd::done:
            return "done";
        case WorkEnd::retry:
            return "retry";
        case WorkEnd::reject:
            return "reject";
        case WorkEnd::failed:
            return "failed";
        case WorkEnd::released:
            return "released";
    }
    return "done";
}

std::string_view name_of(Phase phase) {
    switch (phase) {
        case Phase::current:
            return "current";
        case Phase::caught_up:
            return "caught_up";
        case Phase::change:
            return "change";
        case Phase::lagged:
            return "lagged";
    }
    return "lagged";
}

}  // namespace starling
