// A year of the user that docs/operations/sizing.md describes, at a 2,000th of the load and of the
// sizes. Each shift of about six hours replaces a node and does its work at once, and the clocks
// skip the rest. `scripts/nightly year` runs the whole year.
#include "node/calls/agreement.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/removals.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

#include <iostream>
#include <map>
#include <set>
#include <string>

namespace starling::node::year_test {
namespace {

using namespace step_mesh;  // NOLINT(google-build-using-namespace)

constexpr int shifts_per_year = 1500;
constexpr Duration shift_time = Duration(365 * 24h) / shifts_per_year;
constexpr int tasks_per_shift = 24;
constexpr int events_per_shift = 122;
constexpr int batch_tasks = 100;
constexpr int customers = 5;
constexpr int thread_shifts = 8;  // then a thread expires
constexpr std::size_t houses = 6;

// The bytes on a node's disk, by the number of their table.
using Sizes = std::map<int, std::int64_t>;

class Company : public Mesh {
public:
    Company() : Mesh(houses) {
        history_bytes = 4U << 20U;  // events have a quarter
        causes_bytes = 256U << 10U;
        restart_all();
        const Map storage{{"registers", "128K"}, {"tasks", 500},  {"finished_tasks", 500},
                          {"results", "4M"},     {"steps", "4M"}, {"values", "16M"}};
        apply({{"storage", storage}, {"records", Map{{"thread/", Map{{"storage", "disk"}}}}}});
        for (int number = 0; number < customers; ++number)
            take(0, LimitSetAsk{budget(number), LimitAmount::whole(1'000'000), {}});
        leave(empty_);
        consume();
    }

    void work_until(int end) {
        for (; shift_ < end; ++shift_) {
            INFO("shift " << shift_);
            const BootTime began = now().boot_time;
            replace_oldest();
            run_tasks(tasks_per_shift + (shift_ % 120 == 10 ? batch_tasks : 0));
            publish_events();
            if (shift_ * shift_time / 24h % 7 < 5) consume();
            take_order();
            chat();
            ask_pod();
            skip(began + shift_time - now().boot_time);
        }
    }

    void check_books() {
        consume();
        const std::int64_t each = shift_ / customers;
        for (int number = 0; number < customers; ++number) {
            const LimitState state = take(node_at(0), LimitShowAsk{budget(number), 4s});
            CHECK(state.spent == LimitAmount::whole(3 * each));
        }
        for (std::size_t age = 0; age < houses - 1; ++age) {
            for (const Finding& finding : take(node_at(age), DiagnoseAsk{}).findings) {
                INFO(finding.message);
                CHECK((finding.check != "storage" || finding.severity == Severity::ok));
            }
        }
    }

    // Of the oldest node.
    Sizes sizes() {
        Sizes all;
        for (int table = 1; table < 128; ++table) {
            shelf(node_at(0)).scan(static_cast<Table>(table), [&](ByteView key, ByteView value) {
                all[table] += std::ssize(key) + std::ssize(value);
            });
        }
        return all;
    }

private:
    static std::string budget(int number) { return "customer-" + std::to_string(number); }

    // The oldest node is the first.
    [[nodiscard]] std::size_t node_at(std::size_t place) const {
        return (empty_ + 1 + place % (houses - 1)) % houses;
    }

    std::size_t any_node() { return node_at(turns_++); }

    template <class Payload>
    Payload next_of(CallId call, std::deque<Bytes>& unread) {
        REQUIRE(run_until([&] { return !unread.empty() || !answers(call).empty(); }, 60s));
        for (Bytes& each : take_answers(call)) unread.push_back(std::move(each));
        Decoder decoder;
        auto payload = must(answer_from<Payload>(decoder, unread.front()));
        unread.pop_front();
        return payload;
    }

    template <class Ask>
    typename Ask::Answer take(std::size_t index, const Ask& request) {
        std::deque<Bytes> unread;
        return next_of<typename Ask::Answer>(call(index, request), unread);
    }

    void leave(std::size_t index) {
        take(index, LeaveForeverAsk{});
        kill(index);
        empty_ = index;
    }

    void replace_oldest() {
        replace(empty_, any_node());
        await_ready(empty_);
        skip(limits::spare_after);
        leave(node_at(0));
    }

    void run_tasks(int count) {
        std::set<std::string> open;
        for (int number = 0; number < count; ++number) {
            TaskOffer task = job("task-" + std::to_string(++tasks_));
            task.payload = std::string(2000 + 1000 * static_cast<std::size_t>(tasks_ % 19), 'p');
            open.insert(take(any_node(), TaskOfferAsk{task}).id);
        }
        const std::set<std::string> offered = open;
        const Worker worker = serve(any_node(), "pod-" + std::to_string(shift_));
        for (std::deque<Bytes> unread; !open.empty();) {
            const Assignment given = next_of<AssignmentNews>(worker.call, unread).assignment;
            REQUIRE(take(worker.node, StepRecordAsk{given.award, "plan", "done"}).counts);
            const auto finished = take(worker.node, TaskFinishAsk{given.award, given.payload});
            REQUIRE(finished.counts);
            REQUIRE(open.erase(given.award.task) == 1);
        }
        dismiss(worker);
        for (const std::string& id : offered)
            REQUIRE(take(any_node(), TaskWatchAsk{id}).state == TaskState::done);
    }

