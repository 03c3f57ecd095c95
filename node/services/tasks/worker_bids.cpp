#include "node/services/tasks/worker_bids.hpp"

#include "auction/bidding/bid_values.hpp"
#include "auction/task/retry.hpp"
#include "base/characters.hpp"
#include "base/field_error.hpp"
#include "base/hash.hpp"
#include "base/value_codec.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/tasks/task_steps.hpp"
#include "node/services/tasks/task_values.hpp"

#include <charconv>
#include <utility>

namespace starling::node {
namespace {

tl::unexpected<Error> refused_worker(std::string field, std::string message, std::string hint) {
    return tl::unexpected(
        field_error("worker_refused", std::move(field), std::move(message), std::move(hint)));
}

Result<Value::Map> labels_in(const Value& given) {
    if (given.is_null()) return Value::Map{};
    const auto* labels = given.as<Value::Map>();
    if (labels == nullptr) {
        return refused_worker("labels", "the worker's labels are not a map",
                              R"(use {"region": "eu"})");
    }
    const std::size_t bytes = value_bytes(given).size();
    if (labels->size() > limits::labels || bytes > limits::labels_bytes) {
        return refused_worker("labels",
                              "the worker has " + std::to_string(labels->size()) + " labels of " +
                                  std::to_string(bytes) + " bytes",
                              "use at most 16 labels and 1,024 bytes");
    }
    for (const std::string name : {"agent", "node", "bid"}) {
        if (!labels->contains(name)) continue;
        return refused_worker("labels." + name, "the label name \"" + name + "\" is reserved",
                              "rename the label; require has ." + name + " for every worker");
    }
    return *labels;
}

Result<Differences> changed_in(const Value& given) {
    constexpr std::size_t entries_max = 256;
    Differences changed;
    if (given.is_null()) return changed;
    const auto* entries = given.as<Value::Map>();
    for (const auto& [pattern, how] : entries == nullptr ? Value::Map() : *entries) {
        if (pattern.empty() || pattern.size() > limits::name_bytes) continue;
        if (how == Value("add")) changed.add.push_back(pattern);
        if (how == Value("repeat")) changed.drop.push_back(pattern);
        if (how == Value("reuse")) changed.reuse.push_back(pattern);
    }
    const std::size_t count = changed.add.size() + changed.drop.size() + changed.reuse.size();
    if (entries != nullptr && count == entries->size() && count <= entries_max) return changed;
    return refused_worker("changed", "the worker's `changed` has an invalid entry, or too many",
                          R"(map at most 256 names of calls to "add", "repeat" or "reuse")");
}

// A stop holds for one build with one set of declarations. Code that is not hashed may be another
// in each stream.
Result<auction::Profile> with_code(auction::Profile profile, const WorkerOptions& options,
                                   const std::string& stream) {
    const std::string& build = options.build;
    if (build.size() > limits::name_bytes || printable(build) != build) {
        return refused_worker("build", "the worker's build is too long, or has control characters",
                              "use at most 256 bytes of text, such as a hash");
    }
    if (options.revision.size() > limits::name_bytes)
        return refused_worker("revision", "the revision is too long", "use at most 256 bytes");
    if (build.empty() &&
        (!options.revision.empty() || !options.changed.is_null() || options.repeatable)) {
        return refused_worker("build",
                              "revision, changed and repeatable have no effect without a build",
                              "give the worker a build, such as a hash of its code");
    }
    auto changed = changed_in(options.changed);
    if (!changed) return tl::unexpected(changed.error());
    profile.changed = std::move(*changed);
    profile.has_repeatable_skills = options.repeatable;
    profile.owns_tasks = !build.empty();
    profile.code = {build, profile.agent, options.revision};
    if (build.empty())
        profile.code.build =
            auction::cut_text(std::string(auction::unhashed_build) + profile.agent);
    Hasher hash("starling/v1/build");
    hash.add(profile.code.build);
    if (profile.owns_tasks) hash.add(options.revision).add(value_bytes(options.changed));
    if (profile.code.build.starts_with(auction::unhashed_build)) hash.add(stream);
    profile.build = hash.finish64();
    return profile;
}

std::string ticket_text(const auction::BidTicket& ticket) {
    return std::to_string(ticket.number) + "." + std::to_string(ticket.worker.value);
}

std::optional<auction::BidTicket> ticket_in(const std::string& text) {
    auction::BidTicket ticket;
    const char* end = text.data() + text.size();
    const char* dot = std::from_chars(text.data(), end, ticket.number).ptr;
    if (dot != end) std::from_chars(dot + 1, end, ticket.worker.value);
    return ticket_text(ticket) == text ? std::optional(ticket) : std::nullopt;
}

}  // namespace

Result<auction::Profile> worker_profile(const WorkerOptions& options, const std::string& node_name,
                                        const std::string& stream) {
    if (options.bidders > (options.bid ? 0U : 1U)) {
        return refused_worker("bid", "the worker has more than one way to bid",
                              "give it either a fixed bid or one bid function");
    }
    if (options.description.size() > limits::description_bytes) {
        return refused_worker(
            "description",
            "the description has " + std::to_string(options.description.size()) + " bytes",
            "shorten it to 1,024 bytes");
    }
    constexpr std::size_t schema_bytes = 32 * 1024;
    if (!options.schema.is_null() && (options.schema.as<Value::Map>() == nullptr ||
                                      !detail::packed(options.schema, schema_bytes))) {
        return refused_worker("schema", "the schema is not an object of at most 32 KiB",
                              "shorten it, or register it as a contract");
    }
    if (const auto fault = auction::fault_in(retries_in(options.retries)))
        return refused_worker("retries", *fault, "correct the retries of the skill");
    auto labels = labels_in(options.labels);
    if (!labels) return tl::unexpected(labels.error());
    auction::Profile profile{auction::cut_text(options.agent), node_name, std::move(*labels),
                             std::nullopt, options.bidders > 0};
    if (!options.bid) return with_code(std::move(profile), options, stream);
    if (options.bid->declined) {
        return refused_worker("bid", "the worker's fixed bid declines every task",
                              "decline from a bid function instead");
    }
    auto price = auction::price_of(*options.bid);
    if (!price) return refused_worker("bid", price.error().message, price.error().hint);
    profile.fixed_bid = std::move(*price);
    return with_code(std::move(profile), options, stream);
}

void send_bid_requests(auction::Workers& workers, const WorkerSlots& slots, const Turn& turn) {
    const auction::QuoteWanted* unpacked_for = nullptr;
    AssignmentNews told;
    for (const auction::BidWanted& wanted : workers.take_bids_wanted()) {
        const CallId server{wanted.ticket.worker.value};
        if (!slots.is_serving(server)) continue;
        const auction::QuoteWanted& request = *wanted.request;
        if (std::exchange(unpacked_for, &request) != &request) {
            const auction::TaskSpec& spec = request.spec;
            told.bid_request = {{},
                                spec.skill,
                                detail::unpacked(spec.payload),
                                request.task.is_zero() ? "" : request.task.hex(),
                                spec.key,
                                spec.agent,
                                plain_trace(spec.trace),
                                request.within,
                                request.task.is_zero()
                                    ? parent_traceparent(spec.trace)
                                    : traceparent_of(step_of_offer(request.task, spec.trace))};
        }
        told.bid_request->id = ticket_text(wanted.ticket);
        turn.out.stream(server, Ok{told}, Gate::open);
    }
}

std::optional<CallId> bidder_of(const std::string& request) {
    const auto ticket = ticket_in(request);
    return ticket ? std::optional(CallId{ticket->worker.value}) : std::nullopt;
}

Result<TaskReport> submit_worker_bid(auction::Workers& workers, const BidAnswer& answer,
                                     const Turn& turn) {
    const auto ticket = ticket_in(answer.request);
    if (!ticket) {
        return failure(
            ErrorCode::invalid, "bid_malformed",
            "\"" + auction::cut_text(answer.request) + "\" is not the id of a bid request",
            "use the id that came with the request");
    }
    const auto submit = [&](auction::BidOutcome outcome, const auction::Price& price) {
        return TaskReport{workers.bid(*ticket, outcome, price, turn.now, turn.out)};
    };
    if (answer.failed || answer.bid.declined) {
        return submit(answer.failed ? auction::BidOutcome::failed : auction::BidOutcome::declined,
                      {.reason = auction::cut_text(answer.bid.reason)});
    }
    const auto price = auction::price_of(answer.bid);
    if (price) return submit(auction::BidOutcome::lost, *price);
    submit(auction::BidOutcome::failed, {.reason = price.error().message});
    return tl::unexpected(price.error());
}

}  // namespace starling::node
