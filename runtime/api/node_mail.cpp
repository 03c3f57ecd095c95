// Messages for the program that embeds a node.
#include "runtime/api/node_inside.hpp"
#include <starling/mail.hpp>

namespace starling {

Pending<Published> Node::send(const Letter& letter, const WriteOptions& options) {
    return ask(calls::send(letter, options));
}

Pending<GroupChanged> Node::finish_event(const std::string& group, const std::string& type,
                                         const std::string& place) {
    return ask(calls::finish_event(group, type, place));
}

}  // namespace starling
