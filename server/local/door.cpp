#include "server/local/door.hpp"

#include "server/common/places.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::chrono::seconds looked_every{1};

}  // namespace

Result<std::string> default_socket_of(const std::string& id) {
    return runtime_dir().map([&](const std::string& directory) {
        return fmt::format("{}/node-{}.sock", directory, id.substr(0, 8));
    });
}

Result<void> listen_again(HttpServer& server) {
    auto done = server.move_to(server.path());
    if (done) return done;
    const auto elsewhere = runtime_dir();
    if (!elsewhere) return done;
    const std::string name = std::filesystem::path(server.path()).filename();
    return server.move_to(*elsewhere + "/" + name);
}

Door::Door(HttpServer& server, LocalNode node, Warn warn, Reopen reopen)
    : server_(server), node_(std::move(node)), warn_(std::move(warn)), reopen_(std::move(reopen)) {
    announce();
}

void Door::announce() {
    announced_.reset();
    auto announced = Announcement::make(node_);
    if (announced) {
        announced_.emplace(std::move(*announced));
    } else if (!std::exchange(is_told_, true)) {
        warn_(fmt::format("commands can find this node only with --node unix:{}: {}", node_.socket,
                          announced.error().message));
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
    const auto done = reopen_(server_);
    if (done) {
        node_.socket = server_.path();
        is_told_ = false;
        warn_(
            fmt::format("the socket was deleted and has been recreated at unix:{}", node_.socket));
    } else if (!std::exchange(is_told_, true)) {
        warn_("the socket was deleted and cannot be recreated: " + done.error().message);
    }
}

}  // namespace starling::cli
