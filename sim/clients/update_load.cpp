#include "sim/clients/update_load.hpp"

#include "base/protocol.hpp"
#include "node/calls/upgrade.hpp"
#include "sim/plan/deadlines.hpp"

#include <algorithm>
#include <array>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* counters_agree = "counters_agree";

constexpr std::uint64_t update_pace_stream = 0x75706400ULL << 32U;
constexpr std::uint64_t update_choice_stream = 0x75706401ULL << 32U;
constexpr std::string_view update_prefix = "update/";
constexpr std::string_view witness_suffix = "/witness";
constexpr std::array<std::string_view, 4> shape_names{"list/", "map/", "record/", "counter/"};
constexpr std::uint32_t changes_per_round = 3;
constexpr std::uint32_t changes_per_key = 3 * changes_per_round;
constexpr Duration update_round_max = 1500ms;
// A fault should often begin between the first set and the changes.
constexpr Duration record_rests_max = 6s;
constexpr Duration voters_change_within = 3s;

// The numbers of the changes of a record.
constexpr std::uint32_t record_delete = 0;
constexpr std::uint32_t record_write = 1;
constexpr std::uint32_t record_rewrite = 2;

Value map_of_todos() {
    std::map<std::string, Value::Map> todos;
    for (std::uint32_t number = 0; number < changes_per_key; ++number)
        todos[robot_field(number)][todo_field(number)] = true;
    Value::Map robots;
    for (auto& [name, fields] : todos) robots[name] = std::move(fields);
    return Value::Map{{"robots", std::move(robots)}};
}

// Sets the value that was read, with one more field.
WriteStep set_with_field(const Entry& entry, const std::string& field) {
    const Value before = entry.value();
    const auto* kept = entry.type == KeyType::last_writer ? before.as<Value::Map>() : nullptr;
    Value::Map fields = kept == nullptr ? Value::Map{} : *kept;
    if (!before[done_field(record_write)].is_null()) fields[done_field(record_write)] = true;
    fields[field] = true;
    return WriteStep::set(entry.key, std::move(fields), entry.type);
}

}  // namespace

UpdateLoad::UpdateLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, update_pace_stream)),
      rng_(setup.seed, update_choice_stream) {
    if (setup.rate == 0) return;
    expect_changes(findings);
    expect({counters_agree});
    for (std::uint32_t host = 0; host < plan.nodes; ++host) hosts_.push_back(host);
    const Duration recovery = setup.handled_within;
    unquiet_[{}] = plan.network.loss > 0 ? loss_end(plan) + recovery : 64 * longest_way(plan);
    for (const Fault& fault : plan.faults) {
        unquiet_[fault.at] = std::max(unquiet_[fault.at], fault.at + fault.lasts + recovery);
        if (fault.kind == FaultKind::return_disk)
            clone_ = *std::ranges::find(plan.faults, FaultKind::restore_disk, &Fault::kind);
        if (ends_membership(fault.kind) || fault.kind == FaultKind::retire)
            std::erase(hosts_, fault.host);
    }
    if (hosts_.empty()) setup_.rate = 0;
}

template <class Ask, class Then>
bool UpdateLoad::ask(std::uint32_t host, const Ask& request, Then then) {
    const auto call = clients_->call(host, node::request_bytes(request));
    if (!call) return false;
    calls_[{host, *call}] = [this, then = std::move(then)](ByteView body, Duration now) {
        then(node::answer_from<typename Ask::Answer>(decoder_, body), now);
    };
    return true;
}

std::uint32_t UpdateLoad::any_host() {
    return hosts_[rng_.below(hosts_.size())];
}

void UpdateLoad::work(Duration now, Clients& clients) {
    // The homes of keys move with the voters, which also change without a fault.
    if (const Duration changed = clients.voters_changed_at(); changed > Duration{})
        unquiet_.emplace(changed - voters_change_within, changed + voters_change_within);
    while (is_due(now)) begin(pace_.take(), now);
    while (!timers_.empty() && timers_.begin()->first <= now)
        timers_.extract(timers_.begin()).mapped()(now);
}

