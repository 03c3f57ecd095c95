// Who belongs to the mesh and who is there, as the membership protocol told.
//
//   never met ──> alive <──> gone (dead, silent, or left)
//
//   I1  This node is always there, with its present boot.
//   I2  Who is alive is a guess, and nothing rests on it but who is asked first.
//   I3  Who keeps a key is the same for every node that knows the same electorate: its voters.
//   I4  Who was ever met costs 4 bytes and two bits, by its number; numbers have no order and mean
//       nothing outside.
//
// Not thread safe.
#pragma once

#include "auction/task/seats.hpp"
#include "auction/task/task.hpp"
#include "base/ids.hpp"
#include "base/interner.hpp"
#include "base/moment.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace starling::auction {

class Members {
public:
    // Until `settled` a member not yet heard of may still turn up.  `numbers` may be shared with
    // others of this process; null: this one has its own.
    Members(NodeId self, Boot boot, BootTime settled,
            std::shared_ptr<NodeInterner> numbers = nullptr, Seats seats = {});
    ~Members();
    Members(const Members&) = delete;
    Members& operator=(const Members&) = delete;

    void alive(const NodeId& node, Boot boot);
    void gone(const NodeId& node);  // dead
    void silent(const NodeId& node, BootTime now);
    void left(const NodeId& node);
    void lag(const NodeId& node, bool behind);  // with its disk or loop

    void use_level_17() { has_level_17_ = true; }

    // Whether all members know the fields of that level.
    [[nodiscard]] bool has_level_17() const { return has_level_17_; }

    [[nodiscard]] const NodeId& self() const { return self_; }

    [[nodiscard]] Boot boot() const { return boot_; }

    [[nodiscard]] BootTime settled() const { return settled_; }

    [[nodiscard]] bool is_alive(const NodeId& node) const { return place_of(node).has_value(); }

    [[nodiscard]] bool is_boot(const NodeId& node, Boot boot) const;

    [[nodiscard]] bool is_behind(const NodeId& node) const { return behind_.contains(node); }

    [[nodiscard]] std::size_t count() const { return alive_count_; }

    // Nothing unless the node is alive.
    [[nodiscard]] std::optional<Boot> boot_of(const NodeId& node) const;

    // Whether this boot of the node has ended, or cannot be reached.
    [[nodiscard]] bool is_gone(const NodeId& node, Boot boot, BootTime now) const;

    // Whether a refused connection or a higher boot proves that this boot has ended.
    [[nodiscard]] bool has_crashed(const NodeId& node, Boot boot) const;

    [[nodiscard]] bool is_silent(const NodeId& node) const { return silent_.contains(node); }

    // Whether the node was declared dead for its silence less than `patience` ago.
    [[nodiscard]] bool is_awaited(const NodeId& node, Duration patience, BootTime now) const;

    // Whether the node cannot be reached, whatever its boot.
    [[nodiscard]] bool is_away(const NodeId& node, BootTime now) const;

    // Whether too few of its custodians can be reached for a majority.
    [[nodiscard]] bool lacks_majority(const Record& record, BootTime now) const;

    // For a task with a key, vacant seats count.
    [[nodiscard]] std::size_t majority_of(const Record& record) const {
        return record.spec.key.empty() ? record.majority() : seats_.majority();
    }

    // Who keeps a task with a key, best first: all seated voters.
    [[nodiscard]] std::vector<NodeId> custodians_of_key(const TaskId& task) const;

    // The list in the record of a task with a key is outdated once the voters have changed.
    [[nodiscard]] std::vector<NodeId> custodians_of(const Record& record) const;
    void update_custodians(Record& record) const;

    void set_seats(Seats seats);

    [[nodiscard]] const Seats& seats() const { return seats_; }

    [[nodiscard]] bool is_seated(const NodeId& node) const;

    // Whether this node votes on tasks with a key (custodian/copying.hpp).
    void set_votes(bool votes) { votes_ = votes; }

    [[nodiscard]] bool votes() const { return votes_; }

    // The electorate that this node's replies name.
    [[nodiscard]] std::uint64_t vote_in() const { return votes_ ? seats_.number : no_vote; }

    // Whether a message of this electorate is from one of the voters that this node knows.  If the
    // electorates may differ, the sender is noted for take_disagreeing().
    [[nodiscard]] bool counts(const NodeId& from, std::uint64_t electorate) const;

    [[nodiscard]] std::set<NodeId> take_disagreeing() { return std::exchange(disagreeing_, {}); }

    // Members that should keep a task without a key.  Living ones come first, and of them those
    // that are not behind.  Dead ones are named only where fewer than `count` are left of a mesh of
    // three or more: a node that is cut off, and takes all others for dead, then finds no majority
    // instead of promising alone.
    [[nodiscard]] std::vector<NodeId> custodians(const TaskId& task, std::size_t count) const;

    // The best members for a task by rendezvous hashing (Thaler and Ravishankar, 1998), best first.
    [[nodiscard]] std::vector<NodeId> nearest(const TaskId& task, std::size_t count) const;

private:
    void drop(const NodeId& node);
    std::uint32_t number(const NodeId& node);
    [[nodiscard]] Boot boot_at(std::uint32_t place) const;
    void set_boot(std::uint32_t place, Boot boot);
    // Of those alive.
    [[nodiscard]] std::optional<std::uint32_t> place_of(const NodeId& node) const;
    [[nodiscard]] static std::vector<NodeId> best_of(std::span<const NodeId> nodes,
                                                     const TaskId& task, std::size_t count);

    NodeId self_;
    Boot boot_;
    BootTime settled_;
    bool has_level_17_ = false;
    std::shared_ptr<NodeInterner> numbers_;
    std::vector<std::int32_t> boots_;          // by number, of those alive: how far from boot_
    std::map<std::uint32_t, Boot> far_boots_;  // by number: those that do not fit there
    std::vector<bool> alive_;                  // by number
    std::vector<bool> met_;                    // by number: ever
    std::size_t alive_count_ = 0;
    std::set<NodeId> gone_;              // dead, silent or left
    std::set<NodeId> left_;              // of these
    std::map<NodeId, BootTime> silent_;  // of these, and since when
    std::set<NodeId> behind_;            // alive, but slow
    Seats seats_;
    bool votes_ = true;
    mutable std::set<NodeId> disagreeing_;
};

}  // namespace starling::auction
