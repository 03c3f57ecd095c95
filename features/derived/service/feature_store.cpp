#include "features/derived/service/feature_store.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"
#include "features/derived/service/feature_frames.hpp"
#include "node/kit/public_values.hpp"

#include <algorithm>
#include <memory>

namespace starling::node {
namespace {

constexpr std::size_t features_per_page = 32;  // each may name 64 nodes
constexpr std::size_t feature_values_per_page = 64;
constexpr std::size_t feature_deletions_in_flight = 64;
constexpr std::size_t feature_bytes_in_flight = 256 * 1024;
constexpr std::size_t feature_request_bytes = 2048;  // counted besides the value
constexpr Duration feature_retention_min = std::chrono::minutes{10};

// The change that deletes a record, and the response to the client.
std::pair<StrictRecords::Change, StrictRecords::Then> feature_removal(CallId call) {
    const auto existed = std::make_shared<bool>(false);
    const auto change = [existed](const Value& current, const Turn&) -> Result<Value> {
        *existed = *existed || !current.is_null();
        return Value();
    };
    const auto then = [existed, call](const Result<Value>& done, const Turn& at) {
        if (!done) return at.out.answer(call, Failed{done.error()});
        at.out.answer(call, Ok{FeatureRemoved{*existed}});
    };
    return {change, then};
}

}  // namespace

std::vector<std::string> FeatureIndex::add(const std::string& name, std::size_t bytes,
                                           BootTime expires) {
    erase(name);
    items_.emplace(name, Item{bytes + overhead_bytes, expires});
    order_.emplace(expires, name);
    bytes_ += bytes + overhead_bytes;
    std::vector<std::string> evicted;
    while (bytes_ > budget_) {
        evicted.push_back(order_.begin()->second);
        erase(evicted.back());
    }
    return evicted;
}

void FeatureIndex::erase(const std::string& name) {
    const auto found = items_.find(name);
    if (found == items_.end()) return;
    bytes_ -= found->second.bytes;
    order_.erase({found->second.expires, name});
    items_.erase(found);
}

std::vector<std::string> FeatureIndex::names_in(const std::string& range) const {
    return feature_keys_in(items_, range);
}

FeatureValue public_feature(const StoredFeature& stored, std::uint32_t version,
                            const FeatureAge& age) {
    return {.name = stored.name,
            .subject = stored.subject,
            .value = detail::unpacked(stored.value),
            .version = version,
            .by = stored.by,
            .age = age.age,
            .estimated = age.is_estimated,
            .behind = stored.behind};
}

FeatureStore::FeatureStore(const Cores& cores)
    : setup_(cores.setup),
      gossip_(cores.gossip),
      ages_(cores),
      definitions_(cores, feature_prefix, is_record<FeatureDefinition>,
                   [this](const StrictRecord& record, bool /*is_live*/, const Turn& turn) {
                       on_definition(record, turn);
                   }),
      values_(cores, feature_value_prefix, is_record<StoredFeature>,
              [this](const StrictRecord& record, bool is_live, const Turn& turn) {
                  on_value(record, is_live, turn);
              }),
      deletions_(cores.gossip) {}

std::optional<FeatureDefinition> FeatureStore::definition(const std::string& name,
                                                          const Turn& turn) {
    return unpacked_record<FeatureDefinition>(definitions_.read(name, turn).value);
}

std::optional<StoredFeature> FeatureStore::value(std::uint64_t definition,
                                                 const std::string& subject, const Turn& turn) {
    const StrictRecord record = values_.read(feature_value_name(definition, subject), turn);
    return unpacked_record<StoredFeature>(record.value);
}

void FeatureStore::change_value(const std::string& name, std::size_t bytes,
                                StrictRecords::Change change, StrictRecords::Then then,
                                const Turn& turn) {
    const StrictRecord stored = values_.read(name, turn);
    const auto* old = stored.value.as<Value::Bytes>();
    bytes = std::max(bytes, old == nullptr ? 0 : old->size()) + feature_request_bytes;
    waiting_.push_back({name, bytes, std::move(change), std::move(then)});
    start_changes(turn);
}

void FeatureStore::read_value(const std::string& name, StrictRecords::Then then, const Turn& turn) {
    const auto keep = [](const Value& current, const Turn&) -> Result<Value> { return current; };
    change_value(name, 0, keep, std::move(then), turn);
}

void FeatureStore::start_changes(const Turn& turn) {
    while (!waiting_.empty() &&
           bytes_in_flight_ + waiting_.front().bytes <= feature_bytes_in_flight) {
        ValueChange next = std::move(waiting_.front());
        waiting_.pop_front();
        bytes_in_flight_ += next.bytes;
        auto done = [this, bytes = next.bytes, then = std::move(next.then)](
                        const Result<Value>& value, const Turn& at) {
            bytes_in_flight_ -= bytes;
            then(value, at);
            start_changes(at);
        };
        values_.change(next.name, std::move(next.change), std::move(done), turn);
    }
}

std::uint64_t FeatureStore::fresh_id() {
    Hasher hash("starling/v1/feature-id");
    hash.add(gossip_.id().view()).add(setup_.boot.value).add(setup_.random_seed).add(++ids_made_);
    return hash.finish64() | 1U;
}

void FeatureStore::on_definition(const StrictRecord& record, const Turn& turn) {
    redefined_.insert(record.name);
    const auto current = unpacked_record<FeatureDefinition>(record.value);
    const auto before = definition_ids_.extract(record.name);
    if (current) definition_ids_.emplace(record.name, current->id);
    if (!before || (current && current->id == before.mapped())) return;
    for (const std::string& name : index_.names_in(feature_value_range(before.mapped()))) {
        index_.erase(name);
        deletions_.set(name, turn.now.boot_time);
    }
}

void FeatureStore::on_value(const StrictRecord& record, bool is_live, const Turn& turn) {
    const auto stored = unpacked_record<StoredFeature>(record.value);
    if (!stored) {
        value_ids_.erase(record.name);
        index_.erase(record.name);
        return deletions_.clear(record.name);
    }
    if (std::exchange(value_ids_[record.name], stored->id) == stored->id) return;
    stored_.insert(feature_topic(stored->name, stored->subject));
    Duration left = retention;
    if (is_live) {
        ages_.age_of(stored->stamp, turn);  // measures its node's clock while that node is running
    } else {
        left -= bounded(turn.now.wall.time_since_epoch() - bounded(stored->stamp.wall));
    }
    const BootTime now = turn.now.boot_time;
    const BootTime expires = now + std::clamp(left, feature_retention_min, retention);
    deletions_.set(record.name, expires);
    const std::size_t bytes =
        stored->value.size() + stored->name.size() + stored->subject.size() + stored->by.size();
    for (const std::string& name : index_.add(record.name, bytes, expires)) {
        deletions_.set(name, now);
    }
}

void FeatureStore::delete_due(const std::string& name, const Turn& turn) {
    // The timer fires again if the value is still there.
    if (deleting_.size() >= feature_deletions_in_flight || !deleting_.insert(name).second) return;
    const auto change = [id = value_ids_.at(name)](const Value& current,
                                                   const Turn&) -> Result<Value> {
        const auto stored = unpacked_record<StoredFeature>(current);
        return stored && stored->id != id ? current : Value();  // I2
    };
    const auto then = [this, name](const Result<Value>&, const Turn&) { deleting_.erase(name); };
    change_value(name, 0, change, then, turn);
}

void FeatureStore::on_tick(const Turn& turn) {
    definitions_.on_tick(turn);
    values_.on_tick(turn);
    for (const std::string& name : deletions_.take_due(turn.now.boot_time)) delete_due(name, turn);
}

std::optional<BootTime> FeatureStore::next_deadline() const {
    if (!redefined_.empty() || !stored_.empty()) return BootTime{};
    return earlier(earlier(definitions_.next_deadline(), values_.next_deadline()),
                   deletions_.next_deadline());
}

void FeatureStore::list(CallId call, const FeatureListAsk& ask, const Turn& turn) {
    if (definitions_.refuses_listing(call, {}, turn)) return;
    FeaturePage page;
    for (const StrictRecord& record : definitions_.list({}, ask.after, features_per_page, turn)) {
        if (page.features.size() == features_per_page) break;
        page.last = record.name;
        const auto known = unpacked_record<FeatureDefinition>(record.value);
        if (!known) continue;
        FeatureInfo info{record.name, known->version, known->fingerprint, known->agent};
        for (const NodeId& node : known->nodes) {
            if (gossip_.may_answer(node)) info.nodes.push_back(node.hex());
        }
        info.values = index_.names_in(feature_value_range(known->id)).size();
        page.features.push_back(std::move(info));
    }
    page.more = !page.last.empty() && !definitions_.list({}, page.last, 1, turn).empty();
    turn.out.answer(call, Ok{std::move(page)});
}

void FeatureStore::list(CallId call, const FeatureValuesAsk& ask, const Turn& turn) {
    if (auto fault = fault_in_feature_name(ask.name)) return turn.out.answer(call, Failed{*fault});
    const auto known = definition(ask.name, turn);
    if (!known && definitions_.refuses_listing(call, ask.name, turn)) return;
    if (!known) return turn.out.answer(call, Failed{feature_missing(ask.name)});
    const std::string range = feature_value_range(known->id);
    const std::string after = ask.after.empty() ? "" : range + ask.after;
    if (values_.refuses_listing(call, range, turn)) return;
    FeatureValuePage page;
    std::size_t bytes = 0;
    for (const StrictRecord& record : values_.list(range, after, feature_values_per_page, turn)) {
        if (bytes > limits::page_bytes) break;
        page.last = record.name.substr(range.size());
        const auto stored = unpacked_record<StoredFeature>(record.value);
        if (!stored) continue;
        bytes += stored->value.size() + stored->subject.size() + 2 * limits::name_bytes;
        const FeatureAge age = ages_.age_of(stored->stamp, turn);
        page.values.push_back(public_feature(*stored, known->version, age));
    }
    page.more = !page.last.empty() && !values_.list(range, range + page.last, 1, turn).empty();
    turn.out.answer(call, Ok{std::move(page)});
}

void FeatureStore::remove(CallId call, const FeatureRemoveAsk& ask, const Turn& turn) {
    auto fault = fault_in_feature_name(ask.name);
    if (!fault && ask.subject) fault = fault_in_feature_subject(*ask.subject);
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    if (!ask.subject) {
        const auto [change, then] = feature_removal(call);
        return definitions_.change(ask.name, change, then, turn);
    }
    const auto then = [this, call, name = ask.name, subject = *ask.subject](
                          const Result<Value>& latest, const Turn& at) {
        if (!latest) return at.out.answer(call, Failed{latest.error()});
        const auto known = unpacked_record<FeatureDefinition>(*latest);
        if (!known) return at.out.answer(call, Failed{feature_missing(name)});
        const FeatureTold told{feature_topic(name, subject), FeatureNews::removed};
        for (const NodeId& node : known->nodes) {
            if (gossip_.may_answer(node)) at.out.send(node, told);
        }
        const auto [change, respond] = feature_removal(call);
        change_value(feature_value_name(known->id, subject), 0, change, respond, at);
    };
    definitions_.latest(ask.name, then, turn);
}

}  // namespace starling::node
