#include "sim/clients/wall_load.hpp"

#include "auction/task/view.hpp"
#include "node/calls/policy.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/groups/records/group_records.hpp"
#include "sim/plan/deadlines.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* accepted_work_ends = "accepted_work_ends";
constexpr const char* losses_are_reported = "losses_are_reported";
constexpr const char* disk_values_agree = "disk_values_agree";

constexpr std::uint64_t wall_pace_stream = 0x77616c00ULL << 32U;
constexpr std::uint64_t wall_draw_stream = 0x77616c01ULL << 32U;
constexpr const char* wall_name = "wall";  // of the skill and the group
constexpr const char* wall_event_type = "wall/event";
constexpr const char* wall_subtask = "part";
constexpr std::uint32_t wall_offers_per_host = 12;  // two more than its pool holds
constexpr std::uint32_t wall_documents = 4;
constexpr std::size_t wall_text_bytes = 2000;

// Both batches of seven nodes fit into finished_tasks with their subtasks.
Value wall_policy() {
    using Map = Value::Map;
    return Map{{"storage", Map{{"tasks", 10}, {"finished_tasks", 400}}},
               {"records", Map{{"wall/", Map{{"storage", "disk"}}}}}};
}

TaskOffer wall_offer(bool is_parent) {
    return {.skill = wall_name, .payload = is_parent, .backoff_min = 20ms, .backoff_max = 300ms};
}

std::string wall_document(std::uint64_t number) {
    return "wall/" + std::to_string(number % wall_documents);
}

Value wall_value_in(const EntryPage& page) {
    return page.entries.empty() ? Value() : page.entries.front().value();
}

}  // namespace

WallLoad::WallLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, wall_pace_stream), Rng(setup.seed, wall_draw_stream),
                 {wall_name}),
      patience_(resumed_within(plan)),
      forgets_a_disk_(forgets_a_disk(plan)) {
    if (setup.rate == 0) return;
    expect({accepted_work_ends, losses_are_reported, disk_values_agree});
    after(setup.from, [this] { apply_policy(); });
    after(setup.from, [this] { keep_consumer(); });
    after(rng_.between(setup.from, std::max(setup.from, setup.healed_at)),
          [this] { offer_batch(); });
    after(setup.healed_at + setup.from, [this] { offer_batch(); });
}

void WallLoad::apply_policy() {
    const node::WriteAsk apply{{node::policy_replacement(wall_policy())}};
    ask(any_host(), apply, [this](const Result<Written>& written) {
        const bool is_applied = written || written.error().changed == Changed::yes;
        if (!is_applied) after(workers_return, [this] { apply_policy(); });
    });
}

void WallLoad::add_task(std::uint64_t number) {
    publish(any_host(), number);
    if (number % 4 == 0) change_document(any_host(), number / 4);
    if (number % 4 == 1 && !done_keys_.empty()) {
        const std::size_t done = rng_.below(done_keys_.size());
        offer(any_host(), done_keys_[done]);
    }
}

// ------------------------------------------------------------------------------------------ tasks

void WallLoad::offer_batch() {
    const std::string batch = "wall-" + std::to_string(++batches_) + "-";
    for (std::uint32_t number = 0; number < wall_offers_per_host * clients_->hosts(); ++number)
        offer(number % clients_->hosts(), batch + std::to_string(number));
}

void WallLoad::offer(std::uint32_t host, const std::string& key) {
    TaskOffer task = wall_offer(true);
    task.key = key;
    ++counts_.tasks;
    ask(host, node::TaskOfferAsk{task}, [this, key](const Result<TaskInfo>& info) {
        ++(info ? counts_.answered : counts_.failed);
        if (info && keys_.emplace(info->id, key).second) progress_at_ = now_;
    });
}

// A parent works first, so that the whole batch is in the pools when the subtasks come.
void WallLoad::on_news(std::uint32_t host, const node::AssignmentNews& news) {
    if (news.stop != TaskStop::none) return;
    const Award& award = news.assignment.award;
    if (news.assignment.payload != Value(true)) return finish(host, award);
    after(500ms, [this, host, award] {
        const node::WaitOpenAsk open{award, TaskWait::subtask(wall_subtask, wall_offer(false))};
        ask(host, open, [this, host, award](const Result<WaitReport>& report) {
            report && report->counts ? await_subtask(host, award) : give_back(host, award);
        });
    });
}

void WallLoad::await_subtask(std::uint32_t host, const Award& award) {
    ask(host, node::WaitsAwaitAsk{award, {wall_subtask}, {.idle = true}},
        [this, host, award](const Result<WaitReport>& report) {
            const bool has_ended = report && report->counts && !report->steps.empty();
            has_ended ? finish(host, award) : give_back(host, award);
        });
}

void WallLoad::finish(std::uint32_t host, const Award& award) {
    ask(host, node::TaskFinishAsk{award, std::string(wall_text_bytes, 'r')},
        [this, task = award.task](const Result<TaskReport>& report) {
            if (!report || !report->counts || !ended_.insert(task).second) return;
            progress_at_ = now_;
            if (const auto key = keys_.find(task); key != keys_.end())
                done_keys_.push_back(key->second);
        });
}

// Frees the slot, and uses no attempt if the run still counts.
void WallLoad::give_back(std::uint32_t host, const Award& award) {
    ask(host, node::TaskFailAsk{award, "the handler stopped", true, workers_return},
        [](const auto&) {});
}

// ----------------------------------------------------------------------------------------- events

