#include "runtime/api/node_inside.hpp"
#include <starling/journal.hpp>

#include "journal/mending.hpp"

namespace starling {

Result<JournalCheck> check_journal(const std::string& data_dir, bool mend) {
    const auto found = journal::check_file(data_dir + "/journal.db",
                                           mend ? journal::Mend::yes : journal::Mend::no);
    if (!found) return tl::unexpected<Error>(found.error());
    return JournalCheck{found->pages, found->without_sum, mend && found->without_sum > 0,
                        found->lost_values};
}

Pending<Unit> Node::backup(const std::string& file) const {
    io::Driver* driver = inside_->backend().driver();
    if (driver == nullptr) {
        return inside_->fail<Unit>(io::owner_only("back up", "run starling backup FILE"));
    }
    auto call = std::make_shared<detail::Call>(inside_->shared_inbox(), false);
    driver->copy_journal(file, [call](const Result<void>& copied) {
        if (copied) {
            call->answer(view_of("copied"));
        } else {
            call->fail(copied.error());
        }
    });
    return {std::move(call), [](ByteView, Duration) -> Result<Unit> { return Unit{}; }};
}

}  // namespace starling
