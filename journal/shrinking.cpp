#include "journal/shrinking.hpp"

#include "base/limits.hpp"

#include <unistd.h>

#include <algorithm>
#include <string>
#include <utility>

namespace starling::journal {
namespace {

std::string compact_path_of(const Journal& journal) {
    return journal.path() + ".compact";
}

}  // namespace

void remove_partial_copies(const Journal& journal) {
    ::unlink(compact_path_of(journal).c_str());
    ::unlink((compact_path_of(journal) + ".part").c_str());
}

bool Shrinking::is_due(const Journal& journal) const {
    if (copy_) return true;
    const Journal::Space& space = journal.space();
    return space.unused >= std::max({least_, space.used, 2 * failed_at_}) && !journal.has_chores();
}

Result<void> Shrinking::step(Journal& journal) {
    const std::string path = compact_path_of(journal);
    if (!copy_) {
        // The copy must not make the node refuse writes for lack of space.
        const std::uint64_t needed = journal.space().used + limits::disk_low_bytes;
        if (journal.free_bytes() < needed) return give_up(journal);
        auto begun = journal.begin_backup(path);
        if (!begun) return give_up(journal);
        copy_ = std::move(*begun);
        copy_->keep_log();
    }
    const auto done = copy_->step();
    if (!done) return give_up(journal);
    if (!*done) return {};
    copy_.reset();
    const auto replaced = journal.replace_file(path);
    if (!replaced) return tl::unexpected<Error>(replaced.error());
    if (!*replaced) return give_up(journal);
    failed_at_ = 0;
    return {};
}

// I2
Result<void> Shrinking::give_up(const Journal& journal) {
    copy_.reset();
    remove_partial_copies(journal);
    failed_at_ = std::max(journal.space().unused, least_);
    return {};
}

}  // namespace starling::journal
