#include "sim/clients/state_load.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

constexpr const char* acked_puts_are_kept = "acked_puts_are_kept";
constexpr const char* copies_are_kept = "copies_are_kept";
constexpr const char* own_writes_are_read = "own_writes_are_read";
constexpr const char* replicas_agree = "replicas_agree";
constexpr const char* values_were_written = "values_were_written";

constexpr std::uint64_t state_pace_stream = 0x70757400ULL << 32U;
constexpr std::uint64_t host_stream = 0x70757401ULL << 32U;
constexpr std::uint64_t copies_stream = 0x70757402ULL << 32U;
constexpr std::uint64_t shared_keys = 16;
constexpr std::size_t read_back_every = 4;
constexpr Duration copies_within = std::chrono::seconds{2};

}  // namespace

StateLoad::StateLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, state_pace_stream)) {
    expect({acked_puts_are_kept, copies_are_kept, own_writes_are_read, replicas_agree,
            values_were_written, calls_are_answered});
}

std::optional<Duration> StateLoad::next_time() const {
    if (const auto next = pace_.next()) return next;
    if (surveyed_) return std::nullopt;
    return setup_.survey_at;
}

void StateLoad::work(Duration now, Clients& clients) {
    repeat_refused_reads();
    while (is_due(now)) put(pace_.take(), now, clients);
}

void StateLoad::survey(Duration /*now*/, Clients& clients) {
    repeat_refused_reads();
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) ask(host, {}, clients);
}

void StateLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                          Duration now) {
    if (const auto waiting = waiting_.find({host, call}); waiting != waiting_.end()) {
        const auto written = node::answer_from<Written>(decoder_, body);
        if (written) {
            puts_[waiting->second].version = written->version;
            puts_[waiting->second].copies = written->copies;
            if (waiting->second % read_back_every == 0) read_back(host, waiting->second);
        }
        ++(written ? counts_.answered : counts_.failed);
        waiting_.erase(waiting);
        return;
    }
    if (const auto read = reads_.extract({host, call})) {
        return on_read(host, read.mapped(), body, now);
    }
    const auto replica = replicas_.find(host);
    if (replica == replicas_.end() || replica->second.call != call) return;
    if (const auto page = node::answer_from<EntryPage>(decoder_, body)) {
        take(host, replica->second, *page);
    }
}

void StateLoad::on_crash(std::uint32_t host) {
    counts_.lost += drop_calls(waiting_, host);
    drop_calls(reads_, host);
    refused_reads_.erase(host);
    replicas_.erase(host);
}

void StateLoad::conclude(Duration now) {
    for (const auto& [call, number] : waiting_) {
        const Put& put = puts_[number];
        check_answered(setup_, put.at, {now, call.first, put.key}, findings_);
    }
    for (const auto& [host, replica] : replicas_) check_replica(host, replica, now);
}

void StateLoad::put(std::uint64_t number, Duration now, Clients& clients) {
    Rng choice(setup_.seed, host_stream + number);
    const auto drawn = static_cast<std::uint32_t>(choice.below(clients.hosts()));
    const std::uint32_t host = writer_at(setup_, drawn, now);
    const bool shared = number % 2 == 1;
    const std::string key = shared ? "puts/hot/" + std::to_string(choice.below(shared_keys))
                                   : "puts/own/" + std::to_string(number);
    const Value value("value " + std::to_string(number));
    node::WriteAsk ask{{WriteStep::set(key, value)}};
    ask.options.agent = "load";
    if (Rng copies(setup_.seed, copies_stream + number); copies.chance(1, 4)) {
        ask.options.copies = static_cast<std::uint32_t>(copies.between(2, clients.hosts()));
        ask.options.within = copies_within;
    }

    const auto call = clients.call(host, node::request_bytes(ask));
    if (!call) return;  // the client finds nobody there
    ++counts_.puts;
    written_[key].push_back(value);
    waiting_[{host, *call}] = puts_.size();
    puts_.push_back({key, value, now});
}

void StateLoad::read_back(std::uint32_t host, std::size_t put) {
    const node::GetAsk ask{puts_[put].key, std::nullopt};
    if (const auto call = clients_->call(host, node::request_bytes(ask))) {
        reads_[{host, *call}] = put;
    }
}

void StateLoad::repeat_refused_reads() {
    for (const auto& [host, put] : std::exchange(refused_reads_, {})) read_back(host, put);
}

void StateLoad::on_read(std::uint32_t host, std::size_t number, ByteView body, Duration now) {
    const auto read = node::answer_from<EntryPage>(decoder_, body);
    // A node that has paused for its disk refuses reads by name. That says nothing about the write.
    if (!read && read.error().name == "disk_stalled") {
        refused_reads_.emplace(host, number);
        return;
    }
    findings_.looked(own_writes_are_read);
    const Put& put = puts_[number];
    const bool found = read && read->entries.size() == 1;
    const bool shared = put.key.starts_with("puts/hot/");
    if (found && (shared || read->entries.front().values == std::vector<Value>{put.value})) return;
    const std::string cause = read ? "" : " failed with " + read.error().name;
    findings_.violated(own_writes_are_read, {now, host, put.key + cause});
}

void StateLoad::ask(std::uint32_t host, std::string after, Clients& clients) {
    node::ListAsk ask;
    ask.prefix = "puts/";
    ask.after = std::move(after);
    if (const auto call = clients.call(host, node::request_bytes(ask))) {
        replicas_[host].call = *call;
    }
}

void StateLoad::take(std::uint32_t host, Replica& replica, const EntryPage& page) {
    for (const Entry& entry : page.entries) replica.values[entry.key] = entry.values;
    replica.whole = !page.more;
    if (page.more && !page.entries.empty()) ask(host, page.entries.back().key, *clients_);
}

void StateLoad::check_put(const Put& put, std::uint32_t host, const Replica& replica,
                          Duration now) {
    if (!put.version || put.key.starts_with("puts/hot/")) return;
    const bool has_copies = put.copies > 1;
    if (!has_copies && setup_.may_be_gone(*put.version)) return;
    const char* invariant = has_copies ? copies_are_kept : acked_puts_are_kept;
    findings_.looked(invariant);
    const auto held = replica.values.find(put.key);
    if (held != replica.values.end() && held->second == std::vector<Value>{put.value}) return;
    findings_.violated(invariant, {now, host, put.key});
}

void StateLoad::check_replica(std::uint32_t host, const Replica& replica, Duration now) {
    for (const Put& put : puts_) check_put(put, host, replica, now);
    findings_.looked(replicas_agree);
    if (!replica.whole || replica.values != replicas_.begin()->second.values) {
        findings_.violated(replicas_agree, {now, host, replica.whole ? "other values" : "no list"});
    }
    for (const auto& [key, values] : replica.values) {
        findings_.looked(values_were_written);
        const auto written = written_.find(key);
        const bool known =
            written != written_.end() && std::ranges::all_of(values, [&](const Value& value) {
                return std::ranges::find(written->second, value) != written->second.end();
            });
        if (!known) findings_.violated(values_were_written, {now, host, key});
    }
}

}  // namespace starling::sim
