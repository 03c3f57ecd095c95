// Exchange: how handlers answer (server.hpp).
#include "server/common/json.hpp"
#include "server/http/server.hpp"

#include <utility>

namespace starling::cli {

void Exchange::reply(const HttpResponse& response) const {
    auto* client = server_->client(connection_, request_);
    if (client == nullptr || client->state != HttpServer::State::handling) return;
    server_->send(*client, response);
    server_->write_to(*client);
}

void Exchange::reply(const Value& document, unsigned status) const {
    const auto* client = server_->client(connection_, request_);
    const auto* map = document.as<Value::Map>();
    const bool is_list = map != nullptr && map->contains("items");
    if (client == nullptr || client->remark.empty() || !is_list ||
        !list_at(document, "items").empty()) {
        return reply(HttpResponse{status, "application/json", json_text(document), {}});
    }
    Value::Map remarked = *map;
    remarked["message"] = client->remark;
    reply(HttpResponse{status, "application/json", json_text(remarked), {}});
}

void Exchange::fail(const Error& error) const {
    const auto* client = server_->client(connection_, request_);
    const bool is_remarked =
        client != nullptr && !client->remark.empty() && error.code == ErrorCode::not_found;
    if (!is_remarked) return reply(problem(error));
    Error remarked = error;
    remarked.message += "; " + client->remark;
    reply(problem(remarked));
}

void Exchange::remark_when_empty(std::string remark) const {
    if (auto* client = server_->client(connection_, request_)) client->remark = std::move(remark);
}

void Exchange::reply_stream_head() const {
    auto* client = server_->client(connection_, request_);
    if (client == nullptr || client->state != HttpServer::State::handling) return;
    client->output += http_stream_head();
    client->keep_alive = false;
    client->state = HttpServer::State::last_words;
    client->since = HttpServer::Clock::now();
    server_->write_to(*client);
}

bool Exchange::be_patient() const {
    auto* client = server_->client(connection_, request_);
    if (client == nullptr || client->patient) return true;
    client->patient = server_->is_free(HttpServer::Seat::waiting, client->place);
    if (!client->patient) fail(HttpServer::full("1024 requests are waiting for responses"));
    return client->patient;
}

void Exchange::when_abandoned(std::function<void()> then) const {
    auto* client = server_->client(connection_, request_);
    if (client == nullptr) return then();
    if (client->state == HttpServer::State::handling) client->ended = std::move(then);
}

void Exchange::begin_stream(std::function<void()> ended, StreamUse use) const {
    auto* client = server_->client(connection_, request_);
    if (client == nullptr || client->state != HttpServer::State::handling) return ended();
    const bool works = use == StreamUse::working;
    const auto seat = works ? HttpServer::Seat::working : HttpServer::Seat::reading;
    if (!server_->is_free(seat, client->place)) {
        fail(HttpServer::full(works ? "1024 streams are open for workers and holders"
                                    : "all seats for readers of streams are taken"));
        return ended();
    }
    client->state = HttpServer::State::streaming;
    client->stream_seat = seat;
    client->output += http_stream_head(client->is_chunked ? Connection::keep : Connection::close);
    client->ended = std::move(ended);
    client->since = client->behind_since = HttpServer::Clock::now();
}

void Exchange::push(std::string_view event, std::string_view text, std::string_view id) const {
    auto* client = server_->client(connection_, request_);
    if (client == nullptr) return;
    server_->push(*client, http_event(event, text, id), text.size() >= http_large_event_bytes);
}

void Exchange::push_assignment(std::string_view event, std::string_view text) const {
    auto* client = server_->client(connection_, request_);
    if (client != nullptr) server_->push(*client, http_event(event, text, {}), true);
}

bool Exchange::has_room() const {
    const auto* client = server_->client(connection_, request_);
    if (client == nullptr || client->state != HttpServer::State::streaming) return false;
    return client->output.size() < http_room_below;
}

void Exchange::when_drained(std::function<void()> then) const {
    auto* client = server_->client(connection_, request_);
    const bool streams = client != nullptr && client->state == HttpServer::State::streaming;
    if (streams) client->drained = std::move(then);
}

void Exchange::end_stream() const {
    auto* client = server_->client(connection_, request_);
    if (client == nullptr || client->state != HttpServer::State::streaming) return;
    server_->end_stream(*client);
    client->since = HttpServer::Clock::now();
}

void Exchange::end_stream(const Error& why, std::string_view id) const {
    push("error", problem(why).body, id);
    end_stream();
}

Descriptor Exchange::upgrade(std::string_view protocol) const {
    auto* client = server_->client(connection_, request_);
    if (client == nullptr || client->state != HttpServer::State::handling) return {};
    client->output += "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " +
                      std::string(protocol) + "\r\n\r\n";
    server_->write_to(*client);
    client->gone = true;
    return client->output.empty() ? std::move(client->fd) : Descriptor();
}

Descriptor Exchange::take_socket() const {
    auto* client = server_->client(connection_, request_);
    if (client == nullptr || client->state != HttpServer::State::handling) return {};
    client->gone = true;
    return client->output.empty() ? std::move(client->fd) : Descriptor();
}

bool Exchange::is_open() const {
    return server_->client(connection_, request_) != nullptr;
}

std::optional<std::uint32_t> Exchange::peer_user() const {
    const auto* client = server_->client(connection_, request_);
    return client == nullptr ? std::nullopt : loopback_peer_user(client->fd.get());
}

void Exchange::later(std::chrono::milliseconds delay, std::function<void()> then) const {
    server_->due_.emplace(HttpServer::Clock::now() + delay, std::move(then));
}

}  // namespace starling::cli
