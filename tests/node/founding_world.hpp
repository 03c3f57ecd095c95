// Simulates nodes that run the real node::Founding, from a seed.
//
// Nodes start late, crash, also while they store, and lose their disks. Links lose, duplicate and
// delay messages, and partitions hold them back for seconds. A fault is likeliest just after a
// node's state has changed, because the protocol's races are there. A disk is lost only while the
// guarantee applies: another founder has never lost its own, or is a member.
#pragma once

#include "base/rng.hpp"
#include "node/founding/founding.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node::founding_test {

using namespace std::chrono_literals;

inline FounderKeys keys_numbered(std::uint64_t number) {
    FounderKeys keys;
    store_u64(keys.node.bytes, number);
    store_u64(keys.journal.bytes, number);
    return keys;
}

struct Outcome {
    std::size_t meshes = 0;
    bool have_all_joined = false;
    std::size_t disks_lost = 0;
};

class FoundingWorld {
public:
    explicit FoundingWorld(std::uint64_t seed) : rng_(seed) {
        const std::size_t listed = rng_.chance(1, 8) ? rng_.between(1, 2) : rng_.between(3, 4);
        for (std::size_t i = 0; i < listed; ++i) entries_.push_back(std::to_string(i));
        founders_ = std::min(listed, founders_max);
        hosts_.resize(listed + rng_.below(2));  // the last one may be in no list
        for (Host& host : hosts_) {
            host.keys = keys_numbered(++last_keys_);
            host.starts_at = now_ + rng_.between(0ms, 1500ms);
        }
        loss_percent_ = rng_.below(25);
    }

    Outcome run() {
        const BootTime end = heals_at_ + 10s;
        for (; now_ < end && (now_ < heals_at_ || !have_all_joined()); now_ += 10ms) {
            if (rng_.chance(1, 100)) fault(rng_.below(hosts_.size()));
            for (std::size_t host = 0; host < hosts_.size(); ++host) tick(host);
            while (!flying_.empty() && flying_.begin()->first <= now_) {
                deliver(flying_.extract(flying_.begin()).mapped());
            }
        }
        return {meshes_.size(), have_all_joined(), disks_lost_};
    }

private:
    struct Host {
        FounderKeys keys;  // these three are its disk
        FoundingRecord record;
        std::optional<MeshId> mesh;
        bool has_lost_disk = false;
        bool is_up = false;
        BootTime starts_at{};
        std::optional<Founding> founding;
    };

    // A query, unless it has a report or a member's mesh.
    struct Packet {
        std::size_t from = 0;
        std::size_t to = 0;
        PeerQuery query;
        std::optional<PeerReport> report{};
        std::optional<MeshId> mesh{};
    };

    [[nodiscard]] bool have_all_joined() const {
        return std::ranges::all_of(hosts_, [](const Host& host) { return host.mesh.has_value(); });
    }

    void tick(std::size_t index) {
        Host& host = hosts_[index];
        if (!host.is_up && now_ >= host.starts_at) {
            host.is_up = true;
            const FoundingSetup setup{entries_,  founders_,   host.record.entry, {},
                                      host.keys, rng_.next(), host.record};
            if (!host.mesh) host.founding.emplace(setup, now_);
        }
        if (!host.founding || now_ < host.founding->next_deadline()) return;
        FoundingEffects effects;
        host.founding->on_tick(now_, effects);
        carry_out(index, effects);
    }

    void deliver(const Packet& packet) {
        Host& host = hosts_[packet.to];
        if (!host.is_up) return;
        if (!packet.report && !packet.mesh) {
            Packet response{packet.to, packet.from, packet.query, std::nullopt, host.mesh};
            if (host.founding) response.report = host.founding->report(packet.query);
            return send(response);
        }
        if (!host.founding) return;
        if (packet.report) {
            FoundingEffects effects;
            host.founding->on_report(*packet.report, now_, effects);
            return carry_out(packet.to, effects);
        }
        host.founding->on_member(packet.query, now_);
        // Admission takes further messages, which may be lost.
        if (!host.founding->has_asked(packet.query) || rng_.chance(1, 4)) return;
        host.mesh = packet.mesh;
        host.founding.reset();
        if (rng_.chance(1, 3)) fault(rng_.below(hosts_.size()));
    }

    void carry_out(std::size_t index, const FoundingEffects& effects) {
        Host& host = hosts_[index];
        const bool stores = effects.store || effects.founded;
        if (stores && now_ < heals_at_ && rng_.chance(1, 12)) return crash(index);
        if (effects.store) host.record = *effects.store;
        if (effects.founded) {
            host.mesh = effects.founded->genesis.mesh_id();
            meshes_.insert(effects.founded->genesis.mesh_id());
            host.founding.reset();
            return strike_after_founding();
        }
        for (const PeerQuery& query : effects.queries) send({index, query.entry, query});
        if (stores && rng_.chance(1, 5)) fault(rng_.below(hosts_.size()));
    }

    // Only the leader knows of the mesh at this moment.
    void strike_after_founding() {
        if (now_ >= heals_at_ || rng_.chance(1, 3)) return;
        lose_disk(0);
        for (std::uint64_t left = rng_.below(4); left > 0; --left) fault(rng_.below(founders_));
    }

    void send(const Packet& packet) {
        if (now_ >= heals_at_) {
            flying_.emplace(now_ + 1ms, packet);
            return;
        }
        if (rng_.chance(loss_percent_, 100)) return;
        const BootTime open_at = std::max(now_, cut_until_[{packet.from, packet.to}]);
        if (open_at > now_ && rng_.chance(2, 3)) return;
        flying_.emplace(open_at + rng_.between(1ms, 30ms), packet);
        if (rng_.chance(1, 4)) flying_.emplace(open_at + rng_.between(1ms, 4s), packet);
    }

    void fault(std::size_t index) {
        if (now_ >= heals_at_) return;
        const std::uint64_t kind = rng_.below(4);
        if (kind == 0) return crash(index);
        if (kind == 1) return lose_disk(index);
        const BootTime until = now_ + rng_.between(100ms, 3s);
        for (std::size_t other = 0; other < hosts_.size(); ++other) {
            if (kind == 2 || rng_.chance(1, 2)) cut_until_[{index, other}] = until;
            if (kind == 2 || rng_.chance(1, 2)) cut_until_[{other, index}] = until;
        }
    }

    void crash(std::size_t index) {
        Host& host = hosts_[index];
        host.is_up = false;
        host.founding.reset();
        host.starts_at = now_ + rng_.between(0ms, 500ms);
    }

    void lose_disk(std::size_t index) {
        bool is_covered = false;
        for (std::size_t other = 0; other < founders_; ++other) {
            const Host& host = hosts_[other];
            if (other != index && (!host.has_lost_disk || host.mesh)) is_covered = true;
        }
        crash(index);
        if (!is_covered) return;
        Host& host = hosts_[index];
        host.keys = keys_numbered(++last_keys_);
        host.record = {};
        host.mesh.reset();
        host.has_lost_disk = true;
        ++disks_lost_;
    }

    Rng rng_;
    BootTime now_{};
    BootTime heals_at_ = now_ + 8s;
    std::vector<std::string> entries_;
    std::size_t founders_ = 0;
    std::vector<Host> hosts_;
    std::uint64_t last_keys_ = 0;
    std::uint64_t loss_percent_ = 0;
    std::multimap<BootTime, Packet> flying_;
    std::map<std::pair<std::size_t, std::size_t>, BootTime> cut_until_;
    std::set<MeshId> meshes_;
    std::size_t disks_lost_ = 0;
};

}  // namespace starling::node::founding_test
