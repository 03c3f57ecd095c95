// The requests for state, policy and events.
#include "node/calls/events.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/client/questions.hpp"
#include <starling/calls.hpp>
#include <starling/policy.hpp>
#include <starling/transaction.hpp>

namespace starling::calls {
namespace {

WriteStep policy_step(WriteAction action, const Value& rules, const PolicyOptions& how) {
    WriteStep step = WriteStep::set("starling/policy", rules);
    step.action = action;
    step.if_version = how.if_version;
    step.replace = how.force;
    return step;
}

}  // namespace

Request<Written> write(const std::vector<WriteStep>& steps, const WriteOptions& options) {
    return detail::request_of(node::WriteAsk{steps, options});
}

Request<Written> transact(const std::vector<WriteStep>& steps, const WriteOptions& options) {
    if (!options.seen_by.empty()) {
        return detail::refused_request<Written>({ErrorCode::invalid, "invalid",
                                                 "a transaction cannot wait for consumer groups",
                                                 "omit seen_by", Changed::no});
    }
    return detail::request_of(node::WriteAsk{steps, options, true});
}

Request<EntryPage> get_many(const std::vector<std::string>& keys, const SnapshotOptions& options) {
    return detail::request_of(node::GetManyAsk{keys, options.latest, options.timeout});
}

Request<Written> set(const std::string& key, const Value& value, const WriteOptions& options) {
    return write({WriteStep::set(key, value)}, options);
}

Request<Written> del(const std::string& key, const WriteOptions& options) {
    return write({WriteStep::del(key)}, options);
}

Request<Written> add(const std::string& key, std::int64_t amount, const WriteOptions& options) {
    return write({WriteStep::add(key, amount)}, options);
}

Request<Written> insert(const std::string& key, const Value& element, const WriteOptions& options) {
    return write({WriteStep::insert(key, element)}, options);
}

Request<Written> remove(const std::string& key, const Value& element, const WriteOptions& options) {
    return write({WriteStep::remove(key, element)}, options);
}

Request<Written> apply_policy(const Value& policy, const PolicyOptions& how,
                              const WriteOptions& options) {
    return write({policy_step(WriteAction::put, policy, how)}, options);
}

Request<Written> merge_policy(const Value& rules, const PolicyOptions& how,
                              const WriteOptions& options) {
    return write({policy_step(WriteAction::patch, rules, how)}, options);
}

Request<Unit> check_policy(const Value& policy, const WriteOptions& options) {
    return detail::request_of(node::PolicyCheckAsk{policy, options}, detail::unit);
}

Request<EntryPage> get(const std::string& key, std::optional<KeyType> type) {
    return detail::request_of(node::GetAsk{key, type});
}

Request<EntryPage> latest(const std::string& key, std::chrono::nanoseconds timeout) {
    return detail::request_of(node::LatestAsk{key, timeout});
}

Request<EntryPage> list(const std::string& prefix, const std::string& after, std::uint32_t max,
                        const ListOptions& options) {
    return detail::request_of(
        node::ListAsk{prefix, after, max, options.reverse, options.keys_only});
}

Request<ContestPage> contests(const std::string& prefix, const std::string& after,
                              std::uint32_t max) {
    return detail::request_of(node::ContestsAsk{prefix, after, max});
}

Request<HistoryPage> history(const std::string& key, const std::string& after, std::uint32_t max) {
    return detail::request_of(node::HistoryAsk{key, after, max});
}

Stream<StateChange> watch(const std::string& prefix, WatchFrom from) {
    return detail::as_stream(detail::request_of(node::WatchAsk{prefix, from == WatchFrom::now}));
}

Request<EventPage> events(const EventQuery& query) {
    return detail::request_of(node::EventsAsk{query});
}

Request<GroupsUnseen> seen_by(const SeenQuery& query) {
    Value contents = WriteStep::publish(query.event).value;
    if (const auto* attributes = contents.as<Value::Map>()) {
        Value::Map typed = *attributes;  // the wait needs the event's type
        typed["type"] = Value(query.event.type);
        contents = Value(std::move(typed));
    }
    return detail::request_of(
        node::GroupSeenAsk{query.groups, contents, query.version, query.within});
}

}  // namespace starling::calls
