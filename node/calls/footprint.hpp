// A footprint says what a request changes and for whom. The node checks it before any service.
//
// Every request with an effect declares it beside its Call, and no part has a default:
//
//   Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
//
// A footprint refers to its request. Pure values, thread safe.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace starling {
struct Award;
struct WriteStep;
}  // namespace starling

namespace starling::node {

// The name that the client has chosen for what it changes. The node refuses a reserved one.
struct Target {
    enum Kind : std::uint8_t { nothing, a_record, a_task, a_vote, some_keys };

    // The request has no such name, or its service checks the name itself.
    static Target none() { return {nothing, {}, nullptr}; }

    // A key, register, lease or another name that shares the namespace of keys.
    static Target record(std::string_view name) { return {a_record, name, nullptr}; }

    static Target task(std::string_view key) { return {a_task, key, nullptr}; }

    static Target vote(std::string_view id) { return {a_vote, id, nullptr}; }

    static Target keys(const std::vector<WriteStep>& steps) { return {some_keys, {}, &steps}; }

    Kind kind;
    std::string_view name;
    const std::vector<WriteStep>* steps;
};

// A request may add or free data, which matters when disk or memory is low.
enum class Growth : std::uint8_t {
    shrinks,  // It only deletes, so the node accepts it on a low disk.
    steady,   // It adds little, adds only on the disk, or continues work that has begun.
    memory,   // It adds data that stays in memory, so the node refuses it near its memory limit.
};

// The agent for which the overview counts the request.
struct Actor {
    enum Kind : std::uint8_t { nobody, client, new_server, worker, consumer };

    static Actor none() { return {nobody, {}, nullptr, false}; }

    static Actor agent(std::string_view name) { return {client, name, nullptr, false}; }

    static Actor server(std::string_view name) { return {new_server, name, nullptr, false}; }

    static Actor of_run(const Award& award, bool fails) { return {worker, {}, &award, fails}; }

    static Actor of_delivery(std::string_view id, bool fails) {
        return {consumer, id, nullptr, fails};
    }

    Kind kind;
    std::string_view name;  // of the agent, or the id of the delivery
    const Award* award;
    bool has_failed;
};

struct [[nodiscard]] Footprint {
    Footprint(Target changed, Growth amount, Actor by)
        : target(changed), growth(amount), actor(by) {}

    Target target;
    Growth growth;
    Actor actor;
};

}  // namespace starling::node
