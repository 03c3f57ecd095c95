#include "features/causes/commands/collector.hpp"

#include "server/common/descriptor.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/channel.hpp"
#include "server/http/message.hpp"
#include "server/http/remote_dial.hpp"
#include "server/http/tls.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <optional>
#include <system_error>
#include <utility>

namespace starling::cli {
namespace {

// A connection with or without TLS. Its errors have only the cause as their message.
class CollectorLink {
public:
    explicit CollectorLink(TlsSocket::Deadline deadline) : deadline_(deadline) {}

    [[nodiscard]] Result<void> open(const Collector& collector, const SocketAddress& to) {
        if (collector.has_tls) return open_tls({collector.host, to});
        const int type = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
        fd_ = Descriptor(::socket(to.storage.ss_family, type, 0));
        if (!fd_.is_open() ||
            (::connect(fd_.get(), to.get(), to.size) != 0 && errno != EINPROGRESS)) {
            return failed(std::system_category().message(errno));
        }
        if (!await(POLLOUT)) return failed("no response in time");
        int cause = 0;
        socklen_t size = sizeof cause;
        ::getsockopt(fd_.get(), SOL_SOCKET, SO_ERROR, &cause, &size);
        if (cause != 0) return failed(std::system_category().message(cause));
        return {};
    }

    // A collector may refuse and close before it has read the whole request.
    [[nodiscard]] Result<HttpReply> ask(std::string_view request) {
        ResponseReader reader;
        std::string input;
        Reading reading = Reading::more;
        while (reading == Reading::more) {
            if (!request.empty()) request.remove_prefix(write(request).value_or(request.size()));
            const auto events = static_cast<short>(request.empty() ? POLLIN : POLLIN | POLLOUT);
            if (!await(events)) return failed("no response in time");
            if (!read(input)) {
                reading = reader.end();
                break;
            }
            if (!input.empty()) reading = reader.feed(input);
        }
        if (reading != Reading::complete) return failed("it sent no HTTP/1.1 response");
        return HttpReply{reader.status(), reader.take_body()};
    }

private:
    [[nodiscard]] static tl::unexpected<Error> failed(std::string cause) {
        return failure(ErrorCode::failed, "collector_failed", std::move(cause));
    }

    [[nodiscard]] Result<void> open_tls(const RemoteTarget& target) {
        const auto context = make_tls_context(TlsRole::verifying_client);
        if (!context) return tl::unexpected(context.error());
        auto socket = TlsSocket::dial(*context, target, {}, deadline_);
        if (!socket) return tl::unexpected(socket.error());
        fd_ = std::move(socket->fd);
        tls_.emplace(std::move(socket->tls));
        return {};
    }

    [[nodiscard]] bool await(short events) const {
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(
            deadline_ - TlsSocket::Deadline::clock::now());
        pollfd polled{fd_.get(), events, 0};
        return left.count() > 0 && ::poll(&polled, 1, static_cast<int>(left.count())) > 0;
    }

    [[nodiscard]] std::optional<std::size_t> write(std::string_view bytes) {
        return tls_ ? tls_->send(bytes) : send_some(fd_.get(), bytes);
    }

    // False once the connection is over.
    [[nodiscard]] bool read(std::string& input) {
        if (tls_) return tls_->receive(input).has_value();
        std::array<char, 4096> bytes{};
        const auto count = ::recv(fd_.get(), bytes.data(), bytes.size(), 0);
        if (count > 0) input.append(bytes.data(), static_cast<std::size_t>(count));
        return count > 0 || (count < 0 && errno == EAGAIN);
    }

    TlsSocket::Deadline deadline_;
    Descriptor fd_;
    std::optional<TlsStream> tls_;
};

// Tries each address of the host, because localhost may name ::1 as well as 127.0.0.1.
Result<HttpReply> post_to_collector(const Collector& collector, const std::string& request,
                                    std::chrono::milliseconds timeout) {
    const auto addresses = resolve_address(collector.address);
    if (!addresses) return tl::unexpected(addresses.error());
    Result<void> opened;
    for (const SocketAddress& address : *addresses) {
        CollectorLink link(TlsSocket::Deadline::clock::now() + timeout);
        opened = link.open(collector, address);
        if (opened) return link.ask(request);
    }
    return tl::unexpected(opened.error());
}

// Empty if the collector accepted every span.
std::string collector_refusal(const HttpReply& reply) {
    constexpr std::size_t shown_bytes = 200;
    if (reply.status / 100 != 2) {
        return fmt::format("status {}: {}", reply.status,
                           printable(shortened(reply.body, shown_bytes)));
    }
    const Value document = json_value(reply.body).value_or(Value());
    const bool is_blank = reply.body.find_first_not_of(" \t\r\n") == std::string::npos;
    if (!is_blank && document.as<Value::Map>() == nullptr) {
        return "its response is not OTLP/JSON: " + printable(shortened(reply.body, shown_bytes));
    }
    const Value& partial = at(document, "partialSuccess");
    // OTLP writes a 64-bit number as a string or as a number.
    const std::uint64_t rejected =
        parse_number(text_at(partial, "rejectedSpans"))
            .value_or(static_cast<std::uint64_t>(number_at(partial, "rejectedSpans")));
    if (rejected == 0) return {};
    return fmt::format("it rejected {} of them: {}", rejected,
                       printable(shortened(text_at(partial, "errorMessage"), shown_bytes)));
}

}  // namespace

Result<Collector> Collector::at_url(std::string_view url) {
    Collector collector{.has_tls = url.starts_with("https://")};
    const bool has_scheme = collector.has_tls || url.starts_with("http://");
    const bool is_plain = std::ranges::all_of(url, [](char c) { return c > ' ' && c != '@'; });
    if (has_scheme) url.remove_prefix(url.find("//") + 2);
    url = url.substr(0, url.find('#'));
    const std::string_view authority = url.substr(0, url.find_first_of("/?"));
    if (!has_scheme || !is_plain || authority.empty()) {
        return failure(ErrorCode::invalid, "bad_option",
                       "--collector: must be an http or https URL without a user name or blanks",
                       "use the collector's OTLP/HTTP endpoint, such as http://localhost:4318");
    }
    const bool has_port = !authority.ends_with(']') && authority.find(':') != authority.npos;
    collector.address = std::string(authority);
    if (!has_port) collector.address += collector.has_tls ? ":443" : ":80";
    collector.host = collector.address.substr(0, collector.address.rfind(':'));
    std::erase_if(collector.host, [](char c) { return c == '[' || c == ']'; });
    url.remove_prefix(authority.size());
    const std::string_view path = url.substr(0, url.find('?'));
    collector.path = path.size() <= 1 ? std::string_view("/v1/traces") : path;
    collector.path += url.substr(path.size());
    return collector;
}

Result<void> Collector::send(const std::string& otlp_json,
                             std::chrono::milliseconds timeout) const {
    const std::string request = fmt::format(
        "POST {} HTTP/1.1\r\nHost: {}\r\nContent-Type: application/json\r\n"
        "Content-Length: {}\r\nConnection: close\r\n\r\n{}",
        path, address, otlp_json.size(), otlp_json);
    const auto reply = post_to_collector(*this, request, timeout);
    const std::string cause = reply ? collector_refusal(*reply) : reply.error().message;
    if (cause.empty()) return {};
    return failure(
        ErrorCode::failed, "collector_failed",
        fmt::format("the collector at {} did not accept the spans: {}", address, cause),
        "check that it receives OTLP over HTTP there; the usual port is 4318, not gRPC's 4317");
}

}  // namespace starling::cli