void UpdateLoad::begin(std::uint64_t number, Duration now) {
    // A record has the fewest writes, so it comes most often.
    constexpr std::array shapes{KeyShape::list,   KeyShape::record,  KeyShape::map,
                                KeyShape::record, KeyShape::counter, KeyShape::record};
    const KeyShape shape = shapes.at(number % shapes.size());
    std::string name(update_prefix);
    name.append(shape_names.at(static_cast<std::size_t>(shape))).append(std::to_string(number));
    Key& key = keys_[name] = {name, shape};
    if (shape == KeyShape::list) return plan_rounds(key, &UpdateLoad::update, now);
    if (shape == KeyShape::counter) return plan_rounds(key, &UpdateLoad::count, now);
    if (shape == KeyShape::map) {
        set_base(key, map_of_todos());
        return plan_rounds(key, &UpdateLoad::patch, now);
    }
    if (rng_.chance(1, 4)) key.type = KeyType::multi_value;
    set_base(key, Value::Map{{todo_field(0), true}});
    plan_race(key, now);
}

void UpdateLoad::set_base(Key& key, Value value) {
    const WriteStep step = WriteStep::set(key.name, std::move(value), key.type);
    const auto note = [&key](const Result<Written>& written, Duration) {
        if (written) key.base = written->version;
    };
    if (ask(any_host(), node::WriteAsk{{step}}, note)) ++counts_.edits;
}

void UpdateLoad::plan_rounds(Key& key, Step step, Duration now) {
    for (std::uint32_t number = 0; number < changes_per_key; ++number) {
        if (number % changes_per_round == 0) now += rng_.between({}, update_round_max);
        plan_step(key, number, step, now);
    }
}

void UpdateLoad::plan_race(Key& key, Duration now) {
    const Duration at = now + rng_.between({}, record_rests_max);
    const auto soon = [&] { return rng_.chance(1, 4) ? at + rng_.between({}, 200ms) : at; };
    plan_step(key, record_delete, &UpdateLoad::delete_record, soon());
    plan_step(key, record_write, &UpdateLoad::write_record, soon());
    if (rng_.chance(1, 2)) return;
    plan_step(key, record_rewrite, &UpdateLoad::rewrite_record,
              at + rng_.between({}, record_rests_max));
}

void UpdateLoad::plan_step(Key& key, std::uint32_t number, Step step, Duration at) {
    if (at >= setup_.until) return;
    timers_.emplace(at, [this, &key, number, step](Duration now) {
        read({&key, number, any_host(), now}, step);
    });
}

void UpdateLoad::read(const Job& job, Step step) {
    ask(job.host, node::GetAsk{job.key->name, {}},
        [this, job, step](const Result<EntryPage>& page, Duration now) {
            if (!page || now >= setup_.until) return;
            (this->*step)(job, page->entries.empty() ? Entry{} : page->entries.front(), now);
        });
}

void UpdateLoad::update(const Job& job, const Entry& entry, Duration now) {
    const Value value = entry.value();
    const auto* before = value["sold"].as<Value::List>();
    Value::List sold = before == nullptr ? Value::List{} : *before;
    sold.emplace_back(std::int64_t{job.number});
    WriteStep step = WriteStep::set(job.key->name, Value::Map{{"sold", std::move(sold)}});
    step.if_version = entry.version;
    send(job, {{step}, {.agent = "seller", .waited = now - job.began + Duration{1}}}, {}, now);
}

// The paths are disjoint only if their parents exist.
void UpdateLoad::patch(const Job& job, const Entry& entry, Duration now) {
    if (entry.values.empty()) return;
    const Value::Map robot{{todo_field(job.number), Value()}, {done_field(job.number), true}};
    const Value::Map robots{{robot_field(job.number), robot}};
    send(job, {{WriteStep::patch(entry.key, Value::Map{{"robots", robots}})}}, {}, now);
}

void UpdateLoad::delete_record(const Job& job, const Entry& entry, Duration now) {
    if (entry.values.empty()) return;
    WriteStep step = WriteStep::del(entry.key);
    const bool is_conditional = entry.version == job.key->base && rng_.chance(1, 2);
    if (is_conditional) step.if_version = entry.version;
    send(job, {{step}, {.local = rng_.chance(3, 4)}},
         {.is_delete = true, .saw_only_base = is_conditional}, now);
}

// The condition proves that the write has not seen the delete.
void UpdateLoad::write_record(const Job& job, const Entry& entry, Duration now) {
    if (entry.values.empty()) return;
    const std::string field = done_field(job.number);
    const bool patches = entry.type == KeyType::last_writer && rng_.chance(1, 2);
    WriteStep step = patches ? WriteStep::patch(entry.key, Value::Map{{field, true}})
                             : set_with_field(entry, field);
    step.if_version = entry.version;
    send(job, {{step}, {.local = rng_.chance(3, 4)}}, {}, now);
}

void UpdateLoad::rewrite_record(const Job& job, const Entry& entry, Duration now) {
    if (!entry.value()[done_field(record_write)].is_null()) write_record(job, entry, now);
}

