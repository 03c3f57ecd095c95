// Counts the work of one kind of operation on three simulated nodes, for scripts/measure/budgets.
//
//      work_counts SCENARIO      prints the totals of all nodes as JSON
//
// One operation is in flight at a time. The allocations include those of the simulated network,
// disks and clients, but not SQLite's.
#include "base/assert.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "sim/world/world.hpp"
#include "tests/node/tamper.hpp"

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <new>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace {

std::uint64_t& allocations() {
    static std::uint64_t count = 0;
    return count;
}

}  // namespace

// NOLINTBEGIN(cppcoreguidelines-no-malloc,cppcoreguidelines-owning-memory)
void* operator new(std::size_t size) {
    ++allocations();
    void* block = std::malloc(size);
    if (block == nullptr) std::abort();
    return block;
}

void operator delete(void* block) noexcept {
    std::free(block);
}

void operator delete(void* block, std::size_t /*size*/) noexcept {
    std::free(block);
}

// NOLINTEND(cppcoreguidelines-no-malloc,cppcoreguidelines-owning-memory)

namespace starling::sim::work_counts {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t warm_up_operations = 20;
constexpr std::uint64_t counted_operations = 200;
constexpr Duration serving_at = 5s;  // the mesh has formed by then
constexpr Duration operating_at = 8s;
constexpr std::size_t document_messages = 1300;  // about 200 kB
constexpr std::uint64_t set_elements = 5000;
constexpr std::uint64_t inserts_in_write = 50;
// With this room, a coordinator has 100 tasks of the backlog in memory, and a replica 400.
constexpr std::int64_t task_room = 100'000;
constexpr std::uint64_t backlog_tasks = 1000;
constexpr Duration settles_in = 30s;  // the work that follows the preparations
constexpr std::uint32_t client_host = 0;
constexpr std::uint32_t server_host = 1;

// Makes requests, and passes their responses to functions. A failed request aborts the program.
class Script final : public Workload {
public:
    template <class Response, class Request>
    void call(std::uint32_t host, const Request& request,
              std::function<void(const Response& response, bool last)> then = {}) {
        const auto listener = [this, then](ByteView body, bool last) {
            const auto response = node::answer_from<Response>(decoder_, body);
            STARLING_ASSERT(response.has_value());
            if (then) then(*response, last);
        };
        unsent_.push_back({host, node::request_bytes(request), listener});
    }

    [[nodiscard]] std::optional<Duration> next_time() const override {
        return unsent_.empty() ? next_start() : std::optional(Duration{0});
    }

    void act(Duration now, Clients& clients) override {
        if (const auto due = next_start(); due && now >= *due) starts.extract(*due).mapped()();
        for (Unsent& each : std::exchange(unsent_, {})) {
            const auto id = clients.call(each.host, std::move(each.request));
            STARLING_ASSERT(id.has_value());
            listeners_[{each.host, *id}] = std::move(each.listener);
        }
    }

    void on_answer(std::uint32_t host, CallId id, ByteView body, bool last,
                   Duration /*now*/) override {
        listeners_.at({host, id})(body, last);
        if (last) listeners_.erase({host, id});
    }

    void on_crash(std::uint32_t /*host*/) override { std::abort(); }

    void conclude(Duration /*now*/) override {}

    [[nodiscard]] LoadCounts counts() const override { return {}; }

    std::map<Duration, std::function<void()>> starts;  // by their time

private:
    [[nodiscard]] std::optional<Duration> next_start() const {
        return starts.empty() ? std::nullopt : std::optional(starts.begin()->first);
    }

    using Listener = std::function<void(ByteView body, bool last)>;

    struct Unsent {
        std::uint32_t host = 0;
        Bytes request;
        Listener listener;
    };

