#include "node/kit/strict_records.hpp"

#include "base/mutant.hpp"
#include "base/value_codec.hpp"
#include "crdt/store.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/undecodable.hpp"
#include "node/kit/write_hook.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <iterator>
#include <span>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t records_loaded_per_turn = 256;
constexpr int record_tries_max = 200;
// A change that waited in the queue until its deadline still gets one attempt of this length.
constexpr Duration shortest_record_attempt = std::chrono::milliseconds{200};

StrictRecord strict_record_of(const crdt::View& view, std::size_t prefix_bytes) {
    return {view.key.substr(prefix_bytes), detail::unpacked(view.value), view.agreed};
}

Error record_contended(const std::string& key) {
    return {ErrorCode::overloaded, "overloaded",
            "other nodes kept changing '" + key + "' until the request timed out", "try again",
            Changed::no};
}

}  // namespace

StrictRecords::StrictRecords(const Cores& cores, std::string_view prefix, Decodes decodes,
                             Follower follower)
    : quorum_(cores.quorum),
      store_(cores.store),
      calls_(cores.calls),
      prefix_(prefix),
      decodes_(decodes),
      follower_(std::move(follower)) {
    loading_after_.emplace();
    const auto on_change = [this](const crdt::Change& change, const Turn& turn) {
        follow(read(change.key.substr(prefix_.size()), turn), store_.has_caught_up(), turn);
    };
    cores.hooks.changes.push_back({prefix, on_change});
}

bool StrictRecords::is_undecodable(const StrictRecord& record) const {
    return !record.value.is_null() && !decodes_(record.value);
}

void StrictRecords::follow(const StrictRecord& record, bool is_live, const Turn& turn) {
    if (!is_undecodable(record)) {
        undecodable_.erase(record.name);
        return follower_(record, is_live, turn);
    }
    if (undecodable_.insert(record.name).second) log_undecodable(prefix_ + record.name, turn.out);
}

bool StrictRecords::refuses_listing(CallId call, const std::string& start, const Turn& turn) const {
    const auto name = undecodable_.lower_bound(start);
    if (name == undecodable_.end() || !name->starts_with(start)) return false;
    turn.out.answer(call, Failed{record_undecodable(prefix_ + *name)});
    return true;
}

// Writing has no bounds on the length and depth of lists, but reading has.
std::optional<Error> StrictRecords::fault_in_next(const std::string& name,
                                                  const Value& next) const {
    auto fault = detail::fault_in(next);
    if (fault || next.is_null() || decodes_(next)) return fault;
    return Error{ErrorCode::invalid, "too_large",
                 "the record '" + prefix_ + name + "' would exceed the limits of its format",
                 "use shorter lists and less deeply nested values", Changed::no};
}

StrictRecord StrictRecords::read(std::string_view name, const Turn& turn) {
    for (const crdt::View& view : store_.read(prefix_ + std::string(name), turn.out)) {
        if (view.type == crdt::Type::agreed) return strict_record_of(view, prefix_.size());
    }
    return {std::string(name)};
}

std::vector<StrictRecord> StrictRecords::list(std::string_view start, std::string_view after,
                                              std::size_t max, const Turn& turn) {
    std::vector<StrictRecord> records;
    const std::string from = after.empty() ? "" : prefix_ + std::string(after);
    for (const crdt::View& view : store_.list(prefix_ + std::string(start), from, max, turn.out)) {
        if (view.type != crdt::Type::agreed) continue;
        records.push_back(strict_record_of(view, prefix_.size()));
    }
    return records;
}

bool StrictRecords::is_loaded() const {
    return !loading_after_ && store_.has_caught_up();
}

void StrictRecords::on_tick(const Turn& turn) {
    if (!loading_after_) return;
    const auto records = list({}, *loading_after_, records_loaded_per_turn, turn);
    loading_after_ = records.empty() ? std::nullopt : std::optional(records.back().name);
    for (const StrictRecord& record : records) follow(record, false, turn);
}

std::optional<BootTime> StrictRecords::next_deadline() const {
    return loading_after_ ? std::optional(BootTime{}) : std::nullopt;
}

void StrictRecords::change(const std::string& name, Change change, Then then, const Turn& turn,
                           Duration timeout) {
    const BootTime now = turn.now.boot_time;
    const auto [queue, is_new] = queues_.try_emplace(name);
    const Duration within = quorum_.registers().time_allowed(timeout);
    queue->second.jobs.push_back({std::move(change), std::move(then), now, now + within});
    if (is_new) attempt(name, turn);
}

void StrictRecords::latest(const std::string& name, Then then, const Turn& turn, Duration timeout) {
    const auto keep = [](const Value& current, const Turn&) -> Result<Value> { return current; };
    change(name, keep, std::move(then), turn, timeout);
}

