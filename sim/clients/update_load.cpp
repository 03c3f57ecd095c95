#include "sim/clients/update_load.hpp"

#include "node/kit/public_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

constexpr const char* updates_are_kept = "updates_are_kept";
constexpr const char* updates_are_atomic = "updates_are_atomic";

constexpr std::uint64_t update_pace_stream = 0x75706400ULL << 32U;
constexpr std::uint64_t update_choice_stream = 0x75706401ULL << 32U;
constexpr std::uint64_t update_rounds_per_key = 8;
constexpr int updates_per_round = 3;

// A mesh that is being upgraded does not take turns yet.
LoadSetup unless_upgraded(LoadSetup setup, const Plan& plan) {
    if (std::ranges::count(plan.faults, FaultKind::upgrade, &Fault::kind) > 0) setup.rate = 0;
    return setup;
}

void add_numbers(std::set<Bytes>& all, const Value& value) {
    if (const auto* numbers = value["sold"].as<Value::List>()) all.merge(ordered(*numbers));
}

}  // namespace

UpdateLoad::UpdateLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : PacedLoad(unless_upgraded(setup, plan), findings, Pace(setup, update_pace_stream)),
      rng_(setup.seed, update_choice_stream),
      is_calm_(plan.faults.empty() && plan.network.loss == 0) {
    if (setup_.rate == 0) return;
    expect({updates_are_kept});
    if (is_calm_) expect({updates_are_atomic});
}

template <class Ask, class Then>
void UpdateLoad::ask(std::uint32_t host, const Ask& request, Then then) {
    const auto call = clients_->call(host, node::request_bytes(request));
    if (!call) return;
    calls_[{host, *call}] = [this, then = std::move(then)](ByteView body, Duration now) {
        then(node::answer_from<typename Ask::Answer>(decoder_, body), now);
    };
}

void UpdateLoad::work(Duration now, Clients& clients) {
    while (is_due(now)) {
        const std::string key = "till/" + std::to_string(pace_.take() / update_rounds_per_key);
        for (int each = 0; each < updates_per_round; ++each) {
            ++counts_.edits;
            read({static_cast<std::uint32_t>(rng_.below(clients.hosts())), key, ++last_number_,
                  now});
        }
    }
}

void UpdateLoad::read(const Update& update) {
    ask(update.host, node::GetAsk{update.key, {}},
        [this, update](const Result<EntryPage>& page, Duration now) {
            if (page && now < setup_.until) write(update, *page, now);
        });
}

void UpdateLoad::write(const Update& update, const EntryPage& page, Duration now) {
    const Entry entry = page.entries.empty() ? Entry{} : page.entries.front();
    const Value value = entry.value();
    const auto* before = value["sold"].as<Value::List>();
    Value::List sold = before == nullptr ? Value::List{} : *before;
    sold.emplace_back(update.number);
    WriteStep step = WriteStep::set(update.key, Value::Map{{"sold", std::move(sold)}});
    step.if_version = entry.version;
    const WriteOptions options{.agent = "seller", .waited = now - update.began + Duration{1}};
    ask(update.host, node::WriteAsk{{step}, options},
        [this, update](const Result<Written>& written, Duration later) {
            if (!written && written.error().name == "conflict") return read(update);
            if (written && later <= setup_.until)
                keys_[update.key].versions[update.number] = written->version;
        });
}

void UpdateLoad::survey(Duration /*now*/, Clients& /*clients*/) {
    for (auto& entry : keys_) {
        const std::string& name = entry.first;
        Key& key = entry.second;
        ask(0, node::GetAsk{name, {}}, [&key](const Result<EntryPage>& page, Duration) {
            if (!page) return;
            ++key.looks;
            for (const Entry& each : page->entries) add_numbers(key.in_value, each.value());
        });
        ask(0, node::ContestsAsk{name, {}, 1},
            [&name, &key](const Result<ContestPage>& page, Duration) {
                if (!page) return;
                ++key.looks;
                if (page->contests.empty() || page->contests.front().key != name) return;
                for (const Rival& each : page->contests.front().values)
                    add_numbers(key.listed, each.value);
            });
    }
}

void UpdateLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                           Duration now) {
    if (const auto found = calls_.extract({host, call})) found.mapped()(body, now);
}

void UpdateLoad::conclude(Duration now) {
    for (const auto& [name, key] : keys_) {
        for (const auto& [number, version] : key.versions) {
            if (key.looks < 2 || setup_.may_be_gone(version)) continue;
            const Bytes bytes = value_bytes(Value(number));
            const std::string lack = name + " lacks " + std::to_string(number);
            findings_.looked(updates_are_kept);
            if (is_calm_) findings_.looked(updates_are_atomic);
            if (key.in_value.contains(bytes)) continue;
            if (is_calm_) findings_.violated(updates_are_atomic, {now, 0, lack});
            if (!key.listed.contains(bytes)) findings_.violated(updates_are_kept, {now, 0, lack});
        }
    }
}

}  // namespace starling::sim
