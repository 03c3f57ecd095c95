#include "sim/clients/record_load.hpp"

#include <algorithm>
#include <charconv>

namespace starling::sim {
namespace {

constexpr const char* changes_are_kept = "record_changes_are_kept";
constexpr const char* removed_stay = "removed_records_stay";
constexpr const char* records_agree = "records_agree";
constexpr const char* own_are_read = "own_changes_are_read";
constexpr const char* versions_rise = "record_versions_rise";

constexpr std::uint64_t record_pace_stream = 0x72656300ULL << 32U;
constexpr std::uint64_t record_choice_stream = 0x72656301ULL << 32U;
constexpr std::uint64_t records = 3;
const std::string record_prefix = "starling/sim/";  // strict in every mesh
const std::string count_key = record_prefix + "count";

std::string key_of_field(std::uint64_t number) {
    return record_prefix + "record-" + std::to_string(number % records);
}

std::string removed_key(std::uint64_t number) {
    return record_prefix + "gone-" + std::to_string(number);
}

std::uint64_t version_of(const std::string& text) {
    std::uint64_t version = 0;
    std::from_chars(text.data(), text.data() + text.size(), version);
    return version;
}

std::int64_t number_in(const Value& value) {
    const auto* number = value.as<std::int64_t>();
    return number == nullptr ? 0 : *number;
}

}  // namespace

RecordLoad::RecordLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, record_pace_stream)) {
    if (setup.rate == 0) return;
    expect({changes_are_kept, removed_stay, records_agree, own_are_read, versions_rise});
}

void RecordLoad::work(Duration now, Clients& clients) {
    while (is_due(now)) begin(pace_.take(), now, clients);
}

void RecordLoad::survey(Duration /*now*/, Clients& clients) {
    node::ListAsk list;
    list.prefix = record_prefix;
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        replicas_[host] = {};
        ask(host, list, {Deed::last_look, 0, {}, 0});
    }
}

void RecordLoad::begin(std::uint64_t number, Duration now, Clients& clients) {
    Rng choice(setup_.seed, record_choice_stream + number);
    const auto drawn = static_cast<std::uint32_t>(choice.below(clients.hosts()));
    const std::uint32_t host = writer_at(setup_, drawn, now);
    const std::uint64_t kind = choice.below(4);
    if (kind == 0) {
        ask(host, node::GetAsk{count_key, std::nullopt}, {Deed::read_count, number, count_key, 0});
    } else if (kind == 1) {
        const std::string key = removed_key(number);
        write(host, WriteStep::set(key, 1), {Deed::make, number, key, 0});
    } else {
        const std::string key = key_of_field(number);
        const Value patch =
            Value::Map{{"f" + std::to_string(number), static_cast<std::int64_t>(number)}};
        fields_[number] = Fate::refused;  // unless somebody is there to ask
        write(host, WriteStep::patch(key, patch), {Deed::field, number, key, 0});
    }
}

template <class Ask>
void RecordLoad::ask(std::uint32_t host, const Ask& request, Asked asked) {
    const auto call = clients_->call(host, node::request_bytes(request));
    if (call) waiting_.emplace(CallKey{host, *call}, std::move(asked));
}

void RecordLoad::write(std::uint32_t host, WriteStep step, Asked asked) {
    node::WriteAsk request;
    request.steps.push_back(std::move(step));
    request.options.agent = "record";
    const std::size_t before = waiting_.size();
    const Deed deed = asked.deed;
    const std::uint64_t number = asked.number;
    ask(host, request, std::move(asked));
    if (waiting_.size() == before) return;
    ++counts_.edits;
    if (deed == Deed::field) fields_[number] = Fate::unsure;
    if (deed == Deed::remove) removed_[number] = Fate::unsure;
}

void RecordLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                           Duration now) {
    const auto waiting = waiting_.extract({host, call});
    if (!waiting) return;
    const Asked& asked = waiting.mapped();
    if (asked.deed < Deed::read) {
        return on_written(host, asked, node::answer_from<Written>(decoder_, body));
    }
    const auto page = node::answer_from<EntryPage>(decoder_, body);
    if (!page) return;
    if (asked.deed != Deed::last_look) return on_read(host, asked, *page, now);
    Replica& replica = replicas_[host];
    replica.whole = !page->more;
    for (const Entry& entry : page->entries) {
        replica.records[entry.key] = {entry.value(), entry.version};
    }
    if (!page->more) return;
    node::ListAsk next;
    next.prefix = record_prefix;
    next.after = page->entries.back().key;
    ask(host, next, {Deed::last_look, 0, {}, 0});
}

