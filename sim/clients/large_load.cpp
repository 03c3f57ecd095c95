#include "sim/clients/large_load.hpp"

#include "base/limits.hpp"
#include "node/calls/events.hpp"
#include "node/calls/state.hpp"
#include "sim/plan/deadlines.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* large_values_are_whole = "large_values_are_whole";
constexpr const char* large_values_are_kept = "large_values_are_kept";

constexpr std::uint64_t large_stream = 0x6c726700ULL << 32U;
constexpr Duration large_reads_take = 6s;  // because a node may have to fetch the values

}  // namespace

LargeLoad::LargeLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, large_stream), Rng(setup.seed, large_stream - 1),
                 {"large"}),
      resumed_within_(resumed_within(plan)) {
    if (setup.rate == 0) return;
    expect({large_values_are_whole, large_values_are_kept});
    for (const Fault& fault : plan.faults) {
        if (forgets(fault.kind)) loser_ = fault.host;
    }
    after(std::max(setup.until, setup.survey_at - large_reads_take), [this] { read_everywhere(); });
}

// Most values have one or two pieces, and some need several commits. No two pieces are equal.
Value LargeLoad::draw_value(std::size_t number) {
    const std::size_t pieces = rng_.chance(1, 8) ? 6 : 1;
    std::string text(limits::value_bytes + rng_.below(pieces * limits::blob_piece_bytes), '.');
    for (std::size_t at = 0; at < text.size(); at += 256)
        text[at] = static_cast<char>('a' + rng_.below(26));
    return Value::List{number, std::move(text)};
}

void LargeLoad::add_task(std::uint64_t number) {
    const auto carrier = static_cast<Carrier>(number % 3);
    items_.push_back({carrier, "large/" + std::to_string(number), {}, draw_value(number)});
    const std::uint32_t host = any_host();
    carrier == Carrier::task ? offer(host, number) : write(host, number);
    after(rng_.between(0s, 3s), [this, number] { read(any_host(), number); });
}

void LargeLoad::write(std::uint32_t host, std::size_t number) {
    Item& item = items_[number];
    const bool is_key = item.carrier == Carrier::key;
    if (is_key && rng_.chance(1, 3)) {
        item.draft = draw_value(number);
        if (rng_.chance(1, 2)) item.value = number;
        ask(host, node::WriteAsk{{WriteStep::set(item.name, item.draft)}}, [](const auto&) {});
    }
    node::WriteAsk request{{is_key ? WriteStep::set(item.name, item.value)
                                   : WriteStep::publish({.type = item.name, .data = item.value})}};
    if (rng_.chance(1, 2)) request.options.copies = 2;
    ++counts_.puts;
    ask(host, request, [this, host, number](const Result<Written>& written) {
        ++(written ? counts_.answered : counts_.failed);
        items_[number].is_owed = written && (written->copies > 1 || host != loser_);
    });
}

void LargeLoad::offer(std::uint32_t host, std::size_t number) {
    Item& item = items_[number];
    item.draft = draw_value(number);
    const TaskOffer task{.skill = "large",
                         .payload = item.draft,
                         .key = item.name,
                         .attempts = 16,
                         .backoff_max = 300ms};
    ++counts_.tasks;
    ask(host, node::TaskOfferAsk{task}, [this, number](const Result<TaskInfo>& info) {
        ++(info ? counts_.answered : counts_.failed);
        if (info && std::max(now_, setup_.healed_at) + resumed_within_ <= setup_.survey_at)
            items_[number].is_owed = true;
    });
}

void LargeLoad::on_news(std::uint32_t host, const node::AssignmentNews& news) {
    if (news.stop != TaskStop::none) return;
    const Assignment& task = news.assignment;
    const auto item = std::ranges::find(items_, task.key, &Item::name);
    const bool is_whole = item != items_.end() && task.payload == item->draft;
    check(large_values_are_whole, is_whole, host, task.key + " has another payload");
    if (!is_whole) return;
    after({}, [this, host, finish = node::TaskFinishAsk{task.award, item->value}] {
        ask(host, finish, [](const auto&) {});
    });
}

void LargeLoad::read_everywhere() {
    for (std::size_t number = 0; number < items_.size(); ++number) {
        for (std::uint32_t host = 0; host < clients_->hosts(); ++host) {
            if (!items_[number].is_owed || clients_->state_of(host) != ProcessState::running)
                continue;
            items_[number].unread[host] = "no response";
            read(host, number);
        }
    }
}

// A missing value is read as null.
void LargeLoad::read(std::uint32_t host, std::size_t number) {
    const auto get = [&](const auto& request, auto value_in) {
        ask(host, request, [this, host, number, value_in](const auto& response) {
            on_read(host, number, response.map(value_in));
        });
    };
    const Item& item = items_[number];
    if (item.carrier == Carrier::key) {
        get(node::GetAsk{item.name, {}}, [](const EntryPage& page) {
            return page.entries.empty() ? Value() : page.entries.front().value();
        });
    } else if (item.carrier == Carrier::event) {
        get(node::EventsAsk{{.type = item.name, .since_ms = 0, .by_time = true}},
            [](const EventPage& page) {
                return page.events.empty() ? Value() : page.events.front().data;
            });
    } else {
        get(node::TaskShowAsk{item.name},
            [](const TaskInfo& task) { return task.result.value_or(Value()); });
    }
}

void LargeLoad::on_read(std::uint32_t host, std::size_t number, const Result<Value>& value) {
    Item& item = items_[number];
    if (value && !value->is_null()) {
        const bool is_draft = item.carrier == Carrier::key && *value == item.draft;
        check(large_values_are_whole, is_draft || *value == item.value, host,
              item.name + " has a value that was not written");
        if (!is_draft) item.unread.erase(host);
    }
    if (!item.unread.contains(host)) return;
    item.unread[host] = value ? "it is missing or outdated" : value.error().name;
    after(500ms, [this, host, number] { read(host, number); });
}

void LargeLoad::conclude(Duration now) {
    now_ = now;
    for (const Item& item : items_) {
        if (!item.is_owed || (item.carrier == Carrier::event && setup_.has_dropped_events()))
            continue;
        findings_.looked(large_values_are_kept);
        for (const auto& [host, reason] : item.unread)
            findings_.violated(large_values_are_kept, {now, host, item.name + ": " + reason});
    }
}

}  // namespace starling::sim
