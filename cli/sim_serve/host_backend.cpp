#include "cli/sim_serve/host_backend.hpp"

#include "node/calls/members.hpp"
#include "node/client/questions.hpp"

#include <utility>

namespace starling::cli {

CallId HostBackend::call(Bytes request, io::AnswerSink sink) {
    if (is_closed_) return {};
    const auto id = clients_.call(number_, std::move(request));
    if (!id) return {};
    sinks_.emplace(id->value, std::make_shared<io::AnswerSink>(std::move(sink)));
    return *id;
}

void HostBackend::end_call(CallId call) {
    if (is_closed_) return;
    const auto removed = sinks_.extract(call.value);  // its destructor may end further calls
    if (!removed.empty()) ended_.push_back(call);
}

Result<void> HostBackend::close(Duration /*within*/) {
    is_closed_ = true;
    return {};
}

Error HostBackend::refused() const {
    return detail::node_closed();
}

void HostBackend::on_answer(CallId call, ByteView body, bool last) {
    if (barrier_ == call) barrier_.reset();
    const auto found = sinks_.find(call.value);
    if (is_closed_ || found == sinks_.end()) return;
    const auto sink = found->second;  // it may end its own call
    if (last) sinks_.erase(found);
    (*sink)(body, last);
}

void HostBackend::pass_on_ends() {
    if (is_closed_ || barrier_ || (ending_.empty() && ended_.empty())) return;
    for (const CallId call : ending_) clients_.end_call(number_, call);
    ending_ = std::exchange(ended_, {});
    barrier_ = provoke_turn();
}

std::optional<CallId> HostBackend::provoke_turn() {
    return clients_.call(number_, node::request_bytes(node::StatusAsk{}));
}

}  // namespace starling::cli
