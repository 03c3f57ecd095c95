#include "runtime/driver/driver.hpp"

#include "base/limits.hpp"
#include "base/stored.hpp"
#include "node/kit/mesh_level.hpp"
#include "runtime/driver/backups.hpp"
#include "runtime/driver/driver_loop.hpp"
#include "runtime/driver/duplicates.hpp"
#include "runtime/driver/file_writer.hpp"
#include "runtime/identity/key_file.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/thread.hpp"

#include <sys/eventfd.h>

#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <filesystem>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace starling::io {
namespace {

constexpr int descriptors_needed = 32;  // and a few to spare
constexpr Duration log_ends_within = std::chrono::milliseconds{200};

// Libraries below abort where they find no descriptor or thread: throws instead.
void check_resources() {
    std::vector<Descriptor> room;
    for (int i = 0; i < descriptors_needed; ++i) {
        room.emplace_back(eventfd(0, EFD_CLOEXEC));
        if (!room.back().is_open()) throw std::system_error(errno, std::generic_category());
    }
    start_thread("starling", [] {}).join();
}

// The core must not read records of a level that this release does not support.
Result<void> check_level(const node::Setup& setup, const journal::Journal& journal) {
    const node::MeshLevel level(setup.levels, setup.level, journal);
    if (const auto& fault = level.fault()) return tl::unexpected<Error>(*fault);
    return {};
}

// The file lets a node that restarts during an outage of the name servers find its peers.
std::shared_ptr<NameBook> open_name_book(const std::string& directory) {
    const std::string path = directory + "/names.cache";
    return std::make_shared<NameBook>(read_file(path, NameBook::text_bytes_max).value_or(""),
                                      [file = std::make_shared<FileWriter>(path)](
                                          std::string text) { file->replace(std::move(text)); });
}

Result<void> open_relays(const DriverOptions& options, const node::Setup& setup,
                         DriverLoop::Parts& loop) {
    const MeshId mesh = setup.genesis.mesh_id();
    if (!options.relay.empty()) {
        auto relay =
            RelayHost::open(options.relay, setup.key.id(), mesh, loop.transport->allowed());
        if (!relay) return tl::unexpected<Error>(std::move(relay.error()));
        loop.relay = std::move(*relay);
    }
    if (options.via.empty()) return {};
    // Linux takes a connection to 0.0.0.0 or :: for one to loopback.
    const auto inlet = lookup(*parse_address(loop.transport->address()), Names::numeric_only);
    return parse_addresses(options.via).map([&](const std::vector<Address>& relays) {
        loop.guest =
            std::make_unique<RelayGuest>(relays, *inlet, setup.key, mesh, loop.transport->names());
    });
}

}  // namespace

struct Driver::Parts {
    NodeId id;
    Boot boot;
    MeshId mesh;
    std::string mesh_name;
    std::string bound;
    std::shared_ptr<OwnAddress> addresses;
    std::string directory;
    std::string journal_directory;  // differs if the journal is behind a symbolic link
    std::string mesh_file;

    std::shared_ptr<Disturbances> disturbances;
    std::function<void()> on_failure;
    std::function<void(const Error& why)> on_closed;

    std::atomic<bool> failed{false};
    std::mutex mutex;
    std::condition_variable changed;
    std::optional<Error> failure;
    bool close_begun = false;
    bool close_late = false;
    bool ended = false;

    std::unique_ptr<TraceLog> log;
    std::unique_ptr<DriverLoop> loop;  // its threads use what stands above
    std::thread thread;

    void describe(const node::Setup& setup, const DriverOptions& options);
    void run();
    void fail(const Error& why);
};

void Driver::Parts::describe(const node::Setup& setup, const DriverOptions& options) {
    id = setup.key.id();
    boot = setup.boot;
    mesh = setup.genesis.mesh_id();
    mesh_name = setup.genesis.name;
    directory = options.data_dir;
    mesh_file = options.mesh_file;
    on_failure = options.on_failure;
    on_closed = options.on_closed;
}

void Driver::Parts::run() {
    loop->run();
    const std::scoped_lock lock(mutex);
    ended = true;
    changed.notify_all();
}

