// Messages for the program that embeds a node.
#include "base/hash.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include "runtime/api/node_inside.hpp"
#include <starling/mail.hpp>

#include <sodium.h>

#include <array>

namespace starling {
namespace {

constexpr std::size_t agent_bytes = 200;

// Ten letters and digits: enough for the messages of one sender.
std::string new_mail_id() {
    constexpr std::string_view digits = "0123456789abcdefghjkmnpqrstvwxyz";
    std::array<std::uint8_t, 10> bytes{};
    randombytes_buf(bytes.data(), bytes.size());
    std::string id;
    for (const std::uint8_t byte : bytes) id += digits[byte % digits.size()];
    return id;
}

std::optional<Error> fault_in(const Letter& letter, const WriteOptions& options) {
    const auto is_name = [](const std::string& agent) {
        return !agent.empty() && agent.size() <= agent_bytes;
    };
    if (is_name(letter.to) && is_name(options.agent) && letter.keep > std::chrono::seconds(0)) {
        return std::nullopt;
    }
    return Error{ErrorCode::invalid, "mail_malformed",
                 "a message goes from one agent to another: names of 1 to 200 bytes",
                 options.agent.empty() ? "say who sends it" : "name the agent that it is for",
                 Changed::no};
}

}  // namespace

Pending<Published> Node::send(const Letter& letter, const WriteOptions& options) {
    if (auto fault = fault_in(letter, options)) return inside_->fail<Published>(std::move(*fault));
    Publication event{.type = mail_type(letter.to), .data = letter.data, .subject = options.agent};
    event.id = letter.id.empty() ? new_mail_id() : letter.id;
    Value::Map attributes;
    if (!letter.reply_to.empty()) attributes["replyto"] = letter.reply_to;
    if (letter.keep != Letter().keep) {
        const auto keep = std::chrono::duration_cast<std::chrono::milliseconds>(letter.keep);
        attributes["keepms"] = std::int64_t{keep.count()};
    }
    event.attributes = std::move(attributes);
    WriteOptions own = options;  // an id is the sender's own
    own.id = Hasher("starling/v1/mail-id").add(options.agent).add(event.id).finish().hex();
    return inside_->ask(node::WriteAsk{{WriteStep::publish(event)}, own},
                        [id = event.id](const Written& written) {
                            return Published{id, written.copies, written.version};
                        });
}

Pending<GroupChanged> Node::finish_event(const std::string& group, const std::string& type,
                                         const std::string& place) {
    return inside_->ask(node::GroupFinishAsk{group, type, place});
}

}  // namespace starling
