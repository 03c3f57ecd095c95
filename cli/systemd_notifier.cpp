#include "cli/systemd_notifier.hpp"

#include "server/common/places.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::chrono::microseconds status_line_period = std::chrono::seconds{5};

std::optional<std::chrono::microseconds> watchdog_period() {
    const auto process = environment_value("WATCHDOG_PID");
    if (process && *process != std::to_string(::getpid())) return std::nullopt;
    const std::string text = environment_value("WATCHDOG_USEC").value_or("");
    constexpr std::int64_t day = 86'400'000'000;
    std::int64_t period = 0;
    std::from_chars(text.data(), text.data() + text.size(), period);
    if (period <= 0) return std::nullopt;
    return std::chrono::microseconds(std::min(period, day));
}

std::string service_status_line(const Status& status) {
    if (status.unreached) return "no other node can connect to this one; run starling doctor";
    if (status.needs_recovery) return "no quorum can return; run starling mesh recover";
    if (!status.ready)
        return status.mode == MemberMode::draining ? "leaving the mesh" : "joining the mesh";
    const bool has_quorum = status.voters_available >= status.voters_needed;
    return fmt::format("{}; members alive: {}; voters available: {} of {}",
                       has_quorum ? "ready" : "no quorum, run starling doctor", status.alive,
                       status.voters_available, status.voters);
}

}  // namespace

SystemdNotifier::SystemdNotifier()
    : address_(environment_value("NOTIFY_SOCKET").value_or("")), watchdog_(watchdog_period()) {
    const bool is_unix = address_.starts_with('/') || address_.starts_with('@');
    if (!is_unix || address_.size() >= sizeof(sockaddr_un::sun_path)) return;
    if (address_.front() == '@') address_.front() = '\0';  // the abstract namespace
    socket_ = Descriptor(::socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

bool SystemdNotifier::send(const std::string& message) {
    if (!socket_.is_open()) return false;
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    address_.copy(address.sun_path, address_.size());
    const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address_.size());
    return ::sendto(socket_.get(), message.data(), message.size(), MSG_NOSIGNAL,
                    reinterpret_cast<const sockaddr*>(&address), length) >= 0;
}

// printable() keeps a line break in a name from starting another assignment.
void SystemdNotifier::show(const std::string& text) {
    if (text != shown_ && send("STATUS=" + printable(text))) shown_ = text;
}

void SystemdNotifier::report(Node& node) {
    if (!socket_.is_open()) return;
    if (asked_ && asked_->ready()) {
        const auto status = asked_->wait();
        asked_.reset();
        if (status) {
            on_status(*status);
        } else if (status.error().name == "disk_stalled") {
            if (!is_stopping_) show("paused, because its disk has stalled");
            on_response();
        }
    }
    if (!asked_ && Clock::now() >= ask_at_) asked_.emplace(node.status());
}

void SystemdNotifier::on_status(const Status& status) {
    if (!is_stopping_) show(service_status_line(status));
    if (status.ready && !is_ready_ && !is_stopping_) is_ready_ = send("READY=1");
    on_response();
}

void SystemdNotifier::on_response() {
    if (watchdog_) send("WATCHDOG=1");
    const auto pause = std::min(status_line_period, watchdog_.value_or(status_line_period * 4) / 4);
    ask_at_ = Clock::now() + (is_ready_ ? pause : std::chrono::microseconds{});
}

void SystemdNotifier::stopping() {
    if (std::exchange(is_stopping_, true)) return;
    send("STOPPING=1");
    show("finishing the work in flight, and leaving the mesh");
}

}  // namespace starling::cli
