#include "server/http/remote_mesh.hpp"

#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/random_name.hpp"
#include "server/http/message.hpp"
#include <starling/pending.hpp>

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <csignal>
#include <map>
#include <thread>
#include <utility>

namespace starling::cli {

struct NodeSession {
    const RemoteMesh* mesh = nullptr;
    RemoteTarget target;
    std::string prefix;
    std::string headers;
    TlsContext context;
    bool follows_key = false;  // I4; false if the pinned key is that of a proxy
    std::atomic<std::int64_t> clock_offset_ms = INT64_MIN / 2;  // this machine minus the node
    std::int64_t heartbeat_ms = 0;                              // when the latest one was sent

    std::mutex lock;  // guards the rest
    std::condition_variable changed;
    std::vector<std::string> pins;
    bool has_seen_other_key = false;  // the next heartbeat must fetch the node's pin
    std::set<int> sockets;
    bool has_ended = false;
};

namespace {

using SessionClock = std::chrono::steady_clock;

constexpr int heartbeats_per_term = 5;
constexpr std::uint64_t heartbeats_until_calm = 30;
constexpr int slowness_max = 8;
constexpr std::chrono::milliseconds quick_patience{1000};

struct OpenMeshes {
    std::mutex lock;
    std::map<std::string, RemoteMesh> by_path;
};

// Never destroyed, because heartbeat threads run until the process has exited.
OpenMeshes& open_meshes() {
    static auto* const meshes = new OpenMeshes;
    return *meshes;
}

std::int64_t own_boot_ms() {
    return std::chrono::floor<std::chrono::milliseconds>(detail::since_boot()).count();
}

// I1
void end_node_session(NodeSession& session) {
    const std::scoped_lock held(session.lock);
    session.has_ended = true;
    session.changed.notify_all();
    for (const int socket : session.sockets) ::shutdown(socket, SHUT_RDWR);
}

bool is_session_open(NodeSession& session) {
    const std::scoped_lock held(session.lock);
    return !session.has_ended;
}

// "none" matches no key.
std::string pin_of_responder(const Value& endpoints) {
    for (const Value& item : list_at(endpoints, "items")) {
        if (at(item, "node") == at(endpoints, "node")) return text_at(item, "pin");
    }
    return "none";
}

Result<TlsSocket> dial_session(NodeSession& session, std::chrono::milliseconds patience) {
    std::unique_lock held(session.lock);
    const std::vector<std::string> pins = session.pins;
    held.unlock();
    return TlsSocket::dial(session.context, session.target, pins, SessionClock::now() + patience);
}

// I4. False if the session has ended instead.
bool await_current_pin(NodeSession& session) {
    std::unique_lock held(session.lock);
    session.has_seen_other_key = true;
    session.changed.wait(held, [&] { return !session.has_seen_other_key || session.has_ended; });
    return !session.has_ended;
}

std::string with_session_headers(std::string_view request, const NodeSession& session,
                                 const std::string& token) {
    constexpr std::string_view host = "Host: localhost\r\n";
    std::string text = under_prefix(session.prefix, request);
    return text.replace(text.find(host), host.size(),
                        session.headers + "Authorization: Bearer " + token + "\r\n");
}

// I3: the node read its clock after this machine did, so each sample is a lower bound. An earlier
// bound stays valid once `drift` is taken off.
Result<Value> send_heartbeat(NodeSession& session, TlsSocket& socket, std::string_view target,
                             std::chrono::milliseconds patience) {
    const std::int64_t drift = 1 + patience.count() / 1000;
    const std::int64_t sent = own_boot_ms();
    session.heartbeat_ms = sent;
    const std::string request = http_request_text("GET", target, {});
    auto answer = socket.ask(with_session_headers(request, session, session.mesh->token()),
                             SessionClock::now() + patience);
    session.clock_offset_ms -= drift;
    if (!answer) return answer;
    const std::int64_t sample = sent - number_at(*answer, "boot_ms") - 1;
    session.clock_offset_ms = std::max(session.clock_offset_ms.load(), sample);
    return answer;
}

// Commands read their signals from a descriptor, which works only if no thread accepts them.
template <class Work>
void detach_without_signals(Work work) {
    sigset_t all{};
    sigset_t before{};
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, &before);
    std::thread(std::move(work)).detach();
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

bool is_token_refusal(const Error& error) {
    return error.name.starts_with("token_");
}

}  // namespace

RemoteConnection::RemoteConnection(std::shared_ptr<NodeSession> session, TlsSocket socket)
    : session_(std::move(session)), socket_(std::move(socket)) {
    const std::scoped_lock held(session_->lock);
    session_->sockets.insert(fd());
    if (session_->has_ended) ::shutdown(fd(), SHUT_RDWR);
}

RemoteConnection::~RemoteConnection() {
    const std::scoped_lock held(session_->lock);
    session_->sockets.erase(fd());
}

std::string RemoteConnection::authorized(std::string_view request) {
    token_ = session_->mesh->token();
    return with_session_headers(request, *session_, token_);
}

bool RemoteConnection::is_outdated_by(const Error& error) const {
    return is_token_refusal(error) && token_ != session_->mesh->token();
}

std::int64_t RemoteConnection::local_boot_ms(std::int64_t node_boot_ms) const {
    return node_boot_ms + session_->clock_offset_ms;
}

RemoteMesh::RemoteMesh(ConnectionString url, std::string file)
    : given_(std::move(url)),
      file_(std::move(file)),
      patience_(std::chrono::milliseconds(given_.term) / 4),
      renewed_(given_) {}

Result<std::string> RemoteMesh::open(std::string_view url, const std::string& file) {
    const auto parsed = ConnectionString::parse(url);
    if (!parsed) return tl::unexpected(parsed.error());
    OpenMeshes& meshes = open_meshes();
    const std::scoped_lock held(meshes.lock);
    for (const auto& [path, mesh] : meshes.by_path) {
        if (mesh.given_.text() == parsed->text() && mesh.file_ == file) return path;
    }
    std::string path = std::string(url_scheme) + parsed->addresses.front();
    while (meshes.by_path.contains(path)) path += '+';
    meshes.by_path.try_emplace(path, *parsed, file);
    return path;
}

RemoteMesh* RemoteMesh::at_path(const std::string& path) {
    if (!path.starts_with(url_scheme)) return nullptr;
    OpenMeshes& meshes = open_meshes();
    const std::scoped_lock held(meshes.lock);
    const auto found = meshes.by_path.find(path);
    return found == meshes.by_path.end() ? nullptr : &found->second;
}

Result<std::unique_ptr<RemoteConnection>> RemoteMesh::connect() {
    std::string cause;
    for (int attempt = 0; attempt < 2; ++attempt) {
        const auto current = session();
        if (!current) return tl::unexpected(current.error());
        NodeSession& chosen = **current;
        auto socket = dial_session(chosen, patience_ * slowness_.load());
        const bool has_other_key = !socket && socket.error().name == "server_untrusted";
        if (has_other_key && chosen.follows_key && await_current_pin(chosen)) {
            socket = dial_session(chosen, patience_ * slowness_.load());
        }
        if (socket) return std::make_unique<RemoteConnection>(*current, std::move(*socket));
        end_node_session(chosen);
        cause = socket.error().message;
    }
    return failure(ErrorCode::failed, "node_unreachable",
                   fmt::format("the node at {} is not reachable: {}", address(), cause),
                   "retry later");
}

Result<std::shared_ptr<NodeSession>> RemoteMesh::session() {
    const std::scoped_lock held(choosing_);
    if (session_ && is_session_open(*session_)) return session_;
    if (begin_any(Round::quick)) return session_;
    return begin_any(Round::patient).map([this] { return session_; });
}

// The node that has just failed comes last. After the first session, a wrong certificate counts as
// one more unreachable node: a new machine may have the address of an old one.
Result<void> RemoteMesh::begin_any(Round round) {
    std::vector<std::string> addresses = url().addresses;
    if (session_) std::rotate(addresses.begin(), addresses.begin() + 1, addresses.end());
    std::optional<Error> refusal;
    bool has_wrong_certificate = false;
    std::string causes;
    for (const std::string& address : addresses) {
        const auto begun = begin_at(address, round);
        if (begun) return {};
        if (is_token_refusal(begun.error())) refusal = begun.error();
        if (begun.error().name == "server_untrusted") has_wrong_certificate = true;
        causes +=
            fmt::format("{}{}: {}", causes.empty() ? "" : "; ", address, begun.error().message);
    }
    if (refusal) return tl::unexpected(*refusal);
    if (has_wrong_certificate && !session_) {
        return failure(ErrorCode::invalid, "server_untrusted",
                       "no node could be verified, so the token was not sent: " + causes,
                       "compare the pins with starling endpoints, run on a node");
    }
    return failure(ErrorCode::failed, "node_unreachable",
                   "no node of the connection string is reachable: " + causes,
                   "check the network, and that the nodes run with --api");
}

Result<void> RemoteMesh::begin_at(const std::string& address, Round round) {
    const std::string server = split_prefix(address).server;
    const auto found = resolve_address(server);
    if (!found) return tl::unexpected(found.error());
    const std::string host = host_and_port(server).value_or(HostAndPort{}).host;
    Result<void> outcome;
    for (const SocketAddress& each : *found) {
        auto greeted = greet(address, {host, each}, round);
        if (greeted) return {};
        if (outcome || outcome.error().name == "node_unreachable") outcome = std::move(greeted);
    }
    return outcome;
}

Result<TlsSocket> RemoteMesh::dial_first(NodeSession& session, std::chrono::milliseconds patience) {
    const TlsRole role = session.pins.empty() ? TlsRole::verifying_client : TlsRole::pinning_client;
    if (!contexts_.contains(role)) {
        const auto made = make_tls_context(role);
        if (!made) return tl::unexpected(made.error());
        contexts_[role] = *made;
    }
    session.context = contexts_[role];
    auto socket = dial_session(session, patience);
    if (socket || socket.error().name != "server_untrusted") return socket;
    if (std::ranges::find(session.pins, authority_pin) == session.pins.end()) return socket;
    session.pins.clear();
    return dial_first(session, patience);
}

// The quick round passes over nodes that are slow or still joining.
Result<void> RemoteMesh::greet(const std::string& address, RemoteTarget target, Round round) {
    const auto patience = round == Round::quick ? std::min(patience_, quick_patience) : patience_;
    auto session = std::make_shared<NodeSession>();
    session->mesh = this;
    session->target = std::move(target);
    session->pins = url().pins;
    const auto [server, prefix] = split_prefix(address);
    session->prefix = prefix;
    session->headers = fmt::format("Host: {}\r\nStarling-Session: {};term={}\r\n", server,
                                   random_name(), std::chrono::milliseconds(given_.term).count());
    auto socket = dial_first(*session, patience);
    if (!socket) return tl::unexpected(socket.error());
    auto endpoints = send_heartbeat(*session, *socket, "/v1/endpoints", patience);
    if (!endpoints) return tl::unexpected(endpoints.error());
    if (round == Round::quick && at(*endpoints, "ready") != Value(true)) {
        return failure(ErrorCode::overloaded, "not_ready", "it has not joined its mesh");
    }
    // Only this node's key is accepted from now on, even if the name leads to others too.
    if (!session->pins.empty()) session->pins = {socket->tls.peer_pin()};
    session->follows_key = session->pins == std::vector{pin_of_responder(*endpoints)};
    const std::scoped_lock held(lock_);
    const std::string node = text_at(*endpoints, "node");
    if (!node_.empty() && node != node_) ++moves_;
    node_ = *used_.insert(node).first;
    address_ = address;
    endpoints_ = std::move(*endpoints);
    session_ = session;
    detach_without_signals(
        [this, session, kept = std::move(*socket)]() mutable { keep_alive(session, kept); });
    return {};
}

// Waits until the next heartbeat is due. Nothing arrives meanwhile, unless the connection closes.
// A proxy closes it after some number of requests, so it is replaced, unless the session may have
// expired at the node.
bool RemoteMesh::rest(NodeSession& session, TlsSocket& socket) const {
    const std::chrono::milliseconds term = given_.term;
    const auto due = SessionClock::now() + term / heartbeats_per_term;
    if (!socket.await(POLLIN, due)) return true;
    if (own_boot_ms() - session.heartbeat_ms > term.count() / 2) return false;
    auto fresh = dial_session(session, patience_);
    if (!fresh) return false;
    socket = std::move(*fresh);
    // The server may still send session tickets, which are no data.
    for (std::string data; socket.await(POLLIN, due);) {
        if (socket.tls.receive(data) != std::size_t{0}) return false;
    }
    return true;
}

// A refusal shows that the node is alive; the client's own requests report it.
void RemoteMesh::keep_alive(const std::shared_ptr<NodeSession>& session, TlsSocket& socket) {
    for (std::uint64_t beat = 1; rest(*session, socket); ++beat) {
        std::unique_lock session_held(session->lock);
        if (session->has_ended) return;
        const bool is_awaited = session->has_seen_other_key;
        session_held.unlock();
        const bool lists = is_awaited || beat % heartbeats_per_term == 0;
        if (beat == heartbeats_until_calm) slowness_ = 1;
        auto answer =
            send_heartbeat(*session, socket, lists ? "/v1/endpoints" : "/v1/endpoints?max=0",
                           patience_ * slowness_.load());
        if (!answer && answer.error().name == "node_unreachable") {
            slowness_ = std::min(2 * slowness_.load(), slowness_max);
            break;
        }
        if (!answer && answer.error().name == "disk_stalled") break;
        const std::scoped_lock held(lock_, session->lock);
        if (answer && lists) {
            endpoints_ = std::move(*answer);
            if (session->follows_key) session->pins = {pin_of_responder(endpoints_)};
        }
        if (is_awaited) session->has_seen_other_key = false;
        session->changed.notify_all();
    }
    end_node_session(*session);
}

// I5. A file that is missing or half written changes nothing.
void RemoteMesh::reread_file() const {
    if (file_.empty()) return;
    const auto text = read_text(file_);
    if (!text || *text == file_text_) return;
    file_text_ = *text;
    const auto found = ConnectionString::parse(*text);
    if (!found) return;
    ConnectionString known = renewed_;
    known.add(endpoints_);
    const auto overlap = [](const auto& some, const auto& others) {
        return std::ranges::any_of(some, [&](const std::string& each) {
            return each != authority_pin && std::ranges::count(others, each) > 0;
        });
    };
    if (overlap(found->addresses, known.addresses) || overlap(found->pins, known.pins)) {
        renewed_ = *found;
    }
}

std::string RemoteMesh::token() const {
    const std::scoped_lock held(lock_);
    reread_file();
    return renewed_.token;
}

ConnectionString RemoteMesh::url() const {
    const std::scoped_lock held(lock_);
    reread_file();
    ConnectionString known = renewed_;
    known.add(endpoints_);
    if (renewed_.pins.empty()) known.pins.clear();
    if (address_.empty()) return known;
    std::erase(known.addresses, address_);
    known.addresses.insert(known.addresses.begin(), address_);
    return known;
}

std::string RemoteMesh::address() const {
    const std::scoped_lock held(lock_);
    return address_;
}

std::string RemoteMesh::node() const {
    const std::scoped_lock held(lock_);
    return node_;
}

bool RemoteMesh::has_used(const std::string& node_id) const {
    const std::scoped_lock held(lock_);
    return used_.contains(node_id);
}

std::uint64_t RemoteMesh::moves() const {
    const std::scoped_lock held(lock_);
    return moves_;
}

std::string node_text(const std::string& path) {
    const RemoteMesh* mesh = RemoteMesh::at_path(path);
    return mesh == nullptr ? "unix:" + path : mesh->url().addresses.front();
}

std::string node_variable(const std::string& path) {
    const RemoteMesh* mesh = RemoteMesh::at_path(path);
    return "STARLING_NODE=" + (mesh == nullptr ? "unix:" + path : mesh->url().text());
}

std::string socket_variable(const std::string& path) {
    return "STARLING_SOCKET=" + (RemoteMesh::at_path(path) == nullptr ? path : "");
}

std::string node_token(const std::string& path) {
    const RemoteMesh* mesh = RemoteMesh::at_path(path);
    return mesh == nullptr ? std::string() : mesh->token();
}

std::uint64_t node_moves(const std::string& path) {
    const RemoteMesh* mesh = RemoteMesh::at_path(path);
    return mesh == nullptr ? 0 : mesh->moves();
}

}  // namespace starling::cli
