// Access tokens (starling/token.hpp): signing one without a node, and the view of a Node that has
// only a token's rights.
#include "node/kit/token_grant.hpp"
#include "runtime/api/node_inside.hpp"
#include "runtime/identity/cluster_secret.hpp"
#include "runtime/os/clocks.hpp"
#include <starling/token.hpp>

#include <sodium.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <set>
#include <utility>

namespace starling {
namespace {

// Marks each call with the id of a token, and remembers the open ones so that close() can end them.
class TokenBackend final : public io::Backend {
public:
    TokenBackend(std::shared_ptr<io::Backend> inner, std::string id)
        : inner_(std::move(inner)), token_(std::move(id)) {}

    CallId call(Bytes request, io::AnswerSink sink) override {
        if (closed()) return {};
        const auto call = std::make_shared<OpenCall>();
        const auto forward = [open = open_, call, sink = std::move(sink)](ByteView body,
                                                                          bool last) {
            if (last) open->forget(*call);
            sink(body, last);
        };
        const CallId id = inner_->call(node::for_bearer(token_, request), forward);
        if (id.value != 0) open_->add(*call, id);
        return id;
    }

    void end_call(CallId call) override {
        OpenCall ended{call};
        open_->forget(ended);
        inner_->end_call(call);
    }

    Result<void> close(Duration /*within*/) override {
        is_closed_ = true;
        for (const CallId call : open_->take()) inner_->end_call(call);
        return {};
    }

    [[nodiscard]] Error refused() const override {
        return is_closed_ ? node::token_refusal("the token is no longer valid") : inner_->refused();
    }

    [[nodiscard]] bool closed() const override { return is_closed_ || inner_->closed(); }

    [[nodiscard]] bool ready() const override { return inner_->ready(); }

    [[nodiscard]] bool healthy() const override { return inner_->healthy(); }

    [[nodiscard]] const NodeId& id() const override { return inner_->id(); }

    [[nodiscard]] const std::string& bound() const override { return inner_->bound(); }

    // Calls that go to the driver directly would bypass the core's check.
    [[nodiscard]] io::Driver* driver() const override { return nullptr; }

private:
    // The last response may arrive before call() has the id.
    struct OpenCall {
        CallId id{};
        bool has_ended = false;
    };

    class OpenCalls {
    public:
        void add(OpenCall& call, CallId id) {
            const std::scoped_lock held(lock_);
            call.id = id;
            if (!call.has_ended) ids_.insert(id);
        }

        void forget(OpenCall& call) {
            const std::scoped_lock held(lock_);
            call.has_ended = true;
            ids_.erase(call.id);
        }

        [[nodiscard]] std::set<CallId> take() {
            const std::scoped_lock held(lock_);
            return std::exchange(ids_, {});
        }

    private:
        std::mutex lock_;
        std::set<CallId> ids_;
    };

    std::shared_ptr<io::Backend> inner_;
    std::string token_;
    std::shared_ptr<OpenCalls> open_ = std::make_shared<OpenCalls>();
    std::atomic<bool> is_closed_{false};
};

// The chain is empty for the root key.
Result<node::HeldToken> token_signer(const TokenSigner& signer) {
    if (signer.root_key_file.empty() == signer.admin_token.empty()) {
        return failure(ErrorCode::invalid, "invalid", "a token needs exactly one signer",
                       "give either the root key or an admin token");
    }
    if (signer.admin_token.empty()) {
        const auto seed = io::read_root_key(signer.root_key_file);
        if (!seed) return tl::unexpected(seed.error());
        return node::HeldToken{SigningKey(*seed), {}};
    }
    auto parent = node::parse_access_token(signer.admin_token);
    if (!parent) return parent;
    if (!parent->chain.grants.back().is_admin()) {
        return failure(ErrorCode::invalid, "scope_missing",
                       "the signing token does not have the scope admin", "sign with the root key");
    }
    if (parent->chain.grants.size() < node::token_chain_max) return parent;
    return failure(ErrorCode::invalid, "invalid",
                   "the signing token is already the fourth in a chain of admin tokens",
                   "sign with an earlier token of the chain, or with the root key");
}

}  // namespace

Result<SignedToken> sign_token(const std::string& mesh, const TokenSpec& spec,
                               const TokenSigner& signer) {
    const auto mesh_id = MeshId::from_hex(mesh);
    if (!mesh_id) {
        return failure(ErrorCode::invalid, "invalid", "the id of a mesh has 64 hexadecimal digits",
                       "pass Status::mesh");
    }
    if (auto fault = node::fault_in_token_spec(spec)) return tl::unexpected(std::move(*fault));
    auto parent = token_signer(signer);
    if (!parent) return tl::unexpected(parent.error());
    SigningKey::Seed seed{};
    randombytes_buf(seed.data(), seed.size());
    node::TokenChain& chain = parent->chain;
    chain.grants.push_back(node::signed_grant(*mesh_id, parent->key, SigningKey(seed).id(), spec,
                                              io::read_clocks().wall));
    return SignedToken{node::access_token_text(chain, seed), node::grant_text(chain)};
}

Node detail::node_for_token(Node& node, const std::string& id) {
    return NodeAccess::view_of(node,
                               std::make_unique<TokenBackend>(NodeAccess::backend_of(node), id));
}

}  // namespace starling
