#include "node/core/large_requests.hpp"

#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/groups/mail/mail.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t held_writes_max = 10'000;

// The error for a value that exceeds 64 KiB in a place that takes no large one.
std::optional<Error> fault_in_small_value(const std::string& key, const Value& value,
                                          const std::string& place) {
    auto fault = detail::fault_in(value);
    if (!fault) return std::nullopt;
    fault->message = key + ": " + fault->message;
    if (fault->name != "value_too_long") return fault;
    fault->message += " " + place;
    fault->hint = "set a shared key to the large value, and store the name of that key here";
    return fault;
}

Error too_few_blob_copies(std::size_t copies, std::size_t wanted) {
    return {ErrorCode::unknown, "copies_missing",
            "the write is durable on this node, but its large value reached only " +
                std::to_string(copies) + " of " + std::to_string(wanted) + " nodes in time",
            "replication continues in the background; repeating the write applies it twice, "
            "unless both have the same id",
            Changed::yes};
}

}  // namespace

std::optional<Error> LargeRequest::fault_in_markers(ByteView request) const {
    if (blobs_.empty() ? !has_blob_marker(request) : blob_refs_in(request) == blobs_) {
        return std::nullopt;
    }
    return Error{ErrorCode::invalid, "invalid",
                 "the request contains the 16 bytes with which nodes mark large values",
                 "encode or compress data that was copied from a journal", Changed::no};
}

Result<Value> LargeRequest::store(Governed what, const std::string& name, Bytes bytes) {
    const Policy& policy = parts_.rules.policy();
    const bool has_vector = what == Governed::records && policy.vector_of(name) != nullptr;
    if (has_vector || policy.contract_of(what, name) != nullptr) {
        const auto fault = parts_.rules.fault_in(what, name, detail::unpacked(bytes));
        if (fault) return tl::unexpected(*fault);
    }
    const auto pool = what == Governed::events ? Blobs::Pool::events : Blobs::Pool::values;
    const auto ref = parts_.blobs.put(std::move(bytes), turn_, pool);
    if (!ref) return tl::unexpected(ref.error());
    blobs_.push_back(*ref);
    return ref->value();
}

std::optional<Error> LargeRequest::cut_value_of_key(const std::string& key, Value& value) {
    const Policy& policy = parts_.rules.policy();
    switch (policy.storage_of(key)) {
        case KeyStorage::strict:
            return fault_in_small_value(key, value, "in a strict key");
        case KeyStorage::transient:
            return std::nullopt;  // VolatileKeys names its own, lower limit
        case KeyStorage::memory:
        case KeyStorage::disk:
            break;
    }
    if (policy.conflict_rule(key).reads_values()) {
        return fault_in_small_value(key, value, "in a key whose conflict rule reads its values");
    }
    auto bytes = detail::packed(value, limits::large_value_bytes);
    if (!bytes) return bytes.error();
    if (detail::is_within(value, *bytes, limits::value_bytes)) return std::nullopt;
    auto reference = store(Governed::records, key, std::move(*bytes));
    if (!reference) return reference.error();
    value = std::move(*reference);
    return std::nullopt;
}

Result<std::optional<Value>> LargeRequest::cut_data(const std::string& type, const Value& data,
                                                    const Value& rest) {
    auto bytes = detail::packed(data, limits::large_value_bytes);
    if (!bytes) return tl::unexpected(bytes.error());
    // `rest` has one byte in the place of the data, and `bytes` begins with a list's header.
    if (value_bytes(rest).size() + bytes->size() - 2 <= limits::value_bytes) {
        return std::optional<Value>();
    }
    auto reference = store(Governed::events, type, std::move(*bytes));
    if (!reference) return tl::unexpected(reference.error());
    return std::optional(std::move(*reference));
}

std::optional<Error> LargeRequest::cut_event(WriteStep& step) {
    const auto* contents = step.value.as<Value::Map>();
    if (contents != nullptr && !step.value["data"].is_null()) {
        Value::Map rest;
        for (const auto& [name, field] : *contents) {
            rest[name] = name == "data" ? Value(true) : field;
        }
        const auto reference = cut_data(step.key, step.value["data"], rest);
        if (!reference) return reference.error();
        if (!*reference) return std::nullopt;
        rest["data"] = **reference;
        step.value = std::move(rest);
    }
    return fault_in_small_value(step.key, step.value, "in the attributes of an event");
}

