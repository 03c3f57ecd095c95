#include "runtime/driver/backup_check.hpp"

#include "base/blob_place.hpp"
#include "base/blob_ref.hpp"

#include <algorithm>
#include <span>
#include <vector>

namespace starling::io {
namespace {

constexpr std::size_t backup_searched_bytes = 256 * 1024;  // in one step

BlobPlace place_in_copy(journal::Backup& copy, const BlobRef& blob) {
    const auto rows = copy.records(Table::blobs, blob.key(), 1);
    if (rows.empty() || rows.front().first != blob.key()) return {};
    Decoder decoder;
    return decoded<BlobPlace>(decoder, rows.front().second).value_or(BlobPlace{});
}

bool holds_blob(journal::Backup& copy, const BlobRef& blob) {
    const BlobPlace place = place_in_copy(copy, blob);
    return place.is_complete && copy.value_bytes(Table::blob_pieces, place.piece_key(0),
                                                 place.piece_key(blob.pieces())) == blob.bytes;
}

// A download that began again has another place.
bool copy_blob(journal::Backup& copy, const BlobRef& blob) {
    const BlobPlace before = place_in_copy(copy, blob);
    copy.erase(Table::blob_pieces, before.piece_key(0), before.piece_key(blob.pieces()));
    copy.copy_again(Table::blobs, blob.key());
    const BlobPlace place = place_in_copy(copy, blob);
    for (std::uint64_t number = 0; number < blob.pieces(); ++number) {
        copy.copy_again(Table::blob_pieces, place.piece_key(number));
    }
    return holds_blob(copy, blob);
}

bool holds_result(journal::Backup& copy, const node::BackupResult& result) {
    return copy.value_bytes(Table::result_pieces, result.piece_key(0),
                            result.piece_key(result.pieces)) == result.bytes;
}

bool copy_result(journal::Backup& copy, const node::BackupResult& result) {
    copy.copy_again(Table::long_results, result.key);
    for (std::uint64_t number = 0; number < result.pieces; ++number) {
        copy.copy_again(Table::result_pieces, result.piece_key(number));
    }
    return holds_result(copy, result);
}

}  // namespace

void BackupCheck::search(journal::Backup& copy) {
    const Table table = stage_ == Stage::blobs ? Table::blob_owners : Table::contents;
    const auto rows = copy.records(table, next_, backup_searched_bytes);
    for (const auto& [key, value] : rows) {
        if (stage_ == Stage::results) {
            const auto result = node::backup_result_in(key, value);
            if (result && !holds_result(copy, *result)) lacking_.results.push_back(*result);
            continue;
        }
        for (std::size_t at = 0; at + BlobRef::key_bytes <= value.size();
             at += BlobRef::key_bytes) {
            const auto blob = BlobRef::from_key(ByteView(value).subspan(at, BlobRef::key_bytes));
            if (blob && !holds_blob(copy, *blob)) lacking_.blobs.push_back(*blob);
        }
    }
    next_.clear();
    if (rows.empty()) {
        stage_ = stage_ == Stage::blobs ? Stage::results : Stage::fetching;
        return;
    }
    next_ = rows.back().first;
    next_.push_back(0);
}

void BackupCheck::fetch() {
    const auto page_of = [](const auto& all, std::size_t from) {
        const auto rest = std::span(all).subspan(std::min(from, all.size()));
        const auto page = rest.first(std::min(rest.size(), limits::page_items));
        return std::vector(page.begin(), page.end());
    };
    const std::size_t most = std::max(lacking_.blobs.size(), lacking_.results.size());
    for (std::size_t from = 0; from < most; from += limits::page_items) {
        ++*open_calls_;
        fetch_({page_of(lacking_.blobs, from), page_of(lacking_.results, from)},
               [open = open_calls_] { --*open; });
    }
}

std::optional<bool> BackupCheck::step(journal::Backup& copy) {
    if (stage_ == Stage::blobs || stage_ == Stage::results) {
        search(copy);
        return std::nullopt;
    }
    if (lacking_.blobs.empty() && lacking_.results.empty()) return is_complete_;
    if (stage_ == Stage::fetching) {
        fetch();
        stage_ = Stage::waiting;
    } else if (stage_ == Stage::waiting) {
        // The journal applies the commits with these values before the next step.
        if (*open_calls_ == 0) stage_ = Stage::copying;
        copy.rest();
    } else if (!lacking_.blobs.empty()) {
        const BlobRef blob = lacking_.blobs.back();
        lacking_.blobs.pop_back();
        if (!holds_blob(copy, blob) && !copy_blob(copy, blob)) is_complete_ = false;
    } else {
        if (!copy_result(copy, lacking_.results.back())) is_complete_ = false;
        lacking_.results.pop_back();
    }
    return std::nullopt;
}

}  // namespace starling::io
