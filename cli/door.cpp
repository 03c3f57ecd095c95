#include "cli/door.hpp"

#include "server/common/places.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::chrono::seconds looked_every{1};

}  // namespace

Result<void> listen_again(HttpServer& server) {
    auto done = server.move_to(server.path());
    if (done) return done;
    const auto elsewhere = runtime_dir();
    if (!elsewhere) return done;
    const std::string name = std::filesystem::path(server.path()).filename();
    return server.move_to(*elsewhere + "/" + name);
}

Door::Door(HttpServer& server, LocalNode node, Terminal& terminal, SocketGroup group)
    : server_(server), node_(std::move(node)), terminal_(terminal), group_(std::move(group)) {
    announce();
}

void Door::announce() {
    announced_.reset();
    auto announced = Announcement::make(node_);
    if (announced) {
        announced_.emplace(std::move(*announced));
    } else if (!std::exchange(is_told_, true)) {
        terminal_.note(fmt::format("commands can find this node only with --node unix:{}: {}",
                                   node_.socket, announced.error().message));
    }
}

void Door::look() {
    const auto now = std::chrono::steady_clock::now();
    if (now - looked_ < looked_every) return;
    looked_ = now;
    const bool is_lost = server_.is_lost();
    if (is_lost) listen_again();
    if (is_lost || (announced_ && announced_->is_lost())) announce();
}

void Door::listen_again() {
    auto done = group_.prepare(server_.path());
    if (done) done = cli::listen_again(server_);
    if (done) done = group_.share(server_.path());
    if (done) {
        node_.socket = server_.path();
        is_told_ = false;
        terminal_.note(
            fmt::format("the socket was deleted and has been recreated at unix:{}", node_.socket));
    } else if (!std::exchange(is_told_, true)) {
        terminal_.note("the socket was deleted and cannot be recreated: " + done.error().message);
    }
}

}  // namespace starling::cli