std::optional<Error> LargeRequest::cut_step(WriteStep& step) {
    if (step.action == WriteAction::put) return cut_value_of_key(step.key, step.value);
    if (step.action == WriteAction::publish) return cut_event(step);
    const bool is_element =
        step.action == WriteAction::insert || step.action == WriteAction::remove;
    return fault_in_small_value(step.key, step.value,
                                is_element ? "in an element of a set" : "in a patch");
}

std::optional<Error> LargeRequest::cut(WriteAsk& ask) {
    parts_.rules.refresh(parts_.store, turn_.out);
    for (WriteStep& step : ask.steps) {
        auto fault = ask.is_transaction
                         ? fault_in_small_value(step.key, step.value, "in a transaction")
                         : cut_step(step);
        if (fault) return fault;
    }
    return std::nullopt;
}

std::optional<Error> LargeRequest::cut(MailSendAsk& ask) {
    constexpr std::size_t generated_id_bytes = 64;  // at most
    Value data = std::exchange(ask.letter.data, Value(true));
    Letter rest = ask.letter;
    if (rest.id.empty()) rest.id = ask.options.id;
    if (rest.id.empty()) rest.id.assign(generated_id_bytes, '0');
    const WriteStep event = sending_of(rest, ask.options.agent);
    auto reference = cut_data(event.key, data, event.value);
    if (!reference) return reference.error();
    ask.letter.data = *reference ? std::move(**reference) : std::move(data);
    return std::nullopt;
}

std::optional<Error> LargeRequest::cut(ImportAsk& ask) {
    parts_.rules.refresh(parts_.store, turn_.out);
    for (KeyRecord& record : ask.records) {
        auto fault = record.type == KeyType::set
                         ? fault_in_small_value(record.key, record.value, "in an element of a set")
                         : cut_value_of_key(record.key, record.value);
        if (fault) return fault;
    }
    return std::nullopt;
}

std::optional<Error> LargeRequest::cut_payload(const std::string& skill, Value& payload,
                                               std::size_t inline_max) {
    auto bytes = detail::packed(payload, limits::large_value_bytes);
    if (!bytes) return bytes.error();
    if (detail::is_within(payload, *bytes, inline_max)) return std::nullopt;
    const SkillLimits* skill_limits = parts_.rules.policy().limits_of(skill);
    if (skill_limits != nullptr && skill_limits->per) {
        return fault_in_small_value(skill, payload, "for a skill whose limits have \"per\"");
    }
    auto reference = store(Governed::tasks, skill, std::move(*bytes));
    if (!reference) return reference.error();
    payload = std::move(*reference);
    return std::nullopt;
}

// A frame with a task's record and its result needs room for the predecessors too.
std::optional<Error> LargeRequest::cut_offer(TaskOffer& offer) {
    return cut_payload(offer.skill, offer.payload,
                       limits::value_bytes / (offer.after.empty() ? 1 : 2));
}

std::optional<Error> LargeRequest::cut(TaskOfferAsk& ask) {
    return cut_offer(ask.task);
}

std::optional<Error> LargeRequest::cut(CallsBeginAsk& ask) {
    for (TaskWait& wait : ask.waits) {
        if (auto fault = wait.task ? cut_offer(*wait.task) : std::nullopt) return fault;
    }
    return std::nullopt;
}

std::optional<Error> LargeRequest::cut(WaitOpenAsk& ask) {
    return ask.wait.task ? cut_offer(*ask.wait.task) : std::nullopt;
}

std::optional<Error> LargeRequest::cut(TaskSuspendAsk& ask) {
    return ask.wait && ask.wait->task ? cut_offer(*ask.wait->task) : std::nullopt;
}

std::optional<Error> LargeRequest::cut(BidsAsk& ask) {
    return cut_payload(ask.task.skill, ask.task.payload);
}

