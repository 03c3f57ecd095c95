// The scope of the acts that a C++ client begins without naming one (CallContext::act).
//
// Such a client may write the record from any thread or callback, which need not have the context
// of the act. So all calls of one Node and its views have one scope.
//
// Thread safe.
#pragma once

#include "base/bytes.hpp"

namespace starling::detail {

class Inbox;

// Adds the scope to the beginning of an act, and to writes once this process has begun one.
[[nodiscard]] Bytes with_act_scope(const Inbox& client, Bytes request);

}  // namespace starling::detail
