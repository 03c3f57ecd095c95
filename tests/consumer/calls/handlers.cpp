#include "tests/consumer/calls/use.hpp"

namespace consumer {

bool use_handler_calls() {
    return starling::is_delivery_stopped();
}

}  // namespace consumer