std::optional<Error> LargeRequest::cut(OneAnswerAsk& ask) {
    return cut_payload(ask.skill, ask.payload);
}

std::optional<Error> LargeRequest::cut(AllAnswersAsk& ask) {
    return cut_payload(ask.skill, ask.payload);
}

// ------------------------------------------------------------------------------ writes that wait

WriteOutline outline_of(const WriteAsk& ask) {
    WriteOutline outline{{}, ask.options.copies};
    for (const WriteStep& step : ask.steps) {
        outline.keys.push_back(step.key);
        outline.has_event = outline.has_event || step.action == WriteAction::publish;
    }
    return outline;
}

WriteOutline outline_of(const MailSendAsk& ask) {
    return {{mail_type(ask.letter.to)}, ask.options.copies, true};
}

WriteOutline outline_of(const ImportAsk& ask) {
    WriteOutline outline;
    for (const KeyRecord& record : ask.records) outline.keys.push_back(record.key);
    return outline;
}

WriteOutline outline_of(const MarkAddAsk& ask) {
    return {{ask.key}};
}

// A volatile key lasts for a duration on each node.
bool may_expire(NodeCore::Parts& parts, const WriteAsk& ask, const Turn& turn) {
    parts.rules.refresh(parts.store, turn.out);
    const Policy& policy = parts.rules.policy();
    return std::ranges::any_of(ask.steps, [&](const WriteStep& step) {
        return step.action != WriteAction::publish && is_persistent(policy.storage_of(step.key)) &&
               (step.ttl || policy.ttl_of(step.key));
    });
}

bool may_expire(NodeCore::Parts& parts, const ImportAsk& ask, const Turn& turn) {
    parts.rules.refresh(parts.store, turn.out);
    return std::ranges::any_of(ask.records, [&](const KeyRecord& record) {
        return record.expires_ms != 0 || parts.rules.policy().ttl_of(record.key);
    });
}

bool must_wait(const NodeCore::Parts& parts, const WriteOutline& outline) {
    return std::ranges::any_of(
        outline.keys, [&](const std::string& key) { return parts.blobs.writes.holds(key); });
}

void hold_write(NodeCore::Parts& parts, CallId call, WriteOutline outline, const Turn& turn,
                std::function<void(bool has_copies, const Turn& later)> run) {
    if (parts.blobs.writes.count() >= held_writes_max) {
        return turn.out.answer(
            call, Failed{{ErrorCode::overloaded, "overloaded",
                          "10,000 writes are waiting for large values to be copied",
                          "wait for earlier writes to finish, and retry", Changed::no}});
    }
    // A quorum commits a strict key whatever its `copies`, so its value needs the second node.
    parts.rules.refresh(parts.store, turn.out);
    const auto is_strict = [&](const std::string& key) {
        return !outline.has_event && needs_voters(parts.rules.policy().storage_of(key));
    };
    const bool stays_here = outline.copies == 1 && std::ranges::none_of(outline.keys, is_strict);
    const bool needs_second =
        outline.has_event && outline.copies != 1 && parts.gossip.belonging_count() > 1;
    const std::size_t promised = std::max<std::size_t>(outline.copies, needs_second ? 2 : 1);
    auto then = [&parts, call, promised, rights = turn.rights, run = std::move(run),
                 context = turn.context == nullptr ? CallContext() : *turn.context](
                    std::size_t copies, const Turn& later) {
        if (copies < promised) {
            parts.blobs.answers.fail_success(call, too_few_blob_copies(copies, promised));
        }
        run(copies >= promised,
            {later.links, later.neighbours, later.now, later.out, &context, rights});
    };
    BlobWrites::Write write{std::move(outline.keys), std::move(outline.blobs),
                            std::max<std::size_t>(promised, stays_here ? 1 : 2), std::move(then),
                            std::move(outline.prepare)};
    if (outline.awaits_time)
        write.is_early = [&parts](BootTime now) { return parts.clock.is_unsure(now); };
    parts.blobs.writes.add(std::move(write));
}

}  // namespace starling::node
