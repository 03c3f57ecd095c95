// Interprets the handlers of rules.json with the C++ client: rules_worker NODE OPTIONS.
//
// The payload of a task has its `ledger`, and its `handlers` as JSON text (rules_table.py).
#include <starling/act.hpp>
#include <starling/connect.hpp>
#include <starling/node.hpp>
#include <starling/task_retry.hpp>
#include <starling/task_wait.hpp>

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <future>
#include <iostream>
#include <thread>

namespace starling {
namespace {

using namespace std::chrono_literals;

std::string text_of(const Value& value) {
    const auto* text = value.as<std::string>();
    return text == nullptr ? "" : *text;
}

std::int64_t number_of(const Value& value) {
    const auto* number = value.as<std::int64_t>();
    return number == nullptr ? 0 : *number;
}

// The error with which operations end early. Its name is that of an exit, "step" or "task_ended".
tl::unexpected<Error> ends_with(const std::string& how) {
    return failure(ErrorCode::failed, how, how);
}

class Interpreter {
public:
    Interpreter(Node& node, Task task) : node_(node), task_(std::move(task)) {}

    void handle(std::size_t release) {
        const Value::List& handlers = *task_.payload()["handlers"].as<Value::List>();
        const Value& handler = handlers[std::min(release, handlers.size() - 1)];
        std::string seen;
        const auto end = run(*Value::from_json(text_of(handler)), seen);
        const std::string how = end ? "" : end.error().name;
        if (end) {
            static_cast<void>(task_.finish(seen));
        } else if (how == "decline") {
            static_cast<void>(task_.decline(how));
        } else if (how == "retry") {
            static_cast<void>(task_.fail(how, 1s));
        } else if (how != "task_ended") {
            static_cast<void>(task_.fail(end.error().message, how != "dead"));
        }
    }

private:
    Result<void> run(const Value& operations, std::string& seen, const std::string& caught = {}) {
        const auto* list = operations.as<Value::List>();
        for (std::size_t index = 0; list != nullptr && index < list->size(); ++index) {
            const Value& each = (*list)[index];
            auto end = perform(each, seen);
            if (!end && end.error().name == "reraise") end = task_.raise(caught);
            const bool is_caught = !end && end.error().name == "step" && !each["catch"].is_null();
            if (is_caught) {
                seen += name_of(each) + "! ";
                end = run(each["catch"], seen, name_of(each));
            }
            if (!end) return end;
        }
        return {};
    }

    Result<void> perform(const Value& operation, std::string& seen) {
        const std::string kind = text_of(operation["op"]);
        const std::string name = name_of(operation);
        if (kind == "step") return step(operation, name, seen);
        if (kind == "sleep") return wait(TaskWait::sleep(name, 1ms));
        if (kind == "day") return wait(TaskWait::sleep(name, 24h));
        if (kind == "event")
            return task_.wait(TaskWait::event(name, {"go"}, task_.key())).map([](const TaskStep&) {
            });
        if (kind == "write") return write(operation);
        if (kind == "subtask") return subtask(operation, name, seen);
        if (kind == "reserve") {
            const auto held = task_.wait(TaskWait::reserve(name, "rules", LimitAmount::whole(1)));
            return held ? run(operation["do"], seen) : tl::unexpected(held.error());
        }
        if (kind == "loop") return loop(operation, seen);
        if (kind != "lock") return leave(operation);
        return wait(TaskWait::lock(name, task_.key()))
            .and_then([&] { return run(operation["do"], seen); })
            .map([&] { static_cast<void>(task_.end_block(name).wait(1min)); });
    }

    Result<void> step(const Value& operation, const std::string& name, std::string& seen) {
        const auto function = [&](const StepTry& attempt) -> Result<Value> {
            count(attempt.key.substr(attempt.key.find('/') + 1));
            const std::int64_t number = count('#' + name);
            std::string inner;
            if (auto end = run(operation["do"], inner); !end) return tl::unexpected(end.error());
            if (number <= number_of(operation["fails"])) return ends_with("step");
            return Value(name + ':' + std::to_string(number) + ' ' + inner);
        };
        const auto attempts = static_cast<std::uint32_t>(number_of(operation["attempts"]));
        StepOptions options{.attempts = attempts, .backoff_min = 1ms, .backoff_max = 1ms};
        if (operation["repeatable"] == Value(true)) options.repeatable = true;
        return task_.step(name, function, options).map([&](const Value& result) {
            seen += text_of(result);
        });
    }

    Result<void> wait(const TaskWait& wait) {
        if (task_.recorded(wait.name)) return {};
        static_cast<void>(task_.suspend(wait));
        return ends_with("task_ended");
    }

    Result<void> subtask(const Value& operation, const std::string& name, std::string& seen) {
        const TaskOffer offer{.skill = "child", .payload = operation["payload"]};
        if (auto ended = wait(TaskWait::subtask(name, offer)); !ended) return ended;
        const TaskStep& step = *std::ranges::find(task_.assignment().steps, name, &TaskStep::name);
        if (!stored_failure(step).is_null()) return ends_with("step");
        seen += text_of(step.value);
        return {};
    }

    Result<void> loop(const Value& operation, std::string& seen) {
        const Value saved = task_.saved();
        if (!saved.is_null()) seen = text_of(saved[1]);
        for (turn_ = number_of(saved[0]); turn_ < number_of(operation["turns"]); ++turn_) {
            if (auto end = run(operation["do"], seen); !end) return end;
            if (!task_.save(Value::List{turn_ + 1, seen}).wait(1min)) return ends_with("fail");
        }
        return {};
    }

