#include "node/blobs/blob_store.hpp"

#include "base/blob_place.hpp"
#include "base/fetch_tags.hpp"
#include "base/stored.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::uint64_t blob_commit_tag = first_tag(Fetcher::blob_commits);
constexpr std::uint64_t blob_piece_tags = first_tag(Fetcher::blob_pieces);

constexpr std::size_t blob_pieces_per_commit = 4;
constexpr std::uint64_t blob_pieces_read_ahead = 16;
constexpr std::size_t blob_pieces_fetched_max = 256;
constexpr Duration newest_blob_kept = std::chrono::seconds{2};
constexpr Duration blob_sweep_period = std::chrono::seconds{10};

ByteView piece_of_blob(const BlobRef& ref, ByteView value, std::uint64_t number) {
    return value.subspan(number * limits::blob_piece_bytes, ref.piece_size(number));
}

}  // namespace

Hasher blob_hasher() {
    return Hasher("starling/v1/blob");
}

BlobRef blob_ref_of(ByteView value) {
    BlobRef ref{{}, value.size()};
    Hasher hasher = blob_hasher();
    for (std::uint64_t i = 0; i < ref.pieces(); ++i) hasher.add(piece_of_blob(ref, value, i));
    ref.hash = hasher.finish();
    return ref;
}

BlobStore::BlobStore(const RecordSource& records, Boot boot, BootTime now) : boot_(boot) {
    Decoder decoder;
    records.scan(Table::blobs, [&](ByteView key, ByteView value) {
        const auto ref = BlobRef::from_key(key);
        const auto place = loaded_record<Place>(decoder, Table::blobs, key, value);
        if (!ref) throw UndecodableRecord(Table::blobs, key);
        entry(*ref) = {.place = place, .until = now + limits::blob_pinned};
        stored_bytes_ += ref->bytes;
    });
}

Bytes BlobStore::piece_key(const Place& place, std::uint64_t number) {
    return BlobPlace{place.boot, place.serial}.piece_key(number);
}

BlobStore::Blob& BlobStore::entry(const BlobRef& ref) {
    const auto [blob, is_new] = blobs_.try_emplace(ref);
    if (is_new) unowned_.insert(ref);
    return blob->second;
}

bool BlobStore::has(const BlobRef& ref) const {
    const auto blob = blobs_.find(ref);
    return blob != blobs_.end() && blob->second.place.is_complete;
}

std::uint64_t BlobStore::next_piece(const BlobRef& ref) const {
    const auto blob = blobs_.find(ref);
    return blob == blobs_.end() ? 0 : blob->second.pieces;
}

bool BlobStore::is_missing(const BlobRef& ref) const {
    return is_needed(ref) && !unowned_.contains(ref) && !has(ref);
}

std::vector<BlobRef> BlobStore::in_use(BootTime now) const {
    std::vector<BlobRef> refs;
    for (const auto& [ref, blob] : blobs_) {
        if (blob.owners > 0 || blob.until > now + limits::blob_grace) refs.push_back(ref);
    }
    return refs;
}

bool BlobStore::is_value_of_key(const BlobRef& ref) const {
    const auto blob = blobs_.find(ref);
    return blob != blobs_.end() && blob->second.keys > 0;
}

// --------------------------------------------------------------------------------------- writing

BlobRef BlobStore::put(Bytes value, BootTime now, Effects& out) {
    const BlobRef ref = blob_ref_of(value);
    pin(ref, now + limits::blob_pinned);
    if (has(ref) || is_writing(ref)) return ref;
    writing_[ref] = {std::make_shared<const Bytes>(std::move(value))};
    if (ref.pieces() > 1) newest_ = Newest{ref, writing_[ref].value, now + newest_blob_kept};
    writing_bytes_ += ref.bytes;
    write_order_.push_back(ref);
    if (!awaits_commit_) write_some(out);
    return ref;
}

