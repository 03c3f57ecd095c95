#include "features/scan/service/scan_service.hpp"

#include "base/blob_ref.hpp"
#include "crdt/store.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/key_records.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/state/lost_values.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

// Work is counted in packed keys.
constexpr std::size_t scan_work_max = 8192;
constexpr std::size_t scan_entry_work = 32;
constexpr std::size_t scan_seek_work = 8;

unsigned char scan_upper(char letter) {
    return static_cast<unsigned char>(letter >= 'a' && letter <= 'z' ? letter - 'a' + 'A' : letter);
}

unsigned char scan_lower(char letter) {
    return static_cast<unsigned char>(letter >= 'A' && letter <= 'Z' ? letter - 'A' + 'a' : letter);
}

std::size_t matched_in_any_case(std::string_view key, std::string_view prefix) {
    const std::size_t most = std::min(key.size(), prefix.size());
    std::size_t size = 0;
    while (size < most && scan_upper(key[size]) == scan_upper(prefix[size])) ++size;
    return size;
}

// A lower bound, above `key`, of the keys that begin with `prefix` in any case. Nothing: no such
// key can follow. REQUIRES: `key` itself does not match.
std::optional<std::string> next_in_any_case(std::string_view key, std::string_view prefix) {
    for (std::size_t at = matched_in_any_case(key, prefix) + 1; at-- > 0;) {
        for (const unsigned char letter : {scan_upper(prefix[at]), scan_lower(prefix[at])}) {
            const auto present = static_cast<unsigned char>(at < key.size() ? key[at] : '\0');
            if (letter > present) return std::string(key.substr(0, at)) + static_cast<char>(letter);
        }
    }
    return std::nullopt;
}

Error moment_gone() {
    return {ErrorCode::overloaded, "overloaded",
            "more than 32 MiB of strict keys changed during the query, so the node no longer has "
            "the values from its start",
            "run the query again, or let it read fewer keys", Changed::no};
}

class ScanPageBuilder {
public:
    ScanPageBuilder(const ScanAsk& ask, const crdt::Values& values, const StrictPast& past,
                    const Policy& policy, WallTime now)
        : ask_(ask),
          values_(values),
          past_(past.keys()),
          policy_(policy),
          now_(now),
          now_ms_(wall_ms(now)),
          is_mixed_(policy.has_kinds_under(ask.prefix)),
          of_prefix_(policy.storage_of(ask.prefix)) {}

    ScanPage build() && {
        seek_ = std::max(ask_.from, ask_.prefix);
        while (seek_) {
            const std::string from = *std::exchange(seek_, std::nullopt);
            changed_ = past_.lower_bound(from);
            bool goes_on = true;
            // I2: expired values come here too, so that they count as work.
            values_.scan(from, 0, [&](const crdt::Glance& glance) {
                goes_on = visit_changed(glance.key) && visit(glance);
                return goes_on;
            });
            if (goes_on) visit_changed(std::nullopt);
        }
        return std::move(page_);
    }

private:
    // I4. Shows the strict keys up to `last` that have changed since the moment, as they were then.
    bool visit_changed(std::optional<std::string_view> last) {
        for (; changed_ != past_.end() && (!last || changed_->first <= *last); ++changed_) {
            const auto* views = StrictPast::at(changed_->second, ask_.moment);
            if (views == nullptr) continue;
            if (!admit(changed_->first)) return false;
            replaced_ = changed_->first;
            const auto view = std::ranges::find(*views, crdt::Type::agreed, &crdt::View::type);
            if (view != views->end() && !crdt::has_expired(view->expires_ms, now_ms_)) {
                add_entry({*view}, crdt::Type::agreed);
            }
        }
        return true;
    }

    bool visit(const crdt::Glance& glance) {
        if (!admit(glance.key)) return false;
        if (glance.type == crdt::Type::agreed && glance.key == replaced_) return true;
        if (!is_packable(glance)) {
            add_entry(values_.read(glance.key, now_ms_), glance.type);
        } else if (!crdt::has_expired(glance.row->expires_ms, now_ms_)) {
            add_packed(glance);
        }
        return true;
    }