Duration StrictRecords::time_left(const Queue& queue, BootTime now) {
    const auto jobs = std::span(queue.jobs).first(queue.in_flight);
    const BootTime first = std::ranges::min_element(jobs, {}, &Job::deadline)->deadline;
    return std::max(first - now, shortest_record_attempt);
}

void StrictRecords::attempt(const std::string& name, const Turn& turn) {
    Queue& queue = queues_.at(name);
    // Changes that arrived during a quorum read must not make the earlier ones wait for another.
    const bool is_confirmed = queue.jobs.front().is_confirmed;
    const auto end = std::ranges::find(queue.jobs, !is_confirmed, &Job::is_confirmed);
    queue.in_flight = queue.is_serial ? 1 : static_cast<std::size_t>(end - queue.jobs.begin());
    const StrictRecord stored = read(name, turn);
    if (is_undecodable(stored)) {  // I5
        if (!is_confirmed) return read_quorum(name, turn);
        return finish(name, record_undecodable(prefix_ + name), turn);
    }
    Value value = stored.value;
    for (Job& job : std::span(queue.jobs).first(queue.in_flight)) {
        job.result = job.change(value, turn);
        if (job.result) {
            if (auto fault = fault_in_next(name, *job.result)) job.result = tl::unexpected(*fault);
        }
        if (job.result) value = *job.result;
    }
    if (value_bytes(value) == value_bytes(stored.value)) {
        return is_confirmed ? finish(name, std::nullopt, turn) : read_quorum(name, turn);
    }
    const std::string key = prefix_ + name;
    WriteStep step = value.is_null() ? WriteStep::del(key) : WriteStep::set(key, std::move(value));
    step.if_version = stored.version == 0 ? "" : std::to_string(stored.version);
    if (STARLING_MUTANT(302, false, true)) step.if_version.reset();
    const Job& first = queue.jobs.front();
    WriteOptions options{.within = time_left(queue, turn.now.boot_time)};
    if (first.tries > 0) options.waited = turn.now.boot_time - first.since;
    calls_.ask(WriteAsk{{std::move(step)}, std::move(options)},
               [this, name, version = stored.version](const Result<Written>& done, const Turn& at) {
                   if (done) return finish(name, std::nullopt, at);
                   on_failed(name, version, done.error(), at);
               });
}

void StrictRecords::read_quorum(const std::string& name, const Turn& turn) {
    const auto on_read = [this, name](const Result<EntryPage>& page, const Turn& at) {
        if (!page) {
            Error error = page.error();
            error.changed = Changed::no;
            return finish(name, error, at);
        }
        Queue& queue = queues_.at(name);
        for (Job& job : std::span(queue.jobs).first(queue.in_flight)) job.is_confirmed = true;
        attempt(name, at);
    };
    calls_.ask(LatestAsk{prefix_ + name, time_left(queues_.at(name), turn.now.boot_time)}, on_read);
}

void StrictRecords::on_failed(const std::string& name, std::uint64_t version, const Error& error,
                              const Turn& turn) {
    Queue& queue = queues_.at(name);
    const bool is_conflict = error.name == "conflict" || error.name == "key_missing";
    bool has_time = true;
    for (Job& job : std::span(queue.jobs).first(queue.in_flight)) {
        job.may_be_written = job.may_be_written || error.changed != Changed::no;
        // The replica can be newer than before and still older than the value that won.
        job.is_confirmed = false;
        has_time = ++job.tries < record_tries_max && has_time && turn.now.boot_time < job.deadline;
    }
    if (error.name == "too_large" && queue.in_flight > 1) {
        queue.is_serial = true;
        return attempt(name, turn);
    }
    if (!has_time)
        return finish(name, is_conflict ? record_contended(prefix_ + name) : error, turn);
    if (!is_conflict && error.name != "unknown") return finish(name, error, turn);
    if (is_conflict && read(name, turn).version != version) return attempt(name, turn);
    read_quorum(name, turn);
}

void StrictRecords::finish(const std::string& name, const std::optional<Error>& error,
                           const Turn& turn) {
    Queue& queue = queues_.at(name);
    const auto end = queue.jobs.begin() + static_cast<std::ptrdiff_t>(queue.in_flight);
    std::vector<Job> ended(std::make_move_iterator(queue.jobs.begin()),
                           std::make_move_iterator(end));
    queue.jobs.erase(queue.jobs.begin(), end);
    if (queue.jobs.empty()) {
        queues_.erase(name);
    } else {
        attempt(name, turn);
    }
    for (Job& job : ended) {
        if (error) {
            Error own = *error;
            if (job.may_be_written) own.changed = Changed::unknown;
            job.result = tl::unexpected(std::move(own));
        }
        if (job.then) job.then(job.result, turn);
    }
}

}  // namespace starling::node