// On the thread that noticed it.  The program hears of it on another one: whatever it does then
// holds nobody up.
void Driver::Parts::fail(const Error& why) {
    bool is_asked = false;
    {
        const std::scoped_lock lock(mutex);
        failure = why;
        is_asked = close_begun;
    }
    failed = true;
    // These are no faults of the node.
    if (why.name != "node_removed" && why.name != "level_unsupported" &&
        why.name != "mesh_foreign" && why.name != "node_closed") {
        const std::uint64_t free_bytes = journal::free_bytes_at(journal_directory);
        const TraceRecord record{Event::node_failed, 1, {free_bytes}};
        log->write(std::span(&record, 1));
    }
    if (is_asked) return;  // close() gives the error
    if (on_failure) on_failure();
    if (on_closed) log->tell([tell = on_closed, why] { tell(why); });
}

Driver::Driver(std::shared_ptr<Parts> parts) : parts_(std::move(parts)) {}

Result<std::unique_ptr<Driver>> Driver::open(const DriverOptions& options) {
    check_resources();
    auto log = TraceLog::open(options.log);
    if (!log) return tl::unexpected<Error>(std::move(log.error()));
    auto ground = prepare_ground(options);
    if (!ground) return tl::unexpected<Error>(std::move(ground.error()));
    const auto passed = check_rival(options.data_dir, ground->identity);
    if (!passed) return tl::unexpected<Error>(passed.error());
    (*log)->write(journal_warnings(*ground));

    node::Setup setup = setup_of(*ground, options);
    const auto settled = check_level(setup, *ground->journal.journal).and_then([&] {
        return settle_ephemeral(options, *ground, setup);
    });
    if (!settled) return tl::unexpected<Error>(settled.error());
    // Before anybody can connect: until the core is made nobody is admitted.
    const auto boot = begin_boot(*ground->journal.journal,
                                 {setup.key.id(), setup.genesis.mesh_id()}, read_clocks().wall);
    if (!boot) return tl::unexpected<Error>(boot.error());
    setup.boot = *boot;
    auto poller = std::make_unique<Poller>();
    auto transport = Transport::open(ground->identity.curve, options.bind, *poller,
                                     open_name_book(options.data_dir));
    if (!transport) return tl::unexpected<Error>(std::move(transport.error()));
    auto addresses =
        OwnAddress::find(options, (*transport)->address(), ground->mesh, setup.key.id());
    if (!addresses) return tl::unexpected<Error>(std::move(addresses.error()));
    setup.addresses = (*addresses)->current();
    auto api = api_endpoint_of(options, setup.addresses);
    if (!api) return tl::unexpected<Error>(std::move(api.error()));
    setup.api_endpoint = std::move(*api);

    auto parts = std::make_shared<Parts>();
    parts->describe(setup, options);
    parts->bound = (*transport)->address();
    parts->addresses = std::move(*addresses);
    parts->journal_directory = std::filesystem::path(ground->journal.journal->path()).parent_path();
    parts->log = std::move(*log);
    parts->disturbances = (*transport)->disturbances();

    DriverLoop::Parts loop{std::move(poller),
                           std::move(*transport),
                           std::move(ground->journal.journal),
                           parts->log.get(),
                           parts->journal_directory,
                           [p = parts.get()](const Error& why) { p->fail(why); },
                           [p = parts.get(), passed = *passed](const auto& rival) {
                               return yield_to_rival(p->directory, rival, p->addresses->current(),
                                                     passed);
                           },
                           options.turn_within,
                           parts->addresses};
    if (ground->began_alone) loop.peer_file.emplace(options.data_dir);
    if (auto opened = open_relays(options, setup, loop); !opened)
        return tl::unexpected(opened.error());
    try {
        parts->loop = std::make_unique<DriverLoop>(std::move(loop), std::move(setup));
    } catch (const UndecodableRecord& cause) {
        return starling::failure(ErrorCode::failed, "record_undecodable",
                                 cause.what() + (" in " + options.data_dir),
                                 "run the release that wrote the record, or restore a backup");
    }
    if (const auto& error = parts->loop->read_failure()) return tl::unexpected<Error>(*error);
    forget_rival(options.data_dir);
    parts->thread = start_thread("starling", [parts] { parts->run(); });
    return std::unique_ptr<Driver>(new Driver(std::move(parts)));
}

