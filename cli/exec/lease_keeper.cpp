#include "cli/exec/lease_keeper.hpp"

#include "cli/client/asking.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include "server/http/server.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <utility>

namespace starling::cli {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

constexpr milliseconds dial_again_after = 100ms;

milliseconds boot_clock_ms() {
    timespec now{};
    ::clock_gettime(CLOCK_BOOTTIME, &now);
    return std::chrono::ceil<milliseconds>(std::chrono::seconds(now.tv_sec) +
                                           std::chrono::nanoseconds(now.tv_nsec));
}

void ring(const Descriptor& bell) {
    const std::uint64_t one = 1;
    if (::write(bell.get(), &one, sizeof one) < 0) return;  // full: it rings already
}

Error refused(const std::string& name, const Value& lease) {
    const std::string shown = shell_word(printable(name));
    return {ErrorCode::conflict, "not_applied",
            fmt::format("lease {}: {} holds it, fence {}", shown, holder_text(lease),
                        number_at(lease, "fence")),
            "wait for it with --wait 1m, or see starling lease show " + shown, Changed::no};
}

bool interrupts_lease(const Error& error) {
    return passes(error) || error.code == ErrorCode::no_quorum || error.code == ErrorCode::unknown;
}

Error lost(const std::string& name) {
    return {ErrorCode::conflict, "lease_lost",
            fmt::format("lease {} was lost while the program ran", shell_word(printable(name))),
            "see starling status; systems that check the fencing token are safe", Changed::unknown};
}

}  // namespace

LeaseKeeper::LeaseKeeper(HttpClient client, LeaseWish wish)
    : client_(std::move(client)),
      wish_(std::move(wish)),
      news_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      stop_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      thread_([this] { keep(); }) {}

LeaseKeeper::~LeaseKeeper() {
    ring(stop_);
    thread_.join();
}

void LeaseKeeper::take_news() const {
    std::uint64_t count = 0;
    if (::read(news_.get(), &count, sizeof count) < 0) return;  // none
}

std::uint64_t LeaseKeeper::fence() const {
    const std::scoped_lock locked(lock_);
    return fence_;
}

Value LeaseKeeper::grant() const {
    const std::scoped_lock locked(lock_);
    return grant_;
}

bool LeaseKeeper::is_lost() const {
    while (!held()) {
        milliseconds overdue{};
        {
            const std::scoped_lock locked(lock_);
            if (over_) return true;
            overdue = boot_clock_ms() - until_;
        }
        // A process that was not paused notices the expiry at once, and must not delay its child.
        pollfd polled{news_.get(), POLLIN, 0};
        const auto wait = static_cast<int>(std::clamp(overdue, 5ms, 500ms).count());
        if (::poll(&polled, 1, wait) <= 0) return true;
        take_news();
    }
    return false;
}

bool LeaseKeeper::held() const {
    const std::scoped_lock locked(lock_);
    return fence_ != 0 && !over_ && boot_clock_ms() < until_;  // I1
}

milliseconds LeaseKeeper::remaining() const {
    const std::scoped_lock locked(lock_);
    return std::max(until_ - boot_clock_ms(), 0ms);
}

std::optional<Error> LeaseKeeper::over() const {
    const std::scoped_lock locked(lock_);
    return over_;
}

void LeaseKeeper::end(Error error) {
    over_ = std::move(error);
    ring(news_);
}

Result<void> LeaseKeeper::listen() {
    is_resuming_remotely_ = fence() != 0 && is_remote();
    Value::Map resumption;
    if (const std::uint64_t known = fence(); known != 0) resumption["fence"] = known;  // I2
    if (wish_.wait) {
        const auto waited = std::chrono::duration_cast<milliseconds>(Clock::now() - began_);
        resumption["wait_ms"] = std::max(*wish_.wait - waited, 0ms).count();
    }
    std::string target = wish_.target;
    Value::Map body = wish_.body;
    for (const auto& [field, value] : resumption) {
        if (body.empty()) {
            target += "&" + field + "=" + json_text(value);
        } else {
            body[field] = value;
        }
    }
    return client_.stream(
        target,
        [this](std::string_view event, const Value& document) { return take(event, document); },
        stop_.get(), body.empty() ? Value() : Value(body));
}

void LeaseKeeper::keep() {
    while (true) {
        const auto ended = listen();
        const bool is_over =
            ended ? !std::exchange(is_refused_for_now_, false) : !goes_on(ended.error());
        if (is_over || stopped_within(dial_again_after)) return;
    }
}

bool LeaseKeeper::stopped_within(milliseconds time) const {
    pollfd polled{stop_.get(), POLLIN, 0};
    return ::poll(&polled, 1, static_cast<int>(time.count())) > 0;
}

bool LeaseKeeper::is_remote() const {
    return RemoteMesh::at_path(client_.path()) != nullptr;
}

bool LeaseKeeper::may_resume_after(std::string_view event, const Value& document) const {
    return event == "error" && is_remote() &&
           interrupts_lease(error_of_problem(json_text(document)));
}

bool LeaseKeeper::take(std::string_view event, const Value& document) {
    const std::scoped_lock locked(lock_);
    if (event == "held") {
        is_resuming_remotely_ = false;
        if (fence_ == 0) grant_ = document;
        fence_ = static_cast<std::uint64_t>(number_at(document, "fence"));
        until_ = milliseconds(number_at(document, "until_boot_ms"));
        ring(news_);
        return true;
    }
    if (fence_ != 0 && boot_clock_ms() < until_ && may_resume_after(event, document)) {
        is_refused_for_now_ = true;
    } else if (event == "over") {
        end(fence_ == 0 ? refused(wish_.name, document) : lost(wish_.name));
    } else if (event == "error") {
        end(error_of_problem(json_text(document)));
    }
    return event != "over" && event != "error";
}

// The stream ended.  A node that restarts comes back: until the lease is lost, or as long as
// whoever waits for it is patient.
bool LeaseKeeper::goes_on(const Error& ended) {
    const std::scoped_lock locked(lock_);
    if (over_) return false;
    const bool may_come_back = ended.name == "connection_lost" ||
                               ended.name == "node_unreachable" ||
                               (is_resuming_remotely_ && interrupts_lease(ended));
    const bool in_time =
        fence_ == 0 ? Clock::now() < began_ + wish_.wait.value_or(0ms) : boot_clock_ms() < until_;
    if (may_come_back && in_time) return true;
    if (fence_ != 0)
        end(lost(wish_.name));
    else
        end(ended);
    return false;
}

}  // namespace starling::cli