// I3. The values take turns. The journal answers a fetch after it has committed earlier records.
void BlobStore::write_some(Effects& out) {
    for (std::size_t i = 0; i < blob_pieces_per_commit && !write_order_.empty(); ++i) {
        const BlobRef ref = write_order_.front();
        write_order_.pop_front();
        Writing& writing = writing_.at(ref);
        add_piece(ref, writing.next, piece_of_blob(ref, *writing.value, writing.next), out);
        if (++writing.next < ref.pieces()) {
            write_order_.push_back(ref);
            continue;
        }
        complete(ref, out);
        writing_bytes_ -= ref.bytes;
        writing_.erase(ref);
    }
    awaits_commit_ = !write_order_.empty();
    if (!awaits_commit_) return;
    const Bytes key = write_order_.front().key();
    out.fetch(blob_commit_tag, Table::blobs, key, key);
}

void BlobStore::add_piece(const BlobRef& ref, std::uint64_t number, ByteView piece, Effects& out) {
    Blob& blob = entry(ref);
    if (number == 0) {
        erase_pieces(ref, blob, out);
        const std::uint64_t mark = ref.bytes >= long_blob_bytes ? long_blob_bit : 0;
        blob.place = {boot_, ++last_serial_ | mark, false};  // I2
        stored_bytes_ += ref.bytes;
        if (blob.events > 0) event_bytes_ += ref.bytes;
        out.persist(Table::blobs, ref.key(), blob.place);
    }
    out.persist(Table::blob_pieces, piece_key(blob.place, number), piece);
    blob.pieces = number + 1;
}

void BlobStore::complete(const BlobRef& ref, Effects& out) {
    Place& place = blobs_.at(ref).place;
    place.is_complete = true;
    out.persist(Table::blobs, ref.key(), place);
}

void BlobStore::erase_pieces(const BlobRef& ref, Blob& blob, Effects& out) {
    if (blob.place.serial == 0) return;
    out.trim(Table::blob_pieces, piece_key(blob.place, 0), piece_key(blob.place, ref.pieces()));
    out.erase(Table::blobs, ref.key());
    stored_bytes_ -= ref.bytes;
    if (blob.events > 0) event_bytes_ -= ref.bytes;
    blob.place = {};
    blob.pieces = 0;
    reading_.erase(ref);
}

// -------------------------------------------------------------------------------------- lifetime

void BlobStore::on_owner(const BlobOwners::Change& change, BootTime now) {
    Blob& blob = entry(change.blob);
    const std::uint32_t keys = change.table == Table::values ? 1 : 0;
    blob.owners = change.is_added ? blob.owners + 1 : blob.owners - 1;
    blob.keys = change.is_added ? blob.keys + keys : blob.keys - keys;
    if (change.table == Table::events) {
        const bool is_first_or_last = change.is_added ? blob.events++ == 0 : --blob.events == 0;
        const std::uint64_t bytes =
            is_first_or_last && blob.place.serial != 0 ? change.blob.bytes : 0;
        event_bytes_ = change.is_added ? event_bytes_ + bytes : event_bytes_ - bytes;
    }
    if (blob.owners > 0) {
        blob.until = {};
        unowned_.erase(change.blob);
    } else {
        blob.until = std::max(blob.until, now + limits::blob_grace);
        unowned_.insert(change.blob);
    }
}

void BlobStore::pin(const BlobRef& ref, BootTime until) {
    Blob& blob = entry(ref);
    blob.until = std::max(blob.until, until);
}

void BlobStore::shorten_pin(const BlobRef& ref, BootTime now) {
    const auto blob = blobs_.find(ref);
    if (blob != blobs_.end()) blob->second.until = now + limits::blob_grace;
}

void BlobStore::drop_expired(BootTime now, Effects& out) {
    if (newest_ && now >= newest_->until) newest_.reset();
    if (unowned_.empty() || now < next_sweep_) return;
    next_sweep_ = now + blob_sweep_period;
    for (auto ref = unowned_.begin(); ref != unowned_.end();) {
        const auto blob = blobs_.find(*ref);
        if (now < blob->second.until || is_writing(*ref)) {  // I1
            ++ref;
            continue;
        }
        erase_pieces(*ref, blob->second, out);
        blobs_.erase(blob);
        ref = unowned_.erase(ref);
    }
}

std::optional<BootTime> BlobStore::next_deadline() const {
    const auto sweep = unowned_.empty() ? std::nullopt : std::optional(next_sweep_);
    return newest_ ? earlier(sweep, newest_->until) : sweep;
}

