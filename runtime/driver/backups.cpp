#include "runtime/driver/backups.hpp"

#include "node/calls/recovery.hpp"
#include "node/client/questions.hpp"
#include "runtime/driver/backup_check.hpp"
#include "runtime/identity/identity.hpp"
#include "runtime/identity/key_file.hpp"
#include "runtime/os/clocks.hpp"

#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace starling::io {
namespace {

constexpr std::size_t backed_up_bytes_max = 8 * 1024 * 1024;  // of one file

std::vector<node::BackupFile> files_to_back_up(const BackupOrder& order) {
    std::vector<node::BackupFile> files;
    for (const std::string_view name : backed_up_files) {
        const bool is_elsewhere = name == "mesh.json" && !order.mesh_file.empty();
        const std::string path =
            is_elsewhere ? order.mesh_file : order.directory + '/' + std::string(name);
        const auto text = read_file(path, backed_up_bytes_max);
        if (text) files.push_back({std::string(name), bytes_of(*text)});
    }
    return files;
}

struct BackupJob {
    BackupOrder order;
    node::BackupMark mark;
    std::mutex mutex;  // the call may be answered before its id is known
    CallId call;
    bool is_copying = false;  // on the driver's thread

    [[nodiscard]] CallId call_id() {
        const std::scoped_lock lock(mutex);
        return call;
    }
};

// It runs on the journal's thread, which ends before the loop does.
journal::Backup::Mark verified_mark(DriverLoop& loop, node::BackupMark mark) {
    BackupCheck check([&loop](const node::BackupFetchAsk& ask, const std::function<void()>& ended) {
        const auto on_answer = [ended](ByteView /*body*/, bool /*last*/) { ended(); };
        if (loop.calls().post(node::request_bytes(ask), on_answer) == CallId{}) ended();
    });
    return [check = std::move(check),
            mark = std::move(mark)](journal::Backup& copy) mutable -> std::optional<Bytes> {
        const auto has_values = check.step(copy);
        if (!has_values) return std::nullopt;
        mark.is_complete = mark.is_complete && *has_values;
        return encoded(mark);
    };
}

void copy_prepared(DriverLoop& loop, const std::shared_ptr<BackupJob>& job, ByteView body) {
    if (std::exchange(job->is_copying, true)) return;  // the node closes, and the copy says so
    if (body.empty()) return job->order.done(tl::unexpected<Error>(detail::node_closed()));
    const auto prepared = detail::decoded_answer<node::BackupPrepared>(body);
    if (!prepared) return job->order.done(tl::unexpected<Error>(prepared.error()));
    job->mark.taken_ms = wall_ms(read_clocks().wall);
    job->mark.is_complete = prepared->is_complete;
    const auto copied = [&loop, job](const Result<void>& result) {
        loop.calls().post_end(job->call_id());
        job->order.done(result);
    };
    loop.copy_journal(job->order.path, copied, verified_mark(loop, job->mark));
}

}  // namespace

void back_up(DriverLoop& loop, BackupOrder order) {
    const auto job = std::make_shared<BackupJob>();
    job->mark.files = files_to_back_up(order);
    job->order = std::move(order);
    std::unique_lock lock(job->mutex);
    job->call = loop.calls().post(
        node::request_bytes(node::BackupPrepareAsk{}),
        [&loop, job](ByteView body, bool /*last*/) { copy_prepared(loop, job, body); });
    const bool is_refused = job->call == CallId{};
    lock.unlock();
    if (is_refused) job->order.done(tl::unexpected<Error>(detail::node_closed()));
}

}  // namespace starling::io
