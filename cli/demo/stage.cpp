#include "cli/demo/stage.hpp"

#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/client.hpp"
#include <starling/connect.hpp>
#include <starling/limit.hpp>
#include <starling/run_agent.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace starling::cli::demo {
namespace {

using namespace std::chrono_literals;

constexpr auto setup_patience = 30s;
constexpr std::int64_t orders_per_period = 300;

constexpr std::string_view story_policy = R"({
  "records": {"order/": {"owners": "shop"}, "stock/": {"strict": true, "owners": "inventory"}},
  "events": {"order.*": {"max_lag": "1m"}}
})";

// The nodes that run now, as `starling dev nodes` lists them.
Value::List running_dev_nodes(const DevMesh& mesh) {
    const Value answer = HttpClient(mesh.control, 2s).get("/v1/dev/nodes").value_or(Value());
    Value::List nodes = list_at(answer, "items");
    std::erase_if(nodes, [](const Value& node) { return number_at(node, "pid") == 0; });
    return nodes;
}

}  // namespace

Result<void> prepare_story(const DevMesh& mesh, std::chrono::milliseconds pace) {
    auto node = connect({.node = "unix:" + mesh.nodes.front().socket, .timeout = setup_patience});
    if (!node) return tl::unexpected(node.error());
    const auto policy = json_value(story_policy);
    if (!policy) return tl::unexpected(policy.error());
    const auto applied =
        node->set("starling/policy", *policy, {.agent = "shop", .within = setup_patience})
            .wait(setup_patience);
    if (!applied) return tl::unexpected(applied.error());
    const LimitOptions options{
        .unit = "EUR", .period = orders_per_period * pace, .timeout = setup_patience};
    for (const char* budget : {goodwill_budget, freight_budget}) {
        const auto set = node->ask(calls::set_limit(budget, LimitAmount::whole(9000), options))
                             .wait(setup_patience);
        if (!set) return tl::unexpected(set.error());
    }
    return {};
}

Stage::Stage(DevMesh mesh, std::chrono::milliseconds pace, Narrator narrator)
    : mesh_(std::move(mesh)), pace_(pace), narrator_(std::move(narrator)) {
    // Support and fulfilment share no node, so that their writes can be concurrent.
    start("support", 1, make_support);
    start("support", 2, make_support);
    start("inventory", 2, make_inventory);
    start("inventory", 3, make_inventory);
    start("pricing", 1, make_pricing);
    start("pricing", 4, make_pricing);
    start("fulfilment", 4, make_fulfilment);
    start("fulfilment", 5, make_fulfilment);
    start("road", 3, make_carrier);
    start("rail", 4, make_carrier);
    start("air", 5, make_carrier);
    start("shop", 1, [this](const Role& role) { return make_shop(role, next_order_); });
}

Stage::~Stage() {
    {
        const std::lock_guard lock(mutex_);
        is_stopping_ = true;
        for (Node* node : connections_) node->stop();
    }
    stopping_.notify_all();
    for (std::thread& thread : threads_) thread.join();
}

void Stage::start(const std::string& name, std::size_t number, const Maker& make) {
    threads_.emplace_back([this, role = Role{name, pace_}, number, make] {
        perform(role, mesh_.nodes[number - 1], make);
    });
}

void Stage::perform(const Role& role, const DevNode& home, const Maker& make) {
    while (true) {
        auto node = connect({.node = "unix:" + home.socket, .timeout = 2s});
        if (node) {
            run_agent(*node, *make(role));
            static_cast<void>(node->close());
        }
        std::unique_lock lock(mutex_);
        if (stopping_.wait_for(lock, 500ms, [this] { return is_stopping_; })) return;
    }
}

void Stage::run_agent(Node& node, Agent& agent) {
    RunOptions options;
    options.externals[congestion_call] = [this](const Value& /*payload*/) -> Result<Value> {
        congest();
        return Value();
    };
    options.on_note = [this](const std::string& /*name*/, const Value& line) {
        if (const auto* text = line.as<std::string>()) narrate_once(*text);
    };
    {
        const std::lock_guard lock(mutex_);
        if (is_stopping_) return;
        connections_.insert(&node);
    }
    static_cast<void>(run(node, agent, options));  // it fails when the node is killed
    const std::lock_guard lock(mutex_);
    connections_.erase(&node);
}

// Tasks and events are handled at least once, so two agents may report the same thing.
void Stage::narrate_once(const std::string& line) {
    constexpr std::size_t lines_kept = 256;
    {
        const std::lock_guard lock(mutex_);
        if (std::ranges::find(narrated_, line) != narrated_.end()) return;
        narrated_.push_back(line);
        if (narrated_.size() > lines_kept) narrated_.pop_front();
    }
    narrator_(line);
}

// The delay is below the target for staleness, and ends by itself.
void Stage::congest() const {
    const Value::List nodes = running_dev_nodes(mesh_);
    for (const Value& node : nodes) {
        const HttpClient client(text_at(node, "socket"), 1s);
        for (const Value& peer : nodes) {
            if (&peer == &node) continue;
            const Value::Map delay{{"peer", at(peer, "id")}, {"delay_ms", 30}, {"lasts_ms", 900}};
            if (!client.post("/v1/disturb", delay)) break;
        }
    }
}

void Stage::kill_node(std::chrono::milliseconds down) {
    if (running_dev_nodes(mesh_).size() < mesh_.nodes.size()) return;
    const std::string& name =
        mesh_.nodes[mesh_.nodes.size() - 1 - kills_++ % (stage_nodes - 1)].name;
    const Value::Map request{{"after_ms", std::int64_t{down.count()}}};
    if (!HttpClient(mesh_.control, 2s).post("/v1/dev/restart/" + name, request)) return;
    narrator_(fmt::format("{} is killed and returns in {}; the others take over its work", name,
                          duration_text(down)));
}

}  // namespace starling::cli::demo
