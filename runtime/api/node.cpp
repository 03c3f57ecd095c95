#include "node/calls/members.hpp"
#include "node/kit/public_values.hpp"
#include "node/links/envelope.hpp"
#include "runtime/api/node_inside.hpp"
#include "runtime/api/rehearsal.hpp"
#include "runtime/cluster/cluster_start.hpp"
#include "runtime/identity/identity.hpp"
#include "runtime/identity/key_file.hpp"
#include "runtime/identity/mesh_file.hpp"
#include "runtime/os/address.hpp"
#include "runtime/os/lan_group.hpp"
#include <starling/cluster.hpp>
#include <starling/connect.hpp>
#include <starling/local_nodes.hpp>
#include <starling/version.hpp>

#include <algorithm>
#include <new>
#include <system_error>
#include <utility>

namespace starling {
namespace {

using namespace std::chrono_literals;

// Of limits::close_within; what is left of it belongs to the disk.
constexpr Duration leave_within = limits::close_within / 2;

Level level_of(LogLevel level) {
    switch (level) {
        case LogLevel::debug:
            return Level::debug;
        case LogLevel::info:
            return Level::info;
        case LogLevel::warn:
            return Level::warn;
        case LogLevel::error:
        case LogLevel::off:
            return Level::error;
    }
    return Level::error;
}

// Who asks for debug or info and names no place for it looks at standard error.
io::LogOptions log_of(const Options& options) {
    const bool has_place = options.log || !options.log_file.empty();
    const bool is_asked_for = options.log_level < LogLevel::warn;
    return {options.log_level != LogLevel::off && (has_place || is_asked_for),
            level_of(options.log_level), options.log_file, options.log,
            options.on_closed != nullptr};
}

// The addresses that the mesh file, if there is one, gives the identity of this directory.
std::vector<std::string> addresses_in_mesh(const Options& options) {
    const std::string path =
        options.mesh_file.empty() ? options.data_dir + "/mesh.json" : options.mesh_file;
    const auto mesh =
        io::file_exists(path) ? io::read_mesh_file(path) : Result<io::MeshFile>(io::MeshFile{});
    const auto identity = io::read_identity(options.data_dir);
    if (!mesh || !identity) return {};
    const auto* own = mesh->find(identity->key.id());
    return own == nullptr ? std::vector<std::string>{} : own->addresses;
}

io::DriverOptions driver_options(const Options& options) {
    io::DriverOptions driver;
    driver.data_dir = options.data_dir;
    driver.mesh_file = options.mesh_file;
    driver.advertise = options.advertise;
    driver.name = options.name;
    driver.seeds = options.join;
    driver.log = log_of(options);
    driver.history_bytes = options.history_bytes;
    driver.history_age = options.history_age;
    driver.events_age = options.events_age;
    driver.causes_bytes = options.causes_bytes;
    driver.events_bytes = options.events_bytes;
    driver.causes_age = options.causes_age;
    driver.voting = options.voting;
    driver.api = options.api;
    driver.api_pin = options.api_pin;
    driver.on_closed = options.on_closed;
    driver.lan = options.lan;
    driver.ephemeral = options.ephemeral;
    driver.relay = options.relay;
    driver.via = options.via;
    if (!options.bind.empty()) {
        driver.bind = options.bind;
        return driver;
    }
    const auto known = addresses_in_mesh(options);
    const auto own = io::parse_addresses(known);
    if (options.lan) {
        const bool has_port = own && !own->empty();
        driver.bind =
            io::Address{"0.0.0.0", has_port ? own->front().port : io::lan_node_port}.text();
        return driver;
    }
    if (known.empty()) return driver;
    driver.bind = own ? io::door_of(*own).text() : "127.0.0.1:0";
    driver.listed = known;
    return driver;
}

std::string mesh_text_of(const node::MeshAnswer& answer) {
    return io::text_of(io::mesh_file_of(answer));
}

tl::unexpected<Error> too_little(const std::string& cause) {
    return failure(ErrorCode::failed, "system_failed",
                   "this process lacks the resources for a node: " + cause,
                   "raise its limit of open files or threads: ulimit -n, ulimit -u");
}

}  // namespace

Result<void> Node::Inside::close() {
    if (closing_.exchange(true)) return {};
    if (is_view_) return backend_->close(limits::close_within);
    Result<void> closed;
    if (owns_backend_)
        closed = backend_->driver() == nullptr ? backend_->close(limits::close_within) : leave();
    if (!inbox_->is_in_child()) server_.reset();
    if (!inbox_->is_in_child()) relay_->close();
    inbox_->close();
    return closed;
}

Result<void> Node::Inside::leave() {
    finish_work();
    const BootTime begun = io::read_clocks().boot_time;
    auto left = ask(calls::leave())
                    .wait(std::chrono::duration_cast<std::chrono::milliseconds>(leave_within));
    const Duration used = std::min(io::read_clocks().boot_time - begun, leave_within);
    auto closed = backend_->close(limits::close_within - used);
    if (!closed) return closed;
    if (left || left.error().name == "node_closed") return {};
    return tl::unexpected<Error>(std::move(left.error()));
}

// Whoever closes the node in a handler, or has lost it, cannot wait.
void Node::Inside::finish_work() {
    if (drain_within_ <= Duration{0} || detail::inside_handler() || backend_->closed()) return;
    const auto is_done = std::make_shared<bool>(false);
    ask(calls::drain_to_stop(bounded(drain_within_))).then([is_done](const Result<Unit>&) {
        *is_done = true;
    });
    const auto until =
        io::deadline_in(std::chrono::ceil<std::chrono::milliseconds>(bounded(drain_within_)));
    while (!*is_done && std::chrono::steady_clock::now() < until && !inbox_->is_closed()) {
        try {
            inbox_->run(100ms);
        } catch (...) {  // a task that threw has failed with that reason
        }
    }
}

// Its members would lock and join: I5 of runtime/driver/driver.hpp.
Node::Inside::~Inside() {
    static_cast<void>(close());
    if (!is_view_) inbox_->discard();
    if (!inbox_->is_in_child()) return;
    new std::shared_ptr<detail::Inbox>(std::move(inbox_));
    new std::shared_ptr<void>(std::move(server_));
    new std::unique_ptr<io::Relay>(std::move(relay_));
}

Error Node::Inside::refused() const {
    return inbox_->is_in_child() ? detail::closed_in_child() : backend_->refused();
}

Result<Node> Node::open(Options options) {
    try {
        return Inside::open(options);
    } catch (const std::system_error& error) {
        return too_little(error.code().message());
    } catch (const std::bad_alloc&) {
        return too_little("out of memory");
    }
}

Result<Node> Node::Inside::open(const Options& options) {
    if (options.data_dir.empty()) {
        return failure(ErrorCode::invalid, "data_dir_missing", "Options::data_dir is empty",
                       "name a directory for the node's keys and journal");
    }
    if (auto apart = io::check_rehearsal_options(options); !apart) {
        return tl::unexpected<Error>(std::move(apart.error()));
    }
    if (auto fine = detail::check_options(options); !fine) return tl::unexpected(fine.error());
    // Of which the driver tells at once when it closes by itself: nobody polls for nothing.
    const auto inbox = std::make_shared<detail::Inbox>();
    auto wanted = driver_options(options);
    wanted.on_failure = [inbox] { inbox->close(); };
    auto port = io::enter_cluster(options, wanted);
    if (!port) return tl::unexpected<Error>(std::move(port.error()));
    auto driver = io::Driver::open(wanted);
    if (!driver) return tl::unexpected<Error>(std::move(driver.error()));
    inbox->set_log(options.log_level == LogLevel::off ? [](const LogRecord&) {}
                                                      : (*driver)->log_writer());
    Node node(std::make_shared<Inside>(io::embedded_backend(std::move(*driver), std::move(*port)),
                                       inbox, options.drain_within));
    if (!options.serve) return node;
    auto server = options.serve(node);
    if (!server) return tl::unexpected<Error>(std::move(server.error()));
    node.inside_->server_ = std::move(*server);
    return node;
}

Node Node::Inside::second_handle() const {
    auto second = std::make_shared<Inside>(backend_, std::make_shared<detail::Inbox>(), Duration{});
    second->owns_backend_ = false;
    return Node(std::move(second));
}

Node detail::node_for_server(Node& node) {
    return NodeAccess::second_handle(node);
}

bool detail::has_closed(Node& node) {
    return NodeAccess::backend_of(node)->closed();
}

std::uint64_t detail::memory_limit(Node& node) {
    return NodeAccess::backend_of(node)->driver()->memory()->limit();
}

Result<std::shared_ptr<void>> detail::claim_memory(Node& node, std::uint64_t cost,
                                                   std::chrono::nanoseconds stood) {
    return NodeAccess::backend_of(node)->driver()->memory()->claim(cost, stood);
}

void detail::close_because(Node& node, const Error& why) {
    NodeAccess::backend_of(node)->driver()->fail(why);
}

void detail::log_warning(Node& node, std::string_view event, const std::string& message) {
    const LogHandler log = NodeAccess::backend_of(node)->driver()->log_writer();
    if (log) log({LogLevel::warn, 0, event, {{"message", Value(message).json()}}});
}

Result<Node> connect(ConnectOptions options) {
    try {
        const auto inbox = std::make_shared<detail::Inbox>();
        auto backend = io::connected_backend(std::move(options), [inbox] { inbox->close(); });
        if (!backend) return tl::unexpected<Error>(std::move(backend.error()));
        return detail::NodeAccess::node_on(std::move(*backend), inbox);
    } catch (const std::system_error& error) {
        return too_little(error.code().message());
    }
}

void detail::serve_client(Node& node, int socket) {
    NodeAccess::relay_of(node).serve(Descriptor(socket));
}

Node::Node(std::shared_ptr<Inside> inside) : inside_(std::move(inside)) {}

Node::Node(Node&& other) noexcept = default;
Node& Node::operator=(Node&& other) noexcept = default;
Node::~Node() = default;

Result<void> Node::close() {
    return inside_->close();
}

const std::string& Node::id() const {
    return inside_->id();
}

const std::string& Node::bound() const {
    return inside_->backend().bound();
}

bool Node::ready() const {
    return inside_->backend().ready();
}

bool Node::healthy() const {
    return inside_->backend().healthy();
}

std::shared_ptr<detail::Call> Node::start_call(Result<detail::EncodedCall> call) const {
    return inside_->start(std::move(call));
}

Result<Watch> Node::open_stream(Result<detail::EncodedCall> call,
                                std::function<void(ByteView)> item) const {
    return inside_->follow(std::move(call), std::move(item));
}

Pending<Status> Node::status() const {
    return ask(calls::status());
}

Pending<Status> Node::when_ready(Time timeout) const {
    return ask(calls::when_ready(timeout));
}

Pending<Metrics> Node::metrics() const {
    return ask(calls::metrics());
}

Pending<MemberPage> Node::members(const std::string& after, std::uint32_t max) const {
    return ask(calls::members(after, max));
}

Result<Watch> Node::watch_members(MemberHandler handler) {
    return inside_->watch(calls::watch_members(), std::move(handler));
}

Result<Watch> Node::attach(const std::string& agent, const std::string& session) {
    return follow(calls::attach(agent, session), [](const Result<Unit>&) {});
}

Pending<AgentPage> Node::agents(const std::string& after) const {
    return ask(calls::agents(after));
}

Pending<Unit> Node::drain() {
    return ask(calls::drain());
}

Pending<Unit> Node::leave() {
    return ask(calls::leave());
}

Pending<Unit> Node::admit(const std::string& certificate,
                          const std::vector<std::string>& addresses) {
    return ask(calls::admit(certificate, addresses));
}

Pending<std::string> Node::mesh_file() const {
    return inside_->ask(node::MeshAsk{}, mesh_text_of);
}

Result<void> Node::disturb(const std::string& peer, const Disturbance& disturbance) {
    io::Driver* driver = inside_->backend().driver();
    if (driver == nullptr) {
        return tl::unexpected(io::owner_only("inject faults into", "run starling dev cut"));
    }
    const auto id = detail::node_of(peer);
    if (!id) return tl::unexpected<Error>(id.error());
    io::LinkRule rule{disturbance.cut, bounded(disturbance.delay), {}};
    if (disturbance.lasts > Duration{0}) {
        rule.until = io::read_clocks().boot_time + bounded(disturbance.lasts);
    }
    driver->disturbances().set(*id, rule);
    return {};
}

std::size_t Node::poll(std::chrono::milliseconds timeout) {
    return inside_->inbox().run(timeout).tasks;
}

void Node::run() {
    detail::Inbox& inbox = inside_->inbox();
    while (!inbox.is_closed() && !inbox.take_stop() && !inbox.run(1s).is_stopped) {
    }
    if (inbox.is_closed()) inbox.run(0ms);  // of what ended with node_closed
}

void Node::stop() {
    inside_->inbox().stop();
}

std::optional<NodeEvent> Node::next_event(std::chrono::milliseconds timeout) {
    return inside_->inbox().next(timeout);
}

int Node::event_fd() const {
    return inside_->inbox().fd();
}

std::string_view version() {
    return STARLING_VERSION_TEXT;
}

unsigned wire_version_number() {
    return release_levels().max;
}

}  // namespace starling
