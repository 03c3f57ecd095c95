// Claims: advisory locks on several names at once, such as the files that an agent will edit.
//
//   src/db/schema.sql       one name
//   src/db/** or src/db/    src/db and everything in it
//
//   auto watch = node.follow(calls::claim({.agent = "ann", .patterns = {"src/db/**"}}),
//                            [](const Result<ClaimState>& claim) { if (won(claim)) migrate(); });
//
// Invariants:
//   I1  Two claims of one project overlap only if one is nested in the other.
//   I2  A claim ends with its client, because the client's node holds the lease claim/ID for it.
//
// Handlers run inside Node::poll() or Node::run().
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/lock.hpp>
#include <starling/node.hpp>
#include <starling/pending.hpp>
#include <starling/request.hpp>
#include <starling/state.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

// The strict key that stores all claims of a mesh.
inline constexpr std::string_view claims_key = "starling/claims";

struct STARLING_EXPORT Claim {
    std::string id{};  // unique, such as 32 hexadecimal digits; empty: the node generates one
    std::string agent{};
    std::vector<std::string> patterns{};
    std::string reason{};       // for people
    std::string project{};      // claims conflict only within one project
    std::string under{};        // the id of the parent claim
    std::int64_t since_ms = 0;  // milliseconds since 1970

    // The name of its lease.
    [[nodiscard]] std::string lease() const { return "claim/" + id; }
};

struct ClaimOptions {
    std::chrono::nanoseconds timeout = std::chrono::seconds(4);  // for a quorum to respond

    // Resumes the claim that has this id and fencing token, within 5 s after a restart of the node.
    std::uint64_t fence = 0;
};

struct ClaimState {
    LockPhase phase{};
    Claim claim{};  // only its id when it is renewed or released
    std::uint64_t fence = 0;
    std::chrono::nanoseconds remaining{};  // how long the caller may rely on the claim

    // When it is refused: the error `claimed`, whose Error::rule is the pattern that `rival` holds.
    Error refusal{};
    Claim rival{};

    [[nodiscard]] bool won() const { return phase == LockPhase::acquired; }
};

struct ClaimQuery {
    std::string project{};             // empty: all projects
    std::vector<std::string> names{};  // only claims that cover one of these; empty: all claims
    // The id of a claim. Only the claims that forbid its holder to change `names` are listed: not
    // itself, not those nested in it, and not its parents if it covers one of the names itself.
    std::string against{};
};

struct ClaimList {
    std::vector<Claim> claims;
};

// Returns the patterns together with the project-relative names of the files that they name from
// `folder`, so that all spellings of one file conflict. A project is a git work tree. Outside of
// git it is `project_folder` if that contains the file, and otherwise `folder`. It reads the file
// system, so a simulated agent must not call it.
[[nodiscard]] STARLING_EXPORT std::vector<std::string> claim_paths(
    const std::vector<std::string>& patterns, const std::string& folder,
    const std::string& project_folder = {});

namespace calls {

// Claims all patterns or none, until end_claim or until the stream ends. Errors: pattern_malformed
// (other wildcards, absolute names, ".."), claim_over (the parent ended), no_quorum, lease_lost.
[[nodiscard]] STARLING_EXPORT Stream<ClaimState> claim(const Claim& wish,
                                                       const ClaimOptions& options = {});

// The same for a caller that holds the lease Claim::lease() itself.
[[nodiscard]] STARLING_EXPORT Request<ClaimState> add_claim(const Claim& wish);

// Other agents can claim the patterns as soon as this is answered. It is idempotent.
[[nodiscard]] STARLING_EXPORT Request<Written> end_claim(const std::string& id);

// Lists the claims that are held.
[[nodiscard]] STARLING_EXPORT Request<ClaimList> claims(const ClaimQuery& query = {});

}  // namespace calls

// ---- the same calls with handlers

// Gets the claim once it is held, or an error. With the error `claimed` it also gets the rival.
using ClaimHandler = std::function<void(const Result<Claim>& claim, const Claim& rival)>;

// As calls::claim, until the Watch ends. After the claim the handler may get lease_lost.
[[nodiscard]] STARLING_EXPORT Result<Watch> claim(Node& node, Claim wish, ClaimHandler handler);

// As calls::add_claim.
STARLING_EXPORT void claim_as_holder(Node& node, Claim wish, ClaimHandler handler);

// As calls::end_claim.
[[nodiscard]] STARLING_EXPORT Pending<Written> end_claim(Node& node, const std::string& id);

// As calls::claims. An empty `project` or `name` matches all claims.
using ClaimsHandler = std::function<void(const Result<std::vector<Claim>>& claims)>;
STARLING_EXPORT void list_claims(Node& node, const std::string& project, const std::string& name,
                                 const ClaimsHandler& handler);

}  // namespace starling