void UpdateLoad::count(const Job& job, const Entry& entry, Duration now) {
    const std::string& name = job.key->name;
    const std::string witness = name + std::string(witness_suffix);
    if (job.number >= changes_per_round && job.number % changes_per_round == 0) {
        return send(job, {{WriteStep::del(name), WriteStep::del(witness)}},
                    {.is_delete = true, .seen_sum = entry.sum}, now);
    }
    const std::int64_t amount = amount_of_addition(job.number);
    send(job, {{WriteStep::add(name, amount), WriteStep::insert(witness, amount)}}, {}, now);
}

void UpdateLoad::send(const Job& job, const node::WriteAsk& request, SentChange change,
                      Duration now) {
    const auto note = [this, job](const Result<Written>& written, Duration later) {
        ++(written ? counts_.answered : counts_.failed);
        Sent& sent = job.key->sent.at(job.number);
        sent.change.ended = later;
        if (clone_ && later < kept_at(*clone_)) sent.change.is_set_aside = false;
        if (written && later <= setup_.until) sent.version = written->version;
        if (written || written.error().changed != Changed::no) return;
        job.key->sent.erase(job.number);
        if (job.key->shape == KeyShape::list && written.error().name == "conflict")
            read(job, &UpdateLoad::update);
    };
    if (!ask(job.host, request, note)) return;
    ++counts_.edits;
    change.number = job.number;
    change.began = now;
    change.is_set_aside = clone_ && job.host == clone_->host && now <= clone_->at;
    job.key->sent[job.number] = {change};
}

void UpdateLoad::survey(Duration /*now*/, Clients& /*clients*/) {
    for (const std::uint32_t host : hosts_) {
        list_keys(host, {});
        list_conflicts(host, {});
    }
}

void UpdateLoad::list_keys(std::uint32_t host, const std::string& after) {
    ask(host, node::ListAsk{std::string(update_prefix), after},
        [this, host](const Result<EntryPage>& page, Duration) {
            if (!page) return;
            Replica& replica = replicas_[host];
            for (const Entry& entry : page->entries) {
                ShownKey& shown = replica.keys[entry.key.substr(0, entry.key.find(witness_suffix))];
                shown.values.insert(shown.values.end(), entry.values.begin(), entry.values.end());
                shown.sum += entry.sum;
            }
            if (page->more) return list_keys(host, page->last);
            ++replica.whole_listings;
        });
}

void UpdateLoad::list_conflicts(std::uint32_t host, const std::string& after) {
    ask(host, node::ContestsAsk{std::string(update_prefix), after},
        [this, host](const Result<ContestPage>& page, Duration) {
            if (!page) return;
            Replica& replica = replicas_[host];
            for (const Contest& contest : page->contests) {
                std::vector<Rival>& listed = replica.keys[contest.key].listed;
                listed.insert(listed.end(), contest.values.begin(), contest.values.end());
            }
            if (page->more) return list_conflicts(host, page->last);
            ++replica.whole_listings;
        });
}

void UpdateLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                           Duration now) {
    if (const auto found = calls_.extract({host, call})) found.mapped()(body, now);
}

void UpdateLoad::on_crash(std::uint32_t host) {
    drop_calls(calls_, host);
}

ChangedKey UpdateLoad::account_of(const Key& key) const {
    ChangedKey account{key.name, key.shape};
    Duration from = Duration::max();
    Duration to{};
    for (const auto& [number, sent] : key.sent) {
        account.changes.emplace_back(sent.change).must_be_kept =
            !sent.version.empty() && !setup_.may_be_gone(sent.version);
        from = std::min(from, sent.change.began);
        to = std::max(to, sent.change.ended);
    }
    account.is_calm = std::ranges::none_of(
        unquiet_, [&](const auto& time) { return time.first <= to && time.second >= from; });
    return account;
}

void UpdateLoad::conclude(Duration now) {
    for (const auto& [name, key] : keys_) {
        const ChangedKey account = account_of(key);
        std::optional<std::int64_t> sum;
        for (auto& [host, replica] : replicas_) {
            if (replica.whole_listings < 2) continue;
            const ShownKey& shown = replica.keys[name];
            check_changes(account, shown, host, now, findings_);
            if (key.shape != KeyShape::counter) continue;
            findings_.looked(counters_agree);
            if (std::exchange(sum, shown.sum).value_or(shown.sum) != shown.sum)
                findings_.violated(counters_agree, {now, host, name});
        }
    }
}

}  // namespace starling::sim
