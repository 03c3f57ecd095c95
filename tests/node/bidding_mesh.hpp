// Three nodes with scripted workers, for the tests of bids and attempts.
#pragma once

#include "node/calls/work.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <deque>

namespace starling::node::bidding {

using namespace std::chrono_literals;

inline constexpr const char* skill = "work";

struct Worker {
    std::size_t node = 0;
    std::string name;
    CallId call;
    // An empty answer leaves the request open.
    std::function<std::optional<Bid>(const BidRequest&)> bidder{};
    // The default finishes at once, with the worker's name as the result.
    std::function<void(const Assignment&)> handler{};
    std::vector<Assignment> tasks{};
    std::vector<BidRequest> requests{};
    std::size_t read = 0;
};

using Outcomes = std::vector<std::pair<std::string, std::string>>;

inline Outcomes outcomes(const std::vector<BidEntry>& bids) {
    Outcomes all;
    for (const BidEntry& bid : bids) all.emplace_back(bid.agent, bid.outcome);
    return all;
}

struct Mesh : Village {
    explicit Mesh(Levels release = release_levels()) : Village(3, false, release) {
        REQUIRE(run_until([&] { return node(0).ready() && node(1).ready() && node(2).ready(); }));
    }

    Worker& serve(std::size_t index, const std::string& name, ServeOptions options = {}) {
        options.skills = {skill};
        options.agent = options.session = name;
        Worker& worker =
            workers.emplace_back(Worker{index, name, call(index, TaskServeAsk{options})});
        if (options.bidder) worker.bidder = options.bidder;
        run(60ms);
        return worker;
    }

    void step_workers() {
        for (Worker& worker : workers) {
            while (worker.read < answers(worker.call).size()) {
                Decoder decoder;
                const auto told =
                    answer_from<AssignmentNews>(decoder, answers(worker.call)[worker.read++]);
                if (told && told->stop == TaskStop::none) react(worker, *told);
            }
        }
    }

    void react(Worker& worker, const AssignmentNews& told) {
        if (told.bid_request) {
            worker.requests.push_back(*told.bid_request);
            const auto bid = worker.bidder(*told.bid_request);
            if (bid) call(worker.node, BidAnswerAsk{told.bid_request->id, *bid});
            return;
        }
        worker.tasks.push_back(told.assignment);
        if (worker.handler) return worker.handler(told.assignment);
        finish(worker, told.assignment);
    }

    void finish(const Worker& worker, const Assignment& task) {
        call(worker.node, TaskFinishAsk{task.award, worker.name});
    }

    void fail_always(Worker& worker) {
        worker.handler = [this, &worker](const Assignment& task) {
            call(worker.node, TaskFailAsk{task.award, "broken"});
        };
    }

    bool work_until(const std::function<bool()>& done, Duration limit = 20s) {
        return run_until(
            [&] {
                step_workers();
                return done();
            },
            limit);
    }

    void work(Duration time) {
        work_until([] { return false; }, time);
    }

    template <class Answer>
    Result<Answer> await(CallId id, std::size_t number = 0) {
        REQUIRE(work_until([&] { return answers(id).size() > number; }));
        return answer<Answer>(id, number);
    }

    CallId start_task(TaskOffer offer, std::size_t index = 0) {
        offer.skill = skill;
        if (offer.backoff_max == 0s) offer.backoff_max = 2ms;
        return call(index, TaskOfferAsk{offer, true});
    }

    TaskInfo end_of(CallId offer) { return await<TaskInfo>(offer, 1).value(); }

    // Offers a task, and returns the agent that finished it.
    std::string winner(const TaskOffer& offer) { return end_of(start_task(offer)).worker; }

    TaskInfo show(const std::string& id, std::size_t index = 1) {
        return await<TaskInfo>(call(index, TaskShowAsk{id})).value();
    }

    std::vector<BidEntry> bids(TaskOffer offer = {}) {
        offer.skill = skill;
        return await<BidTable>(call(0, BidsAsk{offer})).value().bids;
    }

    std::deque<Worker> workers;
};

inline void never_ends(const Assignment& /*task*/) {}

}  // namespace starling::node::bidding
