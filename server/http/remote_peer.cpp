// The part of HttpServer that serves its TLS port.
#include "server/http/remote_peer.hpp"

#include "server/common/connection_string.hpp"
#include "server/common/words.hpp"
#include "server/http/server.hpp"
#include <starling/status.hpp>

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <utility>

namespace starling::cli {
namespace {

using PeerStage = RemotePeer::Stage;

constexpr char tls_handshake_record = 0x16;

std::optional<std::chrono::milliseconds> term_in_header(std::string_view header) {
    constexpr std::string_view key = ";term=";
    constexpr std::size_t id_min = 16;
    constexpr std::size_t id_max = 64;
    const std::size_t id_size = header.find(key);
    if (id_size < id_min || id_size > id_max) return std::nullopt;
    const std::uint64_t number = parse_number(header.substr(id_size + key.size())).value_or(0);
    const std::chrono::milliseconds term(std::min<std::uint64_t>(number, UINT32_MAX));
    if (term < session_term_min || term > session_term_max) return std::nullopt;
    return term;
}

}  // namespace

void HttpServer::listen_tls(Descriptor listener, const ServerCertificate& certificate) {
    doors_.push_back({Place::tls_port, std::move(listener)});
    remote_port_.certificate = &certificate;
}

// The clients stay in the table, because their locks would otherwise be released.
void HttpServer::dismiss_remote_clients() {
    std::erase_if(doors_, [](const Door& door) { return door.place == Place::tls_port; });
    for (auto& [id, client] : clients_) {
        if (client.remote) ::shutdown(client.fd.get(), SHUT_RDWR);
    }
}

// A connection that finds no room is closed before its handshake, so it has sent no request.
void HttpServer::admit_remote(Descriptor fd) {
    const bool is_spare = fd.get() < descriptors_max_ / 4 * 3;  // I2
    const bool fits = (is_spare && is_free(Seat::greeting, Place::tls_port)) || drop_greeting();
    if (!fits) {
        ++remote_port_.handshakes_failed;
        return;
    }
    tune_remote_socket(fd.get());
    Client client{std::move(fd), Place::tls_port};
    client.since = Clock::now();
    client.remote = std::make_unique<RemotePeer>(
        RemotePeer{TlsStream(remote_port_.certificate->context(), client.fd.get()), client.since});
    add(std::move(client));
}

// I1. A client that has just finished its handshake may be sending a request, and is spared.
bool HttpServer::drop_greeting() {
    Client* least = nullptr;
    for (auto& [id, client] : clients_) {
        if (client.gone || !client.remote || client.remote->has_asked) continue;
        if (least == nullptr || client.remote->stage < least->remote->stage) least = &client;
    }
    if (least == nullptr) return false;
    const bool is_young = Clock::now() - least->remote->accepted < std::chrono::seconds(1);
    if (least->remote->stage == PeerStage::encrypted && is_young) return false;
    least->fd = Descriptor();
    least->gone = true;
    return true;
}

bool HttpServer::is_shaking_hands(const Client& client) {
    return client.remote && (client.remote->stage == PeerStage::accepted ||
                             client.remote->stage == PeerStage::handshake);
}

TlsStream* HttpServer::tls_of(Client& client) {
    const bool is_encrypted = client.remote && client.remote->stage == PeerStage::encrypted;
    return is_encrypted ? &client.remote->tls : nullptr;
}

void HttpServer::shake_hands(Client& client) {
    RemotePeer& peer = *client.remote;
    if (peer.stage == PeerStage::accepted) {
        char first = 0;
        const auto count = ::recv(client.fd.get(), &first, 1, MSG_PEEK);
        client.gone = count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR);
        if (count <= 0) return;
        peer.stage = first == tls_handshake_record ? PeerStage::handshake : PeerStage::plain;
    }
    if (peer.stage == PeerStage::plain) {
        return turn_away(client, {ErrorCode::invalid, "tls_required",
                                  "this port serves HTTPS, but the request was not encrypted",
                                  "use https://; revoke any token that you sent", Changed::no});
    }
    const TlsStream::Handshake state = peer.tls.handshake();
    if (state == TlsStream::Handshake::pending) return;
    if (state == TlsStream::Handshake::done) {
        peer.stage = PeerStage::encrypted;
        return;
    }
    ++remote_port_.handshakes_failed;
    client.gone = true;
}

void HttpServer::read_encrypted(std::uint64_t id, Client& client) {
    RemotePeer& peer = *client.remote;
    const bool is_heard = client.state == State::reading;
    std::string ignored;
    const auto count = peer.tls.receive(is_heard ? client.input : ignored);
    client.gone = client.gone || !count;
    if (!count || *count == 0) return;
    if (client.state == State::streaming) peer.has_said_goodbye = true;
    if (client.state == State::streaming && client.is_chunked) end_stream(client);
    if (!is_heard) return;
    peer.request_bytes += *count;
    if (peer.request_bytes <= remote_small_request || buffered_bytes() <= remote_buffered_max) {
        return read_request(id, client);
    }
    peer.request_bytes = 0;  // I3
    client.input = std::string();
    turn_away(client, full("it is receiving 256 MiB of requests"));
}

