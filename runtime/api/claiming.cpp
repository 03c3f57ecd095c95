// Claims on many things at once (starling/claim.hpp).
//
//   wanted ──nothing overlaps──> written ──the record changed meanwhile──> looked at again
//      └── overlaps a claim ──its lease is held──> refused: claimed
//                              └── free: its program is gone──> it is removed ──> looked at again
#include "base/bytes.hpp"
#include "node/services/claims/claims.hpp"

#include <sodium.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

namespace starling {
namespace {

using namespace std::chrono_literals;

constexpr int tries_max = 100;
constexpr std::size_t reason_max = 200;
constexpr std::chrono::milliseconds test_term = 100ms;
constexpr std::chrono::seconds held_term = 6s;

std::int64_t wall_clock_ms() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
}

std::string fresh_claim_id() {
    std::array<std::uint8_t, 16> bytes{};
    randombytes_buf(bytes.data(), bytes.size());
    return to_hex(bytes);
}

WriteStep without(const std::string& id) {
    return WriteStep::patch(std::string(claims_key), Value::Map{{id, Value()}});
}

// One wish, until it is answered.
class Claiming : public std::enable_shared_from_this<Claiming> {
public:
    Claiming(Node& node, Claim wish, ClaimHandler handler)
        : node_(node), wish_(std::move(wish)), handler_(std::move(handler)) {}

    void look() {
        if (++tries_ > tries_max) {
            return fail({ErrorCode::overloaded, "overloaded",
                         "too many agents claim things at this moment", "try again", Changed::no});
        }
        node_.get(std::string(claims_key), KeyType::strict)
            .then([self = shared_from_this()](const Result<EntryPage>& page) {
                if (!page) return self->fail(page.error());
                self->judge(page->entries.empty() ? Entry{} : page->entries.front());
            });
    }

private:
    void fail(Error error, const Claim& rival = {}) const {
        handler_(tl::unexpected(std::move(error)), rival);
    }

    void judge(const Entry& record) {
        const auto claims = node::claims_in(record.value());
        const auto has = [&](const std::string& id) {
            return std::ranges::find(claims, id, &Claim::id) != claims.end();
        };
        if (has(wish_.id)) return handler_(wish_, {});  // asked twice
        if (!wish_.under.empty() && !has(wish_.under)) {
            return fail({ErrorCode::conflict, "claim_over", "the claim " + wish_.under + " ended",
                         "claim the things anew", Changed::no});
        }
        for (const Claim& claim : claims) {
            if (claim.id == wish_.under || claim.project != wish_.project) continue;
            const std::string held = node::overlap_with(claim, wish_.patterns);
            if (!held.empty()) return doubt(claim, held);
        }
        write(record.version);
    }

    void write(const std::string& version) {
        WriteStep step = WriteStep::patch(std::string(claims_key),
                                          Value::Map{{wish_.id, node::claim_value(wish_)}});
        step.if_version = version;
        WriteOptions options;
        options.agent = wish_.agent;
        options.reason = "claims " + wish_.patterns.front();
        options.reason.resize(std::min(options.reason.size(), reason_max));
        node_.write({step}, options).then([self = shared_from_this()](const Result<Written>& done) {
            if (done) return self->handler_(self->wish_, {});
            if (done.error().name == "conflict") return self->look();
            self->fail(done.error());
        });
    }

    // Whoever holds its lease lives.
    void doubt(const Claim& claim, const std::string& pattern) {
        node_.lease_acquire(claim.lease(), wish_.agent, test_term)
            .then([self = shared_from_this(), claim, pattern](const Result<Lease>& lease) {
                if (!lease) return self->fail(lease.error());
                const bool is_free = lease->outcome == RegisterOutcome::applied;
                if (!is_free) return self->refuse_for(claim, pattern);
                self->node_.lease_release(claim.lease(), lease->fence)
                    .then([](const Result<Lease>&) {});
                self->node_.write({without(claim.id)}).then([self](const Result<Written>& done) {
                    if (!done) return self->fail(done.error());
                    self->look();
                });
            });
    }

