// The requests that remove members and replace the authority.  A record that is not hexadecimal is
// sent empty, so that the node refuses it by name.
#include "node/calls/removals.hpp"
#include "node/client/questions.hpp"
#include <starling/removal.hpp>

namespace starling::calls {

Request<MeshAuthority> authority() {
    return detail::request_of(node::AuthorityAsk{});
}

Request<MemberRemoval> remove_member(const std::string& signed_removal,
                                     const RemovalOptions& options) {
    return detail::request_of(
        node::RemoveMemberAsk{from_hex(signed_removal).value_or(Bytes{}), options});
}

Request<MeshAuthority> rotate_authority(const std::string& signed_rotation,
                                        std::chrono::nanoseconds timeout) {
    return detail::request_of(
        node::RotateAuthorityAsk{from_hex(signed_rotation).value_or(Bytes{}), timeout});
}

Request<Unit> leave_forever(std::chrono::nanoseconds timeout) {
    return leave_forever(timeout, {});
}

Request<Unit> leave_forever(std::chrono::nanoseconds timeout, const LeaveOptions& options) {
    return detail::request_of(node::LeaveForeverAsk{timeout, options.keep_tokens}, detail::unit);
}

}  // namespace starling::calls