std::size_t HttpServer::buffered_bytes() const {
    std::size_t total = 0;
    for (const auto& [id, client] : clients_) {
        if (client.remote) total += client.remote->request_bytes;
    }
    return total;
}

std::optional<Error> HttpServer::take_remote_request(Client& client, const HttpRequest& request) {
    const auto header = request.headers.find("starling-session");
    if (!client.remote) {  // I5
        if (header == request.headers.end()) return std::nullopt;
        client.remote =
            std::make_unique<RemotePeer>(RemotePeer{.stage = PeerStage::plain, .has_asked = true});
    }
    RemotePeer& peer = *client.remote;
    peer.request_bytes = 0;
    if (!peer.has_asked && !is_free(Seat::asking, client.place) && !drop_silent(client.place)) {
        return full("1024 remote clients are active");
    }
    peer.has_asked = true;
    const auto stream = request.headers.find("starling-stream");
    client.is_chunked = request.is_remote && request.keep_alive &&
                        stream != request.headers.end() && stream->second == "chunked";
    if (header == request.headers.end()) {
        peer.session.reset();  // a proxy may reuse the connection for another client
        return std::nullopt;
    }
    if (!peer.session || peer.session->header != header->second) {
        peer.session = session_named(header->second);
    }
    if (!peer.session) {
        return Error{ErrorCode::invalid, "header_unsupported",
                     "the header Starling-Session is not ID;term=MILLISECONDS",
                     "send an id of 16 to 64 bytes and a term of 1000 to 120000", Changed::no};
    }
    peer.session->heard = Clock::now();
    return std::nullopt;
}

// Null if the header is malformed.
std::shared_ptr<RemoteSession> HttpServer::session_named(const std::string& header) const {
    const auto term = term_in_header(header);
    if (!term) return nullptr;
    for (const auto& [id, client] : clients_) {
        if (!client.remote || !client.remote->session) continue;
        const auto& session = client.remote->session;
        if (session->header == header && !session->has_expired) return session;
    }
    return std::make_shared<RemoteSession>(RemoteSession{header, *term});
}

// I1, I4
void HttpServer::drop_if_overdue(Client& client, Clock::time_point now) {
    RemotePeer& peer = *client.remote;
    if (!peer.has_asked && client.state != State::queued &&
        now - peer.accepted > patience_.request) {
        if (is_shaking_hands(client)) ++remote_port_.handshakes_failed;
        client.gone = true;
    }
    if (!peer.session || now - peer.session->heard <= peer.session->term) return;
    if (!std::exchange(peer.session->has_expired, true)) ++remote_port_.sessions_expired;
    client.gone = true;
}

// I6. The handler of the stream may be the caller, so it hears of the end later.
void HttpServer::read_again(Client& client) {
    if (auto ended = take_ended(client)) due_.emplace(Clock::now(), std::move(ended));
    client.drained = nullptr;
    client.remote->promised_until = {};
    client.remote->has_said_goodbye = false;
    client.state = State::reading;
    ++client.request;  // what the handler still sends reaches nobody
}

std::function<void()> HttpServer::take_ended(Client& client) {
    auto ended = std::exchange(client.ended, {});
    const RemotePeer* peer = client.remote.get();
    if (!ended || peer == nullptr || peer->has_said_goodbye) return ended;
    if (peer->promised_until <= Clock::now()) return ended;
    due_.emplace(peer->promised_until, std::move(ended));
    return {};
}

void Exchange::promise_for(std::chrono::nanoseconds time) const {
    auto* client = server_->client(connection_, request_);
    if (client == nullptr || !client->remote || client->state != HttpServer::State::streaming) {
        return;
    }
    auto& until = client->remote->promised_until;
    until = std::max(until, HttpServer::Clock::now() + time);
}

const ServerCertificate* Exchange::server_certificate() const {
    return server_->remote_port_.certificate;
}

void Exchange::measure_server(Metrics& metrics) const {
    const RemotePort& port = server_->remote_port_;
    if (port.certificate == nullptr) return;
    const auto connections = std::ranges::count_if(
        server_->clients_, [](const auto& each) { return each.second.remote != nullptr; });
    metrics.gauges.push_back({"api_connections", static_cast<std::uint64_t>(connections)});
    metrics.gauges.push_back({"api_certificate_expiry_seconds", port.certificate->expiry()});
    metrics.counters.push_back({"api_handshakes_failed", port.handshakes_failed});
    metrics.counters.push_back({"api_sessions_expired", port.sessions_expired});
}

}  // namespace starling::cli
