// Nodes with programs that publish events and handle them in a group.
#pragma once

#include "node/calls/groups.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>
#include <vector>

namespace starling::node::group_mesh {

using namespace std::chrono_literals;

// A program that is a member, or wants to be.
struct Program {
    std::size_t node = 0;
    CallId call;
    std::size_t heard = 0;  // of its answers
    bool is_member = false;
    std::vector<GroupWork> works{};  // not reported yet
    std::string id{};
    std::vector<std::string> stopped{};  // deliveries
};

struct Mesh : Village {
    explicit Mesh(std::size_t count) : Village(count, false) {
        for (std::size_t i = 0; i < count; ++i) REQUIRE(is_ready_soon(i));
    }

    bool is_ready_soon(std::size_t index) {
        return run_until([&] { return node(index).ready(); });
    }

    void publish(std::size_t index, const std::string& subject, int number,
                 const std::string& type = "raw") {
        const Publication event{.type = type, .data = number, .subject = subject};
        REQUIRE(ask<Written>(index, WriteAsk{{WriteStep::publish(event)}}));
    }

    Program join(std::size_t index, GroupOptions options = {}, bool prefetch = false) {
        if (options.group.empty()) options.group = "team";
        if (options.type.empty()) options.type = "raw";
        if (options.out.empty()) options.out = "cooked";
        Program program{index, call(index, GroupServeAsk{options, prefetch})};
        REQUIRE(run_until([&] {
            hear(program);
            return program.is_member;
        }));
        return program;
    }

    void hear(Program& program) {
        Decoder decoder;
        const auto& all = answers(program.call);
        for (; program.heard < all.size(); ++program.heard) {
            const auto work = answer_from<GroupWork>(decoder, all[program.heard]);
            REQUIRE(work);
            if (!work->consumer.empty()) program.id = work->consumer;
            if (!work->stop.empty()) program.stopped.push_back(work->stop);
            if (!work->id.empty()) program.works.push_back(*work);
            program.is_member = !program.id.empty();
        }
    }

    // Waits for work, and takes it.
    GroupWork next(Program& program) {
        REQUIRE(run_until([&] {
            hear(program);
            return !program.works.empty();
        }));
        GroupWork work = program.works.front();
        program.works.erase(program.works.begin());
        return work;
    }

    bool report(std::size_t index, const WorkReport& report) {
        const auto reported = ask<WorkReported>(index, GroupReportAsk{report});
        REQUIRE(reported);
        return reported->counts;
    }

    bool finish(const Program& program, const GroupWork& work, const Value& output = {}) {
        WorkReport done{.id = work.id};
        if (!output.is_null()) done.output = output;
        return report(program.node, done);
    }

    // Has programs handle everything that comes, for a while.
    void work_on(const std::vector<Program*>& programs, Duration time = 500ms) {
        const BootTime end = now().boot_time + time;
        while (now().boot_time < end) {
            for (Program* program : programs) {
                hear(*program);
                for (const GroupWork& work : std::exchange(program->works, {})) {
                    for (const CloudEvent& event : work.events) handled.push_back(name_of(event));
                    finish(*program, work, work.events.front().data);
                }
            }
            run(1ms);
        }
    }

    static std::string name_of(const CloudEvent& event) {
        return event.subject + std::to_string(*event.data.as<std::int64_t>());
    }

    // The outputs at a node, in order.
    std::vector<std::string> outputs(std::size_t index, const std::string& type = "cooked") {
        std::vector<std::string> all;
        EventQuery query{.type = type, .after = {}, .since_ms = 0};
        EventPage page;
        do {
            const auto read = ask<EventPage>(index, EventsAsk{query});
            REQUIRE(read);
            page = *read;
            for (const CloudEvent& event : page.events) all.push_back(name_of(event));
            query.after = page.last;
        } while (page.more);
        return all;
    }

    GroupInfo info(std::size_t index, const std::string& group = "team") {
        const auto list = ask<GroupList>(index, GroupsAsk{});
        REQUIRE(list);
        const auto found = std::ranges::find(list->groups, group, &GroupInfo::group);
        REQUIRE(found != list->groups.end());
        return *found;
    }

    void apply(const Value::Map& policy) {
        REQUIRE(ask<Written>(0, WriteAsk{{policy_replacement(policy)}}));
    }

    std::vector<std::string> handled;
};

}  // namespace starling::node::group_mesh