// --------------------------------------------------------------------------------------- reading

void BlobStore::fetch_piece(const Fetching& fetching, Effects& out) {
    const std::uint64_t tag = blob_piece_tags | ++last_tag_;
    const Bytes key = piece_key(blobs_.at(fetching.piece.blob).place, fetching.piece.number);
    fetching_.emplace(tag, fetching);
    out.fetch(tag, Table::blob_pieces, key, key);
}

std::shared_ptr<const Bytes> BlobStore::peek(const BlobRef& ref) const {
    if (const auto writing = writing_.find(ref); writing != writing_.end()) {
        return writing->second.value;
    }
    const auto found = reading_.find(ref);
    const bool is_read = found != reading_.end() && found->second.value->size() == ref.bytes;
    return is_read ? found->second.value : nullptr;
}

std::shared_ptr<const Bytes> BlobStore::read(const BlobRef& ref, Effects& out) {
    if (is_writing(ref) || reading_.contains(ref)) return peek(ref);
    Reading& reading = reading_[ref];
    reading = {++last_tag_, std::make_shared<Bytes>()};
    reading.value->reserve(ref.bytes);
    while (reading.asked < std::min(ref.pieces(), blob_pieces_read_ahead)) {
        fetch_piece({{ref, reading.asked++}, std::nullopt, reading.id}, out);
    }
    return nullptr;
}

std::optional<Bytes> BlobStore::read_from(const RecordSource& records, const BlobRef& ref) const {
    if (!has(ref)) return std::nullopt;
    Bytes value;
    for (std::uint64_t i = 0; i < ref.pieces(); ++i) {
        const auto piece = records.read(Table::blob_pieces, piece_key(blobs_.at(ref).place, i));
        if (!piece) return std::nullopt;
        append(value, *piece);
    }
    return value;
}

void BlobStore::keep_reads(const std::set<BlobRef>& wanted) {
    std::erase_if(reading_, [&](const auto& each) {
        return !wanted.contains(each.first) && !used_.contains(each.first);
    });
}

void BlobStore::end_use(const BlobRef& ref) {
    used_.erase(used_.find(ref));
    if (!used_.contains(ref)) reading_.erase(ref);
}

void BlobStore::on_wanted(const NodeId& from, const BlobWanted& wanted, Effects& out) {
    const BlobRef& ref = wanted.blob;
    const bool is_piece = wanted.number < ref.pieces();
    const auto value = newest_ && newest_->ref == ref ? newest_->value : peek(ref);
    if (is_piece && value) {
        const ByteView piece = piece_of_blob(ref, *value, wanted.number);
        return out.send(from, BlobPiece{ref, wanted.number, copy_of(piece)});
    }
    if (is_piece && has(ref) && fetching_.size() < blob_pieces_fetched_max) {
        return fetch_piece({wanted, from}, out);
    }
    out.send(from, BlobPiece{ref, wanted.number});
}

bool BlobStore::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                           Effects& out) {
    if (tag == blob_commit_tag) {
        write_some(out);
        return true;
    }
    const auto found = fetching_.find(tag);
    if (found == fetching_.end()) return false;
    const Fetching fetching = found->second;
    fetching_.erase(found);
    const ByteView piece = records.empty() ? ByteView() : ByteView(records.front().value);
    if (fetching.peer) {
        const BlobWanted& wanted = fetching.piece;
        out.send(*fetching.peer, BlobPiece{wanted.blob, wanted.number, copy_of(piece)});
    } else {
        on_piece_read(fetching, piece, out);
    }
    return true;
}

void BlobStore::on_piece_read(const Fetching& fetching, ByteView piece, Effects& out) {
    const BlobRef& ref = fetching.piece.blob;
    const auto found = reading_.find(ref);
    if (found == reading_.end() || found->second.id != fetching.read) return;
    Reading& reading = found->second;
    // The reader then downloads the blob again.
    if (piece.size() != ref.piece_size(fetching.piece.number)) {
        return discard(ref, out);
    }
    // The journal answers fetches in their order.
    append(*reading.value, piece);
    if (reading.asked < ref.pieces()) {
        fetch_piece({{ref, reading.asked++}, std::nullopt, reading.id}, out);
    }
}

}  // namespace starling::node