void RecordLoad::on_written(std::uint32_t host, const Asked& asked, const Result<Written>& answer) {
    ++(answer ? counts_.answered : counts_.failed);
    const bool is_refused = !answer && answer.error().changed == Changed::no;
    const Fate fate = answer ? Fate::done : is_refused ? Fate::refused : Fate::unsure;
    if (asked.deed == Deed::field) fields_[asked.number] = fate;
    if (asked.deed == Deed::remove) removed_[asked.number] = fate;
    if (asked.deed == Deed::count) {
        if (fate == Fate::done) ++counted_;
        if (fate == Fate::unsure) ++unsure_;
    }
    if (!answer) return;
    const std::uint64_t version = version_of(answer->version);
    if (asked.deed == Deed::make) {
        write(host, WriteStep::del(asked.key), {Deed::remove, asked.number, asked.key, 0});
    } else if (asked.deed != Deed::remove) {
        ask(host, node::GetAsk{asked.key, std::nullopt},
            {Deed::read, asked.number, asked.key, version});
    }
}

void RecordLoad::on_read(std::uint32_t host, const Asked& asked, const EntryPage& page,
                         Duration now) {
    const std::uint64_t version =
        page.entries.empty() ? 0 : version_of(page.entries.front().version);
    findings_.looked(versions_rise);
    std::uint64_t& shown = shown_[{host, asked.key}];
    if (version < shown) findings_.violated(versions_rise, {now, host, asked.key});
    shown = std::max(shown, version);
    if (asked.deed == Deed::read_count) return count_on(host, asked, page);
    findings_.looked(own_are_read);
    if (version < asked.told) findings_.violated(own_are_read, {now, host, asked.key});
}

void RecordLoad::count_on(std::uint32_t host, const Asked& asked, const EntryPage& page) {
    const Value here = page.entries.empty() ? Value() : page.entries.front().value();
    WriteStep step = WriteStep::set(asked.key, number_in(here) + 1);
    step.if_version = page.entries.empty() ? "" : page.entries.front().version;
    write(host, std::move(step), {Deed::count, asked.number, asked.key, 0});
}

void RecordLoad::on_crash(std::uint32_t host) {
    counts_.lost += std::erase_if(waiting_, [&](const auto& waiting) {
        const auto& [key, asked] = waiting;
        if (key.first != host) return false;
        if (asked.deed == Deed::count) ++unsure_;
        return true;
    });
    std::erase_if(shown_, [&](const auto& shown) { return shown.first.first == host; });
    replicas_.erase(host);
}

void RecordLoad::conclude(Duration now) {
    for (const auto& [key, asked] : waiting_) {
        if (asked.deed == Deed::count) ++unsure_;
    }
    for (const auto& [host, replica] : replicas_) {
        findings_.looked(records_agree);
        if (!replica.whole || replica.records != replicas_.begin()->second.records) {
            const char* what = replica.whole ? "other records" : "no list";
            findings_.violated(records_agree, {now, host, what});
        }
        if (replica.whole) check_replica(host, replica, now);
    }
}

void RecordLoad::check_replica(std::uint32_t host, const Replica& replica, Duration now) {
    check_fields(host, replica, now);
    for (const auto& [number, fate] : removed_) {
        if (fate != Fate::done) continue;
        findings_.looked(removed_stay);
        if (!replica.records.contains(removed_key(number))) continue;
        findings_.violated(removed_stay, {now, host, removed_key(number)});
    }
    const auto count = replica.records.find(count_key);
    const auto sum = static_cast<std::uint64_t>(
        count == replica.records.end() ? 0 : number_in(count->second.first));
    findings_.looked(changes_are_kept);
    if (sum >= counted_ && sum <= counted_ + unsure_) return;
    findings_.violated(changes_are_kept, {now, host,
                                          "the count is " + std::to_string(sum) + ", " +
                                              std::to_string(counted_) + " were acknowledged"});
}

void RecordLoad::check_fields(std::uint32_t host, const Replica& replica, Duration now) {
    for (const auto& [number, fate] : fields_) {
        if (fate == Fate::unsure) continue;
        const auto record = replica.records.find(key_of_field(number));
        const auto* fields =
            record == replica.records.end() ? nullptr : record->second.first.as<Value::Map>();
        const std::string name = "f" + std::to_string(number);
        const bool is_there = fields != nullptr && fields->contains(name);
        findings_.looked(changes_are_kept);
        if (is_there == (fate == Fate::done)) continue;
        findings_.violated(changes_are_kept,
                           {now, host, name + (is_there ? " was refused" : " is missing")});
    }
}

}  // namespace starling::sim