    // False: the page ends before this key, or continues at `seek_`.
    bool admit(std::string_view key) {
        if (!key.starts_with(ask_.prefix) || (!ask_.until.empty() && key >= ask_.until)) {
            return false;
        }
        const bool is_full = work_ >= std::clamp<std::size_t>(ask_.max, 1, scan_work_max) ||
                             page_.rows.size() + entry_bytes_ >= limits::page_bytes;
        if (is_full && key != visited_) {  // I3
            page_.more = true;
            page_.next = key;
            return false;
        }
        visited_ = key;
        if (key.starts_with(reserved_prefix)) {
            std::string end(reserved_prefix);
            ++end.back();
            return seek(std::move(end));
        }
        if (matched_in_any_case(key, ask_.any_case) < ask_.any_case.size()) {
            return seek(next_in_any_case(key, ask_.any_case));
        }
        ++work_;
        return true;
    }

    bool seek(std::optional<std::string> key) {
        work_ += scan_seek_work;
        seek_ = std::move(key);
        return false;
    }

    [[nodiscard]] bool is_packable(const crdt::Glance& glance) const {
        return glance.row != nullptr && crdt::is_register(glance.type) &&
               is_shown(is_mixed_ ? policy_.storage_of(glance.key) : of_prefix_, glance.type,
                        false) &&
               !(ask_.with_values && has_blob_marker(glance.row->value)) &&
               !has_several_types(glance.key);
    }

    [[nodiscard]] bool has_several_types(std::string_view key) const {
        const auto& contested = values_.contested();
        return !contested.empty() && contested.contains({std::string(key), crdt::Type::any});
    }

    void add_packed(const crdt::Glance& glance) {
        Bytes& rows = page_.rows;
        rows.push_back(static_cast<std::uint8_t>(1 + static_cast<int>(key_type_of(glance.type))));
        put_scanned_text(rows, view_of(glance.key));
        if (ask_.with_values) put_scanned_text(rows, glance.row->value);
        if (ask_.with_authors) {
            crdt::Unpacker author(glance.author);
            put_scanned_text(rows, author.text());  // the agent
            put_scanned_text(rows, author.text());  // the reason
            const ShownTrace shown =
                shown_trace(starling::text_of(author.text()), glance.row->time.ms());
            put_scanned_text(rows, view_of(shown.trace));
            put_scanned_number<std::uint64_t>(rows, shown.written_ms);
            put_scanned_number<std::uint64_t>(rows, glance.row->expires_ms);
        }
        if (ask_.with_versions) put_scanned_text(rows, view_of(version_text(glance.row->dot)));
    }

    void add_entry(std::vector<crdt::View> views, crdt::Type type) {
        work_ += scan_entry_work;
        for (const crdt::View& view : shown_views(std::move(views), policy_)) {
            if (view.type != type) continue;
            page_.rows.push_back(0);
            Entry& entry = page_.entries.emplace_back(entry_of(view, now_));
            if (has_several_types(view.key)) entry.conflicted = true;
            entry_bytes_ += ask_.with_values ? listed_size_of(view) : size_of(view);
            if (!ask_.with_values) entry.values.clear();
        }
    }

    const ScanAsk& ask_;
    const crdt::Values& values_;
    const StrictPast::Keys& past_;
    const Policy& policy_;
    WallTime now_;
    std::uint64_t now_ms_;
    bool is_mixed_;
    KeyStorage of_prefix_;
    ScanPage page_;
    std::optional<std::string> seek_;
    StrictPast::Keys::const_iterator changed_;
    std::string_view visited_;
    std::string_view replaced_;  // the last key that was shown from the past
    std::size_t work_ = 0;
    std::size_t entry_bytes_ = 0;
};

}  // namespace

ScanService::ScanService(const Cores& cores)
    : store_(cores.store), gossip_(cores.gossip), rules_(cores.rules), blobs_(cores.blobs) {
    store_.before_agreed_change(
        [this](const std::string& key) { past_.before_change(key, store_.values()); });
}

void ScanService::on(CallId call, const ScanAsk& asked, const Turn& turn) {
    rules_.refresh(store_, turn.out);
    ScanAsk ask = asked;
    if (ask.moment == 0) ask.moment = past_.begin_moment(turn.now.boot_time);
    if (!past_.has(ask.moment)) return turn.out.answer(call, Failed{moment_gone()});
    ScanPage page =
        ScanPageBuilder(ask, store_.values(), past_, rules_.policy(), turn.now.mesh_time()).build();
    page.moment = ask.moment;
    page.partial = store_.is_joining();
    const auto level = gossip_.as_of(turn.now.boot_time);
    if (level && store_.has_caught_up()) page.as_of = turn.now.boot_time - *level;
    answer_listing(blobs_, call, std::move(page), turn);
}

STARLING_REGISTER_SERVICE(ScanService)

}  // namespace starling::node