    Decoder decoder_;
    std::vector<Unsent> unsent_;
    std::map<std::pair<std::uint32_t, CallId>, Listener> listeners_;
};

Plan quiet_plan() {
    Plan plan;
    plan.seed = 1;
    plan.nodes = 3;
    plan.duration = 300s;
    return plan;
}

Value chat_history() {
    Value::List messages;
    for (std::size_t number = 0; number < document_messages; ++number) {
        messages.emplace_back(
            Value::Map{{"role", "user"}, {"text", std::to_string(number) + std::string(130, 'v')}});
    }
    return messages;
}

class Scenario {
public:
    explicit Scenario(std::string_view kind) {
        world_.engage(script_);
        if (kind == "set") {
            operation_ = [this] { set(std::string(100, 'v')); };
        } else if (kind == "large_set") {
            operation_ = [this, document = chat_history()] { set(document); };
            counted_ = counted_operations / 10;
        } else if (kind == "insert") {
            fill_set();
            operation_ = [this] { write({WriteStep::insert("urls", url(set_elements + done_))}); };
        } else if (kind == "event") {
            script_.starts[serving_at] = [this] { consume(); };
            operation_ = [this] { publish(); };
        } else if (kind == "task") {
            script_.starts[serving_at] = [this] { work(); };
            operation_ = [this] { offer(); };
        } else if (kind == "backlog_offer") {
            fill_backlog();
            operation_ = [this] { queue([this] { on_done(); }); };
        } else if (kind == "backlog_second") {
            fill_backlog();
            idle_ = [this] { world_.run_until(world_.now() + 1s); };
            counted_ = 120;  // the longest period of a waiting task
        } else if (kind == "idle_tick") {
            idle_ = [this] { tick(); };
        }
        STARLING_ASSERT(idle_ != nullptr || operation_ != nullptr);
        if (preparations_.empty()) {
            prepare();
        } else {
            script_.starts[serving_at] = [this] { prepare(); };
        }
        while (!start_) {
            STARLING_ASSERT(world_.now() < world_.plan().duration);
            world_.run_until(world_.now() + 100ms);
        }
        world_.run_until(*start_);
    }

    [[nodiscard]] std::uint64_t counted() const { return counted_; }

    void run(std::uint64_t operations) {
        const std::uint64_t wanted = done_ + operations;
        while (done_ < wanted) {
            STARLING_ASSERT(world_.now() < world_.plan().duration);
            if (idle_) {
                idle_();
                ++done_;
            } else {
                world_.run_until(world_.now() + 100us);
            }
        }
    }

    [[nodiscard]] std::map<std::string, std::uint64_t> totals() const {
        std::map<std::string, std::uint64_t> all{{"operations", done_},
                                                 {"frames", world_.network().counts().frames}};
        for (std::uint32_t number = 0; number < world_.plan().nodes; ++number) {
            const Host& host = world_.host(number);
            all["syncs"] += host.disk().syncs();
            all["turns"] += host.counts().turns;
            all["ticks"] += Tamper<node::NodeCore>::parts_of(*host.core()).wakeups.ticks();
        }
        return all;
    }

private:
    void on_done() {
        ++done_;
        operation_();
    }

    void write(std::vector<WriteStep> steps) {
        script_.call<Written>(client_host, node::WriteAsk{std::move(steps)},
                              [this](const Written& /*written*/, bool /*last*/) { on_done(); });
    }

    void set(Value value) {
        write({WriteStep::set("key/" + std::to_string(done_), std::move(value))});
    }

    // Makes the preparations one after another, and then schedules the first operation.
    void prepare() {
        if (prepared_ < preparations_.size()) return preparations_[prepared_++]();
        start_ = preparations_.empty() ? operating_at : world_.now() + settles_in;
        if (operation_) script_.starts[*start_] = operation_;
    }

    void prepare_write(const std::vector<WriteStep>& steps) {
        preparations_.emplace_back([this, steps] {
            script_.call<Written>(client_host, node::WriteAsk{steps},
                                  [this](const Written& /*written*/, bool /*last*/) { prepare(); });
        });
    }

    static std::string url(std::uint64_t number) {
        return "https://example.org/" + std::to_string(number);
    }

    // A deadline of any key must not make an insert read its whole set.
    void fill_set() {
        for (std::uint64_t count = 0; count < set_elements;) {
            std::vector<WriteStep> steps;
            while (steps.size() < inserts_in_write)
                steps.push_back(WriteStep::insert("urls", url(count++)));
            prepare_write(steps);
        }
        prepare_write({WriteStep::set("session", "open").with_ttl(1h)});
    }