    // Counts a pass of the operation, and returns its number if the operation is due; else zero.
    std::int64_t due_pass(const Value& operation) {
        const Value::List& passes = *operation["at"].as<Value::List>();
        const std::int64_t pass = count('#' + text_of(operation["id"]));
        return passes.empty() || std::ranges::count(passes, Value(pass)) > 0 ? pass : 0;
    }

    Entry entry_of(const std::string& key) {
        const auto page = node_.get(key).wait(1min);
        return page && !page->entries.empty() ? page->entries.front() : Entry();
    }

    Result<void> write(const Value& operation) {
        const std::int64_t pass = due_pass(operation);
        const std::string unless = text_of(operation["unless"]);
        if (pass == 0 || (!unless.empty() && !entry_of(unless).version.empty())) return {};
        const Entry old = entry_of(text_of(operation["key"]));
        std::string text = text_of(operation["value"]);
        if (const auto at = text.find("$pass"); at != std::string::npos)
            text.replace(at, 5, std::to_string(pass));
        Value value = *Value::from_json(text);
        if (const std::int64_t plus = number_of(operation["plus"]); plus != 0)
            value = Value::Map{{"v", number_of(old.value()["v"]) + plus}};
        if (call(operation, old, value)) return {};
        count("refused");
        return ends_with("step");
    }

    bool call(const Value& operation, const Entry& old, const Value& value) {
        const auto field = [&](const char* name) { return text_of(operation[name]); };
        const std::string verb = field("verb");
        const std::string key = field("key");
        if (verb == "note") return count(key) > 0;
        if (verb == "read") {
            const Value found = old.value()["v"];
            const bool is_text = found.as<std::string>() != nullptr;
            return !found.is_null() &&
                   count(is_text ? text_of(found) : std::to_string(number_of(found))) > 0;
        }
        if (verb == "act") return act(key, field("given_id"), value);
        if (verb == "publish")
            return node_.publish({key, value, {}, field("given_id")}).wait(1min).has_value();
        WriteStep step = WriteStep::set(key, value);
        if (verb == "patch") step = WriteStep::patch(key, value);
        if (verb == "delete") step = WriteStep::del(key);
        if (verb == "add") step = WriteStep::add(key, number_of(value));
        step.derived = verb == "update";
        if (step.derived || field("if") == "read") step.if_version = old.version;
        if (field("if") == "absent") step.if_version = "";
        if (!field("when").empty()) step.condition = field("when");
        if (const auto ttl = number_of(operation["ttl"]); ttl > 0) step.ttl = ttl * 1s;
        return node_.write({step}).wait(1min).has_value();
    }

    bool act(const std::string& key, const std::string& id, const Value& changes) {
        const auto begun = std::make_shared<std::promise<std::string>>();
        const auto follow = [begun, is_told = false](const Result<ActState>& state) mutable {
            if (!std::exchange(is_told, true)) begun->set_value(won(state) ? state->id : "");
        };
        const auto watch = node_.follow(calls::act(key, {.what = "test"}), follow);
        const ActEnd end{.changes = changes, .write_id = id};
        return node_.ask(calls::end_act(key, begun->get_future().get(), end))
            .wait(1min)
            .has_value();
    }

    Result<void> leave(const Value& operation) {
        if (due_pass(operation) == 0) return {};
        const std::string how = text_of(operation["how"]);
        if (how != "crash") return ends_with(how);
        count("#crash");
        while (true) ::pause();
    }

    [[nodiscard]] std::string name_of(const Value& operation) const {
        std::string name = text_of(operation["name"]);
        if (text_of(operation["per"]) == "turn") name += std::to_string(turn_);
        if (text_of(operation["per"]) == "draft") name += std::to_string(task_.feedback().size());
        return name;
    }

    // Appends a line to the ledger, and returns how often it stands there.
    std::int64_t count(const std::string& line) {
        const std::string path = text_of(task_.payload()["ledger"]);
        std::ofstream(path, std::ios::app) << line << '\n';
        std::int64_t found = 0;
        std::ifstream ledger(path);
        for (std::string each; std::getline(ledger, each);) found += each == line ? 1 : 0;
        return found;
    }

    Node& node_;
    Task task_;
    std::int64_t turn_ = 0;
};

int serve_rules(int count, char** arguments) {
    if (count != 3) return 2;
    auto node = connect({.node = arguments[1], .on_closed = [](const Error&) { std::_Exit(1); }});
    const Value given = Value::from_json(arguments[2]).value_or(Value());
    ServeOptions options{.skills = {"cpp" + text_of(given["suffix"])}, .slots = 128};
    options.agent = text_of(given["agent"]);
    options.revision = text_of(given["revision"]);
    options.repeatable = given["repeatable"] == Value(true);
    if (const auto* changed = given["changed"].as<Value::Map>()) {
        for (const auto& [name, how] : *changed) options.changed[name] = text_of(how);
    }
    const auto handle = [&](Task task) {
        Interpreter(*node, std::move(task))
            .handle(static_cast<std::size_t>(number_of(given["release"])));
    };
    const auto worker = node.and_then([&](Node& connected) {
        return connected.serve(options,
                               [&](Task task) { std::thread(handle, std::move(task)).detach(); });
    });
    if (!worker) {
        std::cerr << worker.error().message << '\n';
        return 1;
    }
    while (true) node->poll(1s);
}

}  // namespace
}  // namespace starling

int main(int count, char** arguments) {
    return starling::serve_rules(count, arguments);
}