    void publish_events() {
        for (int number = 0; number < events_per_shift; ++number) {
            const Map data{{"n", published_}, {"text", std::string(1000, 'e')}};
            const Publication event{
                .type = "order", .data = data, .subject = std::to_string(published_ % 50)};
            take(any_node(), WriteAsk{{WriteStep::publish(event)}});
            unhandled_.insert(published_++);
        }
    }

    void consume() {
        const std::size_t index = any_node();
        const CallId consumer =
            call(index, GroupServeAsk{{.group = "billing", .type = "order", .batch = 32}});
        std::deque<Bytes> unread;
        do {
            const auto work = next_of<GroupWork>(consumer, unread);
            for (const CloudEvent& event : work.events) {
                REQUIRE(event.type == "order");
                REQUIRE(unhandled_.erase(*event.data["n"].as<std::int64_t>()) == 1);
            }
            if (!work.id.empty()) take(index, GroupReportAsk{{.id = work.id}});
        } while (!unhandled_.empty());
        end_call(index, consumer);
        run(300ms);
    }

    // The node that grants the reservation has left when it is settled.
    void take_order() {
        const std::string order = "order-" + std::to_string(shift_);
        const std::size_t index = any_node();
        const Lease lock = take(index, LeaseAcquireAsk{order, "shop", 5s, 5s}).lease;
        REQUIRE(lock.mine);
        const ReserveAsk reserve{budget(shift_ % customers), LimitAmount::whole(5), {.id = order}};
        REQUIRE_FALSE(take(node_at(0), reserve).refusal);
        take(index, SettleAsk{{SettlementKind::settle, order, LimitAmount::whole(3)}});
        take(index, LeaseReleaseAsk{order, lock.fence, 5s});
    }

    // A thread is a register and checkpoints on the disk, which its client deletes after the ttl.
    void chat() {
        const auto thread = [](int shift) { return "thread/" + std::to_string(shift); };
        const std::size_t index = any_node();
        take(index, RegisterCasAsk{thread(shift_), Value(std::string(4000, 'h'))});
        take(index, WriteAsk{{WriteStep::set(thread(shift_), std::string(60'000, 'c'))}});
        if (shift_ < thread_shifts) return;
        take(index, RegisterCasAsk{thread(shift_ - thread_shifts), std::nullopt});
        take(index, WriteAsk{{WriteStep::del(thread(shift_ - thread_shifts))}});
    }

    // Returns the one message that a new reader gets.
    Mail read_mail(const std::string& agent, const std::optional<Value>& reply) {
        const std::size_t index = any_node();
        const CallId reader = call(index, MailReceiveAsk{agent});
        std::deque<Bytes> unread;
        REQUIRE(next_of<MailDelivery>(reader, unread).work.empty());
        const auto delivery = next_of<MailDelivery>(reader, unread);
        REQUIRE(take(index, MailReportAsk{delivery.work, {.reply = reply}}).counts);
        end_call(index, reader);
        return delivery.message;
    }

    void ask_pod() {
        const std::string pod = "pod-" + std::to_string(shift_);
        const std::string id = take(any_node(), MailSendAsk{{pod, "ready?"}, {.agent = "desk"}}).id;
        REQUIRE(read_mail(pod, "yes").id == id);
        REQUIRE(read_mail("desk", std::nullopt).reply_to == id);
    }

    std::size_t empty_ = houses - 1;  // the house without a node
    std::size_t turns_ = 0;
    int shift_ = 0;
    int tasks_ = 0;
    std::int64_t published_ = 0;
    std::set<std::int64_t> unhandled_;
};

TEST_CASE("nothing is lost while every node is replaced", "[node][year]") {
    Company company;
    company.work_until(5);
    company.check_books();
}

TEST_CASE("every pool levels off during a year with 1,500 replaced nodes", "[.whole_year]") {
    constexpr std::int64_t bytes_per_removed_node = 1000;  // as in docs/operations/sizing.md
    constexpr int settled = 350;                           // 40 weeks before the end
    Company company;
    company.work_until(settled);
    Sizes before = company.sizes();
    company.work_until(shifts_per_year);
    std::int64_t growth = 0;
    for (const auto& [table, bytes] : company.sizes()) {
        std::cout << "table " << table << ": " << before[table] << " -> " << bytes << " bytes\n";
        growth += bytes - before[table];
    }
    std::cout << growth / (shifts_per_year - settled) << " bytes for each removed node\n";
    CHECK(growth <= (shifts_per_year - settled) * bytes_per_removed_node);
    company.check_books();
}

}  // namespace
}  // namespace starling::node::year_test