    // No worker has this skill.
    void queue(const std::function<void()>& then) {
        TaskOffer task;
        task.skill = "later";
        task.payload = std::string(100, 'v');
        script_.call<TaskInfo>(client_host, node::TaskOfferAsk{task, false},
                               [then](const TaskInfo& /*info*/, bool /*last*/) { then(); });
    }

    void fill_backlog() {
        const Value::Map policy{{"storage", Value::Map{{"tasks", task_room}}}};
        prepare_write({node::policy_replacement(policy)});
        for (std::uint64_t count = 0; count < backlog_tasks; ++count)
            preparations_.emplace_back([this] { queue([this] { prepare(); }); });
    }

    void publish() {
        const Publication event{
            .type = "work", .data = std::string(100, 'v'), .subject = std::to_string(done_ % 32)};
        script_.call<Written>(client_host, node::WriteAsk{{WriteStep::publish(event)}});
    }

    void consume() {
        GroupOptions options;
        options.group = "team";
        options.type = "work";
        const auto on_delivery = [this](const GroupWork& delivery, bool /*last*/) {
            if (delivery.id.empty()) return;
            script_.call<WorkReported>(
                server_host, node::GroupReportAsk{{.id = delivery.id}},
                [this](const WorkReported& /*reported*/, bool /*last*/) { on_done(); });
        };
        script_.call<GroupWork>(server_host, node::GroupServeAsk{options}, on_delivery);
    }

    void offer() {
        TaskOffer task;
        task.skill = "work";
        task.payload = std::string(100, 'v');
        const auto on_news = [this](const TaskInfo& info, bool last) {
            if (!last) return;
            STARLING_ASSERT(info.state == TaskState::done);
            on_done();
        };
        script_.call<TaskInfo>(client_host, node::TaskOfferAsk{task, true}, on_news);
    }

    void work() {
        ServeOptions options;
        options.skills = {"work"};
        options.agent = options.session = "worker";
        const auto on_news = [this](const node::AssignmentNews& news, bool /*last*/) {
            script_.call<TaskReport>(server_host, node::TaskFinishAsk{news.assignment.award, 1});
        };
        script_.call<node::AssignmentNews>(server_host, node::TaskServeAsk{options}, on_news);
    }

    // The end of a turn whose input concerns no core and no service, as a peer's mark does.
    void tick() {
        const Host& host = world_.host(client_host);
        // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast)
        auto& core = const_cast<node::NodeCore&>(*host.core());
        Tamper<node::NodeCore>::parts_of(core).touch(node::WakeOn::own_input);
        core.on_tick(host.moment(world_.now()), node::Backlog::drained, effects_);
        STARLING_ASSERT(done_ < warm_up_operations || effects_.empty());
        effects_.clear();
    }

    Script script_;
    World world_{quiet_plan()};
    Effects effects_;
    std::function<void()> operation_;
    std::function<void()> idle_;  // instead of an operation of a client
    std::vector<std::function<void()>> preparations_;
    std::size_t prepared_ = 0;
    std::optional<Duration> start_;
    std::uint64_t counted_ = counted_operations;
    std::uint64_t done_ = 0;
};

// scripts/measure/budgets has callgrind count the instructions of this function, by its name.
[[gnu::noinline]] std::uint64_t run_counted_operations(Scenario& scenario) {
    const std::uint64_t before = allocations();
    scenario.run(scenario.counted());
    return allocations() - before;
}

void print_counts(std::string_view kind) {
    Scenario scenario(kind);
    scenario.run(warm_up_operations);
    const auto before = scenario.totals();
    const std::uint64_t allocated = run_counted_operations(scenario);
    std::cout << R"({"allocations": )" << allocated;
    for (const auto& [name, total] : scenario.totals()) {
        std::cout << ", \"" << name << "\": " << total - before.at(name);
    }
    std::cout << "}\n";
}

}  // namespace
}  // namespace starling::sim::work_counts

int main(int count, char** words) {
    if (count != 2) {
        std::cerr << "usage: work_counts SCENARIO, which is a name in tests/budgets/budgets.json\n";
        return 2;
    }
    starling::sim::work_counts::print_counts(std::span(words, 2).back());
    return 0;
}