// I5: in a child the threads are gone, and whoever locks or joins waits for ever.
Driver::~Driver() {
    if (is_in_child())
        new std::shared_ptr<Parts>(std::move(parts_));
    else
        static_cast<void>(close());
}

CallId Driver::call(Bytes request, AnswerSink sink) {
    if (is_in_child()) return {};
    return parts_->loop->calls().post(std::move(request), std::move(sink));
}

void Driver::end_call(CallId call) {
    if (!is_in_child()) parts_->loop->calls().post_end(call);
}

void Driver::copy_journal(std::string path, std::function<void(const Result<void>&)> done) {
    back_up(*parts_->loop,
            {std::move(path), parts_->directory, parts_->mesh_file, std::move(done)});
}

Result<void> Driver::close(Duration within) {
    if (is_in_child()) return {};
    std::unique_lock lock(parts_->mutex);
    if (!std::exchange(parts_->close_begun, true)) {
        parts_->loop->stop(within);
        const bool ended = parts_->changed.wait_for(lock, within, [&] { return parts_->ended; });
        lock.unlock();
        ended ? parts_->thread.join() : parts_->thread.detach();
        parts_->log->end(log_ends_within);
        lock.lock();
        parts_->close_late = !ended;
    }
    if (parts_->failure) return tl::unexpected<Error>(*parts_->failure);
    if (!parts_->close_late) return {};
    return starling::failure(ErrorCode::failed, "close_late",
                             "disk writes did not finish within 2 s of closing",
                             "check the disk that holds " + parts_->directory, Changed::unknown);
}

void Driver::fail(const Error& why) {
    parts_->loop->end_by_itself(why);
}

const NodeId& Driver::id() const {
    return parts_->id;
}

Boot Driver::boot() const {
    return parts_->boot;
}

const MeshId& Driver::mesh() const {
    return parts_->mesh;
}

const std::string& Driver::mesh_name() const {
    return parts_->mesh_name;
}

const std::string& Driver::bound_address() const {
    return parts_->bound;
}

std::vector<std::string> Driver::addresses() const {
    return parts_->addresses->current();
}

Disturbances& Driver::disturbances() const {
    return *parts_->disturbances;
}

bool Driver::ready() const {
    return !is_in_child() && parts_->loop->ready();
}

bool Driver::is_turning() const {
    return !is_in_child() && parts_->loop->is_turning();
}

bool Driver::closed() const {
    if (is_in_child() || parts_->failed) return true;
    const std::scoped_lock lock(parts_->mutex);
    return parts_->close_begun;
}

std::optional<Error> Driver::failure() const {
    if (is_in_child()) return std::nullopt;
    const std::scoped_lock lock(parts_->mutex);
    return parts_->failure;
}

LogHandler Driver::log_writer() const {
    return parts_->log->writer();
}

std::vector<std::uint64_t> Driver::event_counts() const {
    return parts_->log->counts();
}

const std::shared_ptr<MemoryBudget>& Driver::memory() const {
    return parts_->loop->memory();
}

DriverGauges Driver::gauges() const {
    const DriverLoop& loop = *parts_->loop;
    const LoopNumbers numbers = loop.numbers();
    DriverGauges gauges;
    gauges.oldest_batch = numbers.oldest_batch;
    gauges.last_turn = numbers.last_turn;
    gauges.longest_turn = numbers.longest_turn;
    gauges.turns = numbers.turns;
    gauges.batches = numbers.batches;
    gauges.batches_waiting = numbers.batches_waiting;
    gauges.calls_open = numbers.calls_open;
    gauges.transport = numbers.transport;
    gauges.commits = loop.journal().commits();
    gauges.journal_busy = loop.journal().busy();
    gauges.journal_bytes = loop.journal().file_bytes();
    gauges.free_bytes = journal::free_bytes_at(parts_->journal_directory);
    gauges.log_lines_lost = parts_->log->lost();
    return gauges;
}

}  // namespace starling::io
