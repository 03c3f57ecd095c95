// A mesh in which the test plays each handler, call by call, for the tests of steps and waits.
#pragma once

#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/calls/steps.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>
#include <vector>

namespace starling::node::step_mesh {

using namespace std::chrono_literals;

using Map = Value::Map;
using Names = std::vector<std::string>;

template <class T>
T must(Result<T> result) {
    INFO((result ? std::string() : result.error().name + ": " + result.error().message));
    REQUIRE(result);
    return std::move(*result);
}

template <class T>
std::string error_of(const Result<T>& result) {
    return result ? "no error" : result.error().name;
}

// A text that needs several pieces of a blob.
inline Value large(char letter, std::size_t bytes = 300'000) {
    return std::string(bytes, letter);
}

// By name, in JSON. The values are numbers, texts or null.
inline std::string values_of(const std::vector<TaskStep>& steps) {
    Map values;
    for (const TaskStep& step : steps) values[step.name] = step.value;
    REQUIRE(values.size() == steps.size());
    std::string json;
    for (const auto& [name, value] : values) {
        json.append(json.empty() ? "\"" : ",\"").append(name).append("\":");
        if (const auto* number = value.as<std::int64_t>()) json += std::to_string(*number);
        if (const auto* text = value.as<std::string>()) json += '"' + *text + '"';
        if (value.is_null()) json += "null";
    }
    return '{' + json + '}';
}

inline TaskOffer job(const std::string& key = "job", const std::string& skill = "work") {
    return {.skill = skill, .key = key, .backoff_min = 1ms, .backoff_max = 2ms};
}

struct Worker {
    std::size_t node = 0;
    CallId call;
    std::size_t read = 0;
    std::vector<TaskStop> stops{};
};

struct Run : Assignment {
    std::size_t node = 0;
};

// Of four nodes, the first three are the voters. The node that offers a task coordinates it.
struct Mesh : Village {
    explicit Mesh(std::size_t count = 4, Levels release = release_levels())
        : Village(count, false, release), size(count) {
        reads_slowly = true;
        for (std::size_t i = 0; i < size; ++i) await_ready(i);
    }

    void await_ready(std::size_t index) {
        REQUIRE(run_until([&] { return node(index).ready(); }));
    }

    void restart_all() {
        for (std::size_t i = 0; i < size; ++i) kill(i);
        for (std::size_t i = 0; i < size; ++i) start(i);
        for (std::size_t i = 0; i < size; ++i) await_ready(i);
    }

    template <class Ask>
    Result<typename Ask::Answer> reply(std::size_t index, const Ask& request) {
        return ask<typename Ask::Answer>(index, request);
    }

    void apply(const Map& policy) {
        must(reply(1, WriteAsk{{policy_replacement(policy)}}));
        run(100ms);
    }

    void publish(const Publication& event, std::size_t index = 1) {
        must(reply(index, WriteAsk{{WriteStep::publish(event)}}));
    }

    std::size_t rows(std::size_t index, Table table) {
        std::size_t count = 0;
        shelf(index).scan(table, [&](ByteView, ByteView) { ++count; });
        return count;
    }

    // ---- clients

    // Returns the id of the task.
    std::string offer(const TaskOffer& task = job(), std::size_t index = 0) {
        return must(reply(index, TaskOfferAsk{task})).id;
    }

    TaskInfo show(const std::string& task = "job", std::size_t index = 1) {
        return must(reply(index, TaskShowAsk{task}));
    }

    TaskInfo end_of(const std::string& task = "job", std::size_t index = 1) {
        return must(reply(index, TaskWatchAsk{task}));
    }

    // The number of tasks that the voter has only on its disk.
    std::size_t dormant(std::size_t index) {
        const Metrics metrics = must(reply(index, MetricsAsk{}));
        const auto gauge = std::ranges::find(metrics.gauges, "tasks_suspended", &Metric::name);
        REQUIRE(gauge != metrics.gauges.end());
        return static_cast<std::size_t>(gauge->value);
    }

    // ---- workers

    Worker serve(std::size_t index, const std::string& agent = "ann",
                 const std::string& skill = "work") {
        return {index, call(index, TaskServeAsk{WorkerOptions({skill}, 1, agent, agent)})};
    }

    void dismiss(const Worker& worker) { end_call(worker.node, worker.call); }

    std::optional<Run> next_within(Worker& worker, Duration limit) {
        std::optional<Run> given;
        const auto has_task = [&] {
            while (!given && worker.read < answers(worker.call).size()) {
                const auto news = must(answer<AssignmentNews>(worker.call, worker.read++));
                if (news.stop == TaskStop::none) given = Run{news.assignment, worker.node};
                if (news.stop != TaskStop::none) worker.stops.push_back(news.stop);
            }
            return given.has_value();
        };
        run_until(has_task, limit);
        return given;
    }

    Run next(Worker& worker) {
        const auto given = next_within(worker, 20s);
        REQUIRE(given);
        return given.value_or(Run{});
    }

    // Offers the task, and returns its first run.
    Run begin(Worker& worker, const TaskOffer& task = job(), std::size_t index = 0) {
        offer(task, index);
        return next(worker);
    }

    // ---- handlers. Each of these calls must count.

    void record(const Run& task, const std::string& name, const Value& value) {
        REQUIRE(must(reply(task.node, StepRecordAsk{task.award, name, value})).counts);
    }

    void save(const Run& task, const Value& value) {
        REQUIRE(must(reply(task.node, TaskSaveAsk{task.award, value})).counts);
    }

    std::vector<TaskStep> open(const Run& task, const TaskWait& wait) {
        const WaitReport report = must(reply(task.node, WaitOpenAsk{task.award, wait}));
        REQUIRE(report.counts);
        return report.steps;
    }

    void suspend(const Run& task, const TaskWait& wait) {
        REQUIRE(must(reply(task.node, TaskSuspendAsk{task.award, {}, wait})).counts);
    }

    void finish(const Run& task, const Value& result = {}) {
        REQUIRE(must(reply(task.node, TaskFinishAsk{task.award, result})).counts);
    }

    void fail(const Run& task) { must(reply(task.node, TaskFailAsk{task.award, "broken"})); }

    void fail_for_good(const Run& task) {
        must(reply(task.node, TaskFailAsk{task.award, "broken", false}));
    }

    std::size_t size;
};

}  // namespace starling::node::step_mesh
