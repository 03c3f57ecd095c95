#include "runtime/cluster/greeter.hpp"

#include "base/via_address.hpp"
#include "node/calls/members.hpp"
#include "runtime/identity/mesh_file.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/tcp_stream.hpp"
#include "runtime/os/thread.hpp"

#include <poll.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <future>
#include <utility>

namespace starling::io {
namespace {

constexpr std::uint32_t contacts_for_joiners = 5;
constexpr Duration mesh_file_fresh_for = std::chrono::milliseconds{200};
constexpr Duration greeter_call_timeout = std::chrono::seconds{1};

// Nothing if the node is closed or too slow: the joining node asks again.
template <class Ask>
std::optional<Result<typename Ask::Answer>> call_and_wait(Driver& driver, const Ask& ask) {
    const auto promise = std::make_shared<std::promise<Bytes>>();
    auto response = promise->get_future();
    const CallId call = driver.call(node::request_bytes(ask), [promise](ByteView body, bool last) {
        if (last) promise->set_value(copy_of(body));
    });
    if (call == CallId{} || response.wait_for(greeter_call_timeout) != std::future_status::ready) {
        return std::nullopt;
    }
    const Bytes body = response.get();
    if (body.empty()) return std::nullopt;
    Decoder decoder;
    return node::answer_from<typename Ask::Answer>(decoder, body);
}

}  // namespace

Greeter::Greeter(Driver& driver, ClusterPort port)
    : driver_(driver),
      port_(std::move(port)),
      petition_(std::make_unique<Petition>(std::move(port_.petition), port_.socket,
                                           read_clocks().boot_time)),
      survey_(std::make_unique<PeerSurvey>(std::move(port_.survey), driver.mesh(), port_.key,
                                           port_.socket)) {
    if (port_.lan_group) {
        lan_.emplace(std::move(*port_.lan_group), driver.mesh(), port_.key, port_.socket,
                     driver.log_writer());
    }
    thread_ = std::make_unique<std::thread>(start_thread("starling-greet", [this] { run(); }));
}

Greeter::~Greeter() {
    if (driver_.is_in_child()) {  // the thread exists only in the parent
        new std::unique_ptr<std::thread>(std::move(thread_));
        new std::unique_ptr<Petition>(std::move(petition_));
        new std::unique_ptr<PeerSurvey>(std::move(survey_));
        return;
    }
    stop_.ring();
    thread_->join();
}

void Greeter::run() {
    while (true) {
        std::array<pollfd, 5> inputs{{{stop_.fd(), POLLIN, 0},
                                      {port_.socket.fd(), POLLIN, 0},
                                      {petition_->fd(), POLLIN, 0},
                                      {survey_->fd(), POLLIN, 0},
                                      {lan_ ? lan_->fd() : -1, POLLIN, 0}}};
        const auto due = petition_->next_deadline();
        const auto survey_due = survey_->next_deadline();
        auto wake = earlier(due, survey_due);
        if (lan_) wake = earlier(wake, lan_->next_deadline());
        ::poll(inputs.data(), inputs.size(), wake ? poll_ms(*wake) : -1);
        if (inputs[0].revents != 0) return;
        if (inputs[2].revents != 0) petition_->on_names();
        if (inputs[3].revents != 0) survey_->on_names();
        if (due && read_clocks().boot_time >= *due) {
            const auto known = status();
            petition_->on_status(known, read_clocks().boot_time);
        }
        if (lan_) serve_lan(inputs[4].revents != 0);
        if (const BootTime now = read_clocks().boot_time; survey_due && now >= *survey_due) {
            survey_->on_tick(refresh() ? authority_ : std::nullopt, now);
        }
        report_survey();
        if (const auto datagram = port_.socket.receive()) on_datagram(*datagram);
    }
}

void Greeter::on_datagram(const Datagram& datagram) {
    const auto outer = message_in<SignedDatagram>(datagram.bytes);
    if (!outer) return;
    if (outer->kind == DatagramKind::request) {
        if (const auto bytes = respond(*outer)) port_.socket.send(datagram.from, *bytes);
        return;
    }
    const auto fits = survey_->on_response(*outer, datagram.from, read_clocks());
    if (!fits) return driver_.fail(fits.error());
    report_survey();
}

void Greeter::report_survey() {
    auto report = survey_->report();
    if (report == reported_) return;
    if (driver_.call(node::request_bytes(report), [](ByteView, bool) {}) == CallId{}) return;
    reported_ = std::move(report);
}

std::optional<Status> Greeter::status() {
    const auto answer = call_and_wait(driver_, node::StatusAsk{});
    return answer && answer->has_value() ? std::optional(**answer) : std::nullopt;
}

// A stranger in the group gets no response, because every member would send one.
void Greeter::serve_lan(bool has_datagram) {
    const BootTime now = read_clocks().boot_time;
    if (now >= lan_->next_deadline()) lan_->on_status(status(), now);
    const auto datagram = has_datagram ? lan_->receive(now) : std::nullopt;
    const auto outer = datagram ? message_in<SignedDatagram>(datagram->bytes) : std::nullopt;
    if (!outer) return;
    if (const auto hint = lan_->hint_in(*outer, datagram->from)) {
        static_cast<void>(driver_.call(node::request_bytes(*hint), [](ByteView, bool) {}));
    }
    if (outer->kind != DatagramKind::request || !refresh() || !authority_) return;
    if (outer->is_signed_by(authority_->key())) on_datagram(*datagram);
}

std::optional<Bytes> Greeter::respond(const SignedDatagram& outer) {
    const auto request = message_in<ClusterRequest>(outer.body);
    if (!request || !refresh() || !authority_) return std::nullopt;
    if (!outer.is_signed_by(authority_->key())) {
        return other_secret_datagram(request->query, mesh_tag(driver_.mesh(), request->query));
    }
    if (!request->certificate.empty()) return admit(*request);
    // If the file shrank during a transfer, the new digest makes the peer start over.
    const std::uint64_t offset = request->offset < mesh_file_.size() ? request->offset : 0;
    const MeshPiece piece{
        request->query, digest_, mesh_file_.size(), offset,
        copy_of(view_of(std::string_view(mesh_file_).substr(offset, mesh_piece_bytes)))};
    return signed_datagram(DatagramKind::piece, encoded(piece), port_.key);
}

bool Greeter::refresh() {
    const BootTime now = read_clocks().boot_time;
    if (refreshed_ && now - *refreshed_ < mesh_file_fresh_for) return true;
    const auto answer = call_and_wait(driver_, node::MeshAsk{contacts_for_joiners});
    if (!answer || !answer->has_value()) return false;
    MeshFile mesh = mesh_file_of(**answer);
    if (mesh.find(port_.key.id()) == nullptr) {
        std::vector<std::string> addresses = driver_.addresses();
        if (relay_in(addresses.front())) addresses.clear();
        mesh.members.push_back({port_.certificate, std::move(addresses)});
    }
    authority_ = mesh.authority();
    mesh_file_ = text_of(mesh);
    digest_ = digest_of_mesh_file(view_of(mesh_file_));
    refreshed_ = now;
    return true;
}

// The node announces its addresses itself when it connects.
std::optional<Bytes> Greeter::admit(const ClusterRequest& request) {
    const auto answer = call_and_wait(driver_, node::AdmitAsk{request.certificate, {}});
    if (!answer) return std::nullopt;
    const AdmissionVerdict verdict{request.query,
                                   answer->has_value() ? "" : answer->error().message};
    return signed_datagram(DatagramKind::verdict, encoded(verdict), port_.key);
}

}  // namespace starling::io
