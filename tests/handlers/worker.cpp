// The C++ worker of handlers_test.py: handler_worker KIND NAME LOG LIMIT. See worker.py for the
// protocol. The library handles no signals, so this program turns SIGINT into a clean stop itself.
#include <starling/connect.hpp>
#include <starling/starling.hpp>

#include <poll.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

namespace {

using starling::Value;
using starling::WorkEnd;

volatile std::sig_atomic_t is_interrupted = 0;

void note(const std::string& log, const std::string& text) {
    std::ofstream(log, std::ios::app) << text << '\n';
}

// Returns the way in which this run ends, unless that is an exception.
std::string behave(const std::string& log, const Value& data,
                   const std::function<bool()>& stopped) {
    const std::string way = data.as<std::string>()->substr(std::string("way:").size());
    bool is_first = !std::filesystem::exists(log + ".healed");
    std::ifstream lines(log);
    for (std::string line; std::getline(lines, line);) {
        is_first = is_first && (line != "begin " + way || way == "close");
    }
    note(log, "begin " + way);
    std::string now = is_first ? way : "returns";
    const bool blocks = now == "timeout" || now == "close" || now == "killed";
    while (blocks && !stopped() && is_interrupted == 0) ::poll(nullptr, 0, 20);
    note(log, "end " + way);
    if (now == "raises") throw std::runtime_error("bad");
    return now;
}

Value result_of(const std::string& way) {
    Value result = "ok";
    for (int level = 0; way == "unfit" && level < 20; ++level) {
        result = Value::List(1, result);
    }
    return result;
}

std::optional<WorkEnd> unsuccessful_end(const std::string& way) {
    if (way == "retry") return WorkEnd::retry;
    if (way == "reject") return WorkEnd::reject;
    if (way == "close") return WorkEnd::released;
    return std::nullopt;
}

starling::Result<starling::Watch> serve(starling::Node& node,
                                        const std::vector<std::string>& words) {
    const std::string& name = words.at(2);
    const std::string& log = words.at(3);
    if (words.at(1) == "subscriber") {
        return node.on_event({.type = name, .since_ms = 0},
                             [log](const starling::CloudEvent& event) {
                                 behave(log, event.data, [] { return false; });
                             });
    }
    if (words.at(1) == "skill") {
        return node.serve({.skills = {name}}, [log](starling::Task&& task) {
            const std::string way = behave(
                log, task.payload(), [&] { return task.stopped() != starling::TaskStop::none; });
            static_cast<void>(way == "retry"    ? task.fail("later", std::chrono::milliseconds(10))
                              : way == "reject" ? task.fail("no", false)
                              : way == "close"  ? task.hand_back()
                                                : task.finish(result_of(way)));
        });
    }
    if (words.at(1) == "mail") {
        const auto handler = [log](const starling::MailDelivery& each) -> starling::MailReport {
            const std::string way = behave(log, each.message.data, [] { return false; });
            if (const auto end = unsuccessful_end(way)) return {.end = *end};
            return {.reply = result_of(way)};
        };
        return node.on_mail(name, handler, {.max_attempts = 1});
    }
    const starling::GroupOptions options{.group = name,
                                         .type = name,
                                         .out = name + ".out",
                                         .since_ms = 0,
                                         .limit = std::chrono::seconds(std::stoi(words.at(4))),
                                         .max_attempts = 1};
    return node.on(options, [log](const starling::GroupWork& work) -> starling::WorkReport {
        const std::string way = behave(log, work.events.at(0).data, starling::is_delivery_stopped);
        if (const auto end = unsuccessful_end(way)) return {.end = *end};
        return {.output = result_of(way)};
    });
}

}  // namespace

int main(int count, char** arguments) {
    static_cast<void>(std::signal(SIGINT, [](int) { is_interrupted = 1; }));
    auto node = starling::connect();
    if (!node) return 1;
    {
        const auto watch = serve(*node, {arguments, arguments + count});
        if (!watch) return 1;
        while (is_interrupted == 0) {
            try {
                node->poll(std::chrono::milliseconds(50));
            } catch (const std::runtime_error&) {  // the library has reported it
            }
        }
    }
    return node->status().wait() ? 0 : 1;  // the node has then read everything before it
}
