#include "cli/exec/lock_leases.hpp"

#include "cli/client/asking.hpp"
#include "cli/exec/lease_keeper.hpp"
#include "server/common/json.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"
#include <starling/task_retry.hpp>

#include <poll.h>

#include <array>
#include <chrono>

namespace starling::cli {
namespace {

constexpr std::chrono::milliseconds lock_lease_requested_again{250};

LeaseWish wish_for_task_lock(const std::string& key) {
    const std::string name = "starling/task-lock/" + key;
    const std::string query = query_of({{"session", random_name()}, {"term_ms", "5000"}});
    return {.name = name,
            .target = "/v1/holds/" + percent_encoded(name) + query,
            .wait = std::chrono::hours(1)};
}

// Returns false if `stop` was asked. A negative `news` is ignored.
bool await_lease_news(int news, const Halt& stop, std::chrono::milliseconds most) {
    std::array<pollfd, 2> polled{{{news, POLLIN, 0}, {stop.fd(), POLLIN, 0}}};
    ::poll(polled.data(), polled.size(), static_cast<int>(most.count()));
    return polled[1].revents == 0;
}

}  // namespace

LockLeases::Watcher::~Watcher() {
    stop.ask();
    if (thread.joinable()) thread.join();
}

void LockLeases::follow_log() {
    for (const Value& request : log_.all("lease", requests_)) {
        ++requests_;
        const std::string opening = text_at(request, "name");
        Watcher& watcher = watchers_[opening];
        if (watcher.thread.joinable()) continue;
        watcher.thread = std::thread([this, opening, key = text_at(request, "key"), &watcher] {
            keep(opening, key, watcher.stop);
        });
    }
    std::erase_if(watchers_, [&](const auto& each) { return log_.has("unlease", each.first); });
}

// In the thread of the lease, which only appends to the log.
void LockLeases::keep(const std::string& opening, const std::string& key, const Halt& stop) const {
    const std::string outcome = RunLog::kind_for("fence", opening);
    while (true) {
        const LeaseKeeper keeper(client_, wish_for_task_lock(key));
        while (!keeper.held() && !keeper.over()) {
            if (!await_lease_news(keeper.fd(), stop, lock_lease_requested_again)) return;
            keeper.take_news();
        }
        if (keeper.held()) {
            log_.append(outcome, Value::Map{{"fence", keeper.fence()}});
            while (!keeper.is_lost()) {
                const auto left = keeper.remaining() + std::chrono::milliseconds(1);
                if (!await_lease_news(keeper.fd(), stop, left)) return;
                keeper.take_news();
            }
            log_.append("lease_lost", {});
            return halt_.ask();
        }
        if (const auto refusal = keeper.over(); refusal && refusal->code == ErrorCode::invalid) {
            return log_.append(outcome, Value::Map{{"error", stored_failure(*refusal)}});
        }
        if (!await_lease_news(-1, stop, lock_lease_requested_again)) return;
    }
}

}  // namespace starling::cli