    void refuse_for(const Claim& rival, const std::string& pattern) const {
        const std::string why = rival.reason.empty() ? "" : " (" + rival.reason + ")";
        fail({ErrorCode::conflict, "claimed", rival.agent + " works on " + pattern + why,
              "starling claim ls shows until when to wait", Changed::no, rival.agent, pattern},
             rival);
    }

    Node& node_;
    const Claim wish_;
    const ClaimHandler handler_;
    int tries_ = 0;
};

std::optional<Error> check(Claim& wish) {
    for (std::string& text : wish.patterns) {
        auto pattern = node::pattern_from(text);
        if (!pattern) return pattern.error();
        text = std::move(*pattern);
    }
    if (!wish.patterns.empty()) return std::nullopt;
    return Error{ErrorCode::invalid, "pattern_malformed", "a claim names something",
                 "give patterns such as [\"src/db/**\"]", Changed::no};
}

// Those whose programs live: each is asked for once.
struct Living {
    ClaimsHandler handler;
    std::vector<Claim> claims;
    std::vector<bool> lives;
    std::size_t awaited = 0;

    void on_answer() {
        if (--awaited > 0) return;
        std::vector<Claim> living;
        for (std::size_t i = 0; i < claims.size(); ++i) {
            if (lives[i]) living.push_back(std::move(claims[i]));
        }
        handler(std::move(living));
    }
};

}  // namespace

Result<Watch> claim(Node& node, Claim wish, ClaimHandler handler) {
    if (const auto error = check(wish)) return tl::unexpected(*error);
    if (wish.id.empty()) wish.id = fresh_claim_id();
    LeaseOptions options;
    options.holder = wish.agent;
    options.term = held_term;
    const std::string lease = wish.lease();
    const auto is_claimed = std::make_shared<bool>(false);
    return node.lease_hold(
        lease,
        [&node, wish = std::move(wish), handler = std::move(handler),
         is_claimed](const Result<Lease>& held) {
            if (!held) return handler(tl::unexpected(held.error()), {});
            if (!held->mine) {
                return handler(failure(ErrorCode::conflict, "lease_lost", "the claim is lost",
                                       "claim the things anew"),
                               {});
            }
            if (!std::exchange(*is_claimed, true)) claim_as_holder(node, wish, handler);
        },
        options);
}

void claim_as_holder(Node& node, Claim wish, ClaimHandler handler) {
    if (const auto error = check(wish)) return handler(tl::unexpected(*error), {});
    wish.since_ms = wall_clock_ms();
    std::make_shared<Claiming>(node, std::move(wish), std::move(handler))->look();
}

Pending<Written> end_claim(Node& node, const std::string& id) {
    return node.write({without(id)});
}

void list_claims(Node& node, const std::string& project, const std::string& name,
                 const ClaimsHandler& handler) {
    node.get(std::string(claims_key), KeyType::strict)
        .then([=, &node](const Result<EntryPage>& page) {
            if (!page) return handler(tl::unexpected(page.error()));
            const auto living = std::make_shared<Living>(Living{handler, {}, {}, 1});
            if (!page->entries.empty()) {
                living->claims = node::claims_in(page->entries.front().value());
            }
            std::erase_if(living->claims, [&](const Claim& claim) {
                const bool is_other = !project.empty() && claim.project != project;
                return is_other || (!name.empty() && node::overlap_with(claim, {name}).empty());
            });
            living->lives.resize(living->claims.size());
            living->awaited += living->claims.size();
            for (std::size_t i = 0; i < living->claims.size(); ++i) {
                node.lease_show(living->claims[i].lease())
                    .then([living, i](const Result<Lease>& lease) {
                        living->lives[i] = !lease || lease->held;
                        living->on_answer();
                    });
            }
            living->on_answer();
        });
}

}  // namespace starling
