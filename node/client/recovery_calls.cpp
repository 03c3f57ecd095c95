#include "node/calls/recovery.hpp"
#include "node/client/questions.hpp"

namespace starling::calls {

Request<RecoveryReport> recover(bool force) {
    return detail::request_of(node::RecoverAsk{force});
}

}  // namespace starling::calls