// The consumer stays until the group exists, and returns when the mesh has healed.
void WallLoad::keep_consumer() {
    after(workers_return, [this] { keep_consumer(); });
    const bool is_wanted = !has_group_ || now_ >= setup_.healed_at;
    if (consumer_ && !is_wanted) unfollow(*std::exchange(consumer_, std::nullopt));
    if (consumer_ || !is_wanted) return;
    const std::uint32_t host = any_host();
    GroupOptions options{.group = wall_name, .type = wall_event_type, .since_ms = 0};
    options.batch = 32;
    consumer_ = follow(host, node::GroupServeAsk{options}, [this, host](ByteView body, bool last) {
        const auto work = node::answer_from<GroupWork>(decoder_, body);
        if (work && !work->events.empty()) on_delivery(host, *work);
        if (last) consumer_.reset();
    });
}

void WallLoad::drop_runs(std::uint32_t host) {
    if (consumer_ && consumer_->first == host) consumer_.reset();
}

void WallLoad::on_delivery(std::uint32_t host, const GroupWork& work) {
    for (const CloudEvent& event : work.events) {
        const bool is_new = event.type == wall_event_type
                                ? handled_.insert(number_in(event.data)).second
                                : gaps_.emplace(event.id, number_in(event.data["count"])).second;
        if (is_new) delivered_at_ = now_;
    }
    after({}, [this, host, id = work.id] {
        ask(host, node::GroupReportAsk{{.id = id}}, [](const auto&) {});
    });
}

// An event is owed to the groups that its publisher's node knows.
void WallLoad::publish(std::uint32_t host, std::uint64_t number) {
    const node::GetAsk group{node::group_key(wall_name), {}};
    ask(host, group, [this, host, number](const Result<EntryPage>& page) {
        if (!page || page->entries.empty()) return;
        has_group_ = true;
        const Value data = Value::List{number, std::string(wall_text_bytes, 'e')};
        const node::WriteAsk write{{WriteStep::publish({.type = wall_event_type, .data = data})}};
        ++counts_.edits;
        after({}, [this, host, number, write] {
            ask(host, write, [this, number](const Result<Written>& written) {
                if (written) published_[number] = written->version;
            });
        });
    });
}

// ------------------------------------------------------------------------------------------- keys

void WallLoad::change_document(std::uint32_t host, std::uint64_t number) {
    const std::string key = wall_document(rng_.below(wall_documents));
    WriteStep step = WriteStep::patch(key, Value::Map{{"patch", number}});
    step.condition = ".text != null";
    if (rng_.chance(1, 3)) {
        const std::string text = std::to_string(number) + std::string(wall_text_bytes, 't');
        step = WriteStep::set(key, Value::Map{{"text", text}});
    }
    ++counts_.puts;
    ask(host, node::WriteAsk{{step}}, [](const auto&) {});
}

// ---------------------------------------------------------------------------------------- the end

void WallLoad::survey(Duration /*now*/, Clients& clients) {
    std::vector<std::uint32_t> running;
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        if (clients.state_of(host) == ProcessState::running) running.push_back(host);
    }
    for (const std::uint32_t host : running) {
        for (std::uint64_t number = 0; number < wall_documents; ++number) {
            const std::string key = wall_document(number);
            auto& read = documents_[key];
            read.emplace(host, failure(ErrorCode::failed, "value_unavailable", "no answer", ""));
            ask(host, node::GetAsk{key, {}}, [&read, host](const Result<EntryPage>& page) {
                read.at(host) = page.map(wall_value_in);
            });
        }
    }
    for (const auto& each : running.empty() ? decltype(keys_)() : keys_) {
        ask(running[rng_.below(running.size())], node::TaskShowAsk{each.first},
            [this, id = each.first](const Result<TaskInfo>& info) {
                if (!info && info.error().name == "task_not_found") unfinished_[id] = "unknown";
                if (info && !auction::is_final(info->state)) unfinished_[id] = info->why;
            });
    }
}

void WallLoad::conclude(Duration now) {
    if (setup_.rate == 0) return;
    check_tasks(now);
    check_events(now);
    if (!forgets_a_disk_) check_documents(now);  // that disk may have had the only copy
}

void WallLoad::check_tasks(Duration now) {
    if (std::max(progress_at_, setup_.healed_at) + patience_ > setup_.survey_at) return;
    for (const auto& [id, key] : keys_) {
        findings_.looked(accepted_work_ends);
        if (const auto why = unfinished_.find(id); why != unfinished_.end())
            findings_.violated(accepted_work_ends,
                               {now, 0, key + " has not ended: " + why->second});
    }
}

void WallLoad::check_events(Duration now) {
    const Duration since = std::max({delivered_at_, setup_.healed_at, setup_.until});
    if (published_.empty() || since + setup_.handled_within > setup_.survey_at) return;
    std::uint64_t missing = 0;
    std::uint64_t reported = 0;
    for (const auto& [number, version] : published_) {
        if (!handled_.contains(number) && !setup_.may_be_gone(version)) ++missing;
    }
    for (const auto& [id, count] : gaps_) reported += count;
    findings_.looked(losses_are_reported);
    if (missing <= reported) return;
    findings_.violated(losses_are_reported,
                       {now, 0,
                        std::to_string(missing) + " events were not delivered, and gaps count " +
                            std::to_string(reported)});
}

void WallLoad::check_documents(Duration now) {
    for (const auto& [key, read] : documents_) {
        for (const auto& [host, value] : read) {
            findings_.looked(disk_values_agree);
            const Result<Value>& first = read.begin()->second;
            const bool is_whole = value && (value->is_null() || !(*value)["text"].is_null());
            if (is_whole && (!first || *value == *first)) continue;
            const std::string what = value ? " differs, or lacks its text" : " cannot be read";
            findings_.violated(disk_values_agree, {now, host, key + what});
        }
    }
}

}  // namespace starling::sim
