#include "node/services/recovery/salvage.hpp"

#include "auction/auctions.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <string>

namespace starling::node {
namespace {

// Empty if the task has no contents apart from its records.
Bytes contents_key_of(const auction::SalvagedTask& task) {
    if (!task.contents) return {};
    return copy_of(auction::ContentsKey{task.copy.record.id, task.contents->hash}.bytes());
}

}  // namespace

Salvage::Salvage(const Cores& cores) : quorum_(cores.quorum), auctions_(cores.auctions) {
    Pass pass{.is_own = true};
    cores.records.scan(Table::salvage, [&](ByteView key, ByteView value) {
        keys_.insert(copy_of(key));
        if (!key.empty()) merge(pass, Table{key.front()}, key.subspan(1), value);
    });
}

void Salvage::add(Pass& pass, Table table, ByteView key, ByteView value, Effects& out) {
    if (table == Table::salvage && !key.empty()) {
        table = Table{key.front()};
        key = key.subspan(1);
    }
    if (!merge(pass, table, key, value)) return;
    if (table == Table::tasks) store(table, pass.task_key, pass.task_record, out);
    if (table != Table::task_steps) return store(table, key, value, out);
    // Two disks may have different segments under one number.
    Bytes by_hash = copy_of(key.first(TaskId::size));
    by_hash.resize(TaskId::size + 8);
    store_u64(std::span(by_hash).last<8>(), auction::hash_of_segment(value));
    store(table, by_hash, value, out);
}

bool Salvage::merge(Pass& pass, Table table, ByteView key, ByteView value) {
    if (table == Table::registers) return merge_register(pass, key, value);
    if (table == Table::tasks) return merge_task(pass, key, value);
    if (table == Table::contents) return merge_contents(key, value);
    if (table == Table::task_steps) return merge_segment(key, value);
    if (table != Table::tombstones) return false;
    const auto tombstone = decoded<auction::Tombstone>(decoder_, key);
    return tombstone && tasks_.tombstones.insert(*tombstone).second;
}

bool Salvage::merge_register(const Pass& pass, ByteView key, ByteView value) {
    const std::string name(text_of(key));
    if (name.starts_with(quorum::kept_result_prefix)) return false;
    auto stored = decoded<quorum::StoredRegister>(decoder_, value);
    if (!stored) return false;
    const quorum::Acceptor* own = pass.is_own ? nullptr : quorum_.registers().acceptor();
    if (own != nullptr && own->accepted(name) >= stored->accepted) return false;  // I2
    quorum::StoredRegister& known = registers_[name];
    if (known.accepted >= stored->accepted) return false;
    known = std::move(*stored);
    return true;
}

bool Salvage::merge_task(Pass& pass, ByteView key, ByteView value) {
    if (key.size() <= TaskId::size) {
        pass.task_key = copy_of(key);
        pass.task_record = copy_of(value);
        return false;
    }
    if (!equal(key.first(TaskId::size), pass.task_key)) return false;
    auto task = auction::SalvagedTask::of(pass.task_record, value);
    if (!task) return false;
    const TaskId id = task->copy.record.id;
    if (!pass.is_own && !auctions_.custodian().is_behind(*task)) return false;  // I2
    if (const auto known = tasks_.tasks.find(id); known != tasks_.tasks.end()) {
        if (!task->is_ahead_of(known->second.copy)) return false;
        lacking_.erase(contents_key_of(known->second));
        task->segments = std::move(known->second.segments);
    }
    lacking_steps_.erase(pass.task_key);
    if (!task->whole_log()) lacking_steps_.insert(pass.task_key);
    if (task->contents) lacking_.insert(contents_key_of(*task));
    keep_pieces(task->copy);
    tasks_.tasks.insert_or_assign(id, std::move(*task));
    return true;
}

bool Salvage::merge_contents(ByteView key, ByteView value) {
    if (contents_bytes_ >= contents_bytes_max || lacking_.erase(copy_of(key)) == 0) return false;
    const auto id = TaskId::from_bytes(key.first(TaskId::size));
    if (!id) return false;
    tasks_.tasks.at(*id).fill(value);
    keep_pieces(tasks_.tasks.at(*id).copy);
    contents_bytes_ += value.size();
    return true;
}

bool Salvage::merge_segment(ByteView key, ByteView value) {
    const auto id = TaskId::from_bytes(key.first(std::min(key.size(), TaskId::size)));
    if (!id || contents_bytes_ >= contents_bytes_max) return false;
    const auto lacking = lacking_steps_.find(copy_of(id->view()));
    if (lacking == lacking_steps_.end()) return false;
    auction::SalvagedTask& task = tasks_.tasks.at(*id);
    if (!task.segments.emplace(auction::hash_of_segment(value), copy_of(value)).second)
        return false;
    contents_bytes_ += value.size();
    if (task.whole_log()) lacking_steps_.erase(lacking);
    return true;
}

// I3. The blobs need no such call: the stored records own them (node/blobs/blob_owners.hpp).
void Salvage::keep_pieces(const auction::TaskCopy& task) {
    if (!task.held || !auction::is_piece_list(task.held->outcome.result)) return;
    piece_lists_[task.record.id] = task.held->outcome.result;
    auctions_.long_results().need_all(task.record.id, auction::Need::salvage);
}

void Salvage::release_pieces(Effects& out) {
    for (const auto& [task, list] : std::exchange(piece_lists_, {})) {
        auctions_.long_results().release(task, auction::Need::salvage, out);
    }
}

void Salvage::store(Table table, ByteView key, ByteView value, Effects& out) {
    Bytes own{static_cast<std::uint8_t>(table)};
    append(own, key);
    out.persist(Table::salvage, own, value);
    keys_.insert(std::move(own));
}

std::optional<Bytes> Salvage::next_wanted(Table table, const Bytes& from) const {
    const bool is_steps = table == Table::task_steps;
    if (!is_steps && table != Table::contents) return from;
    const std::set<Bytes>& lacking = is_steps ? lacking_steps_ : lacking_;
    const ByteView task = ByteView(from).first(std::min(from.size(), TaskId::size));
    const auto found = lacking.lower_bound(is_steps ? copy_of(task) : from);
    if (found == lacking.end() || contents_bytes_ >= contents_bytes_max) return std::nullopt;
    return std::max(*found, from);
}

std::pair<quorum::StoredRegisters, auction::SalvagedTasks> Salvage::take(Effects& out) {
    for (const Bytes& key : std::exchange(keys_, {})) out.erase(Table::salvage, key);
    lacking_.clear();
    lacking_steps_.clear();
    contents_bytes_ = 0;
    return {std::exchange(registers_, {}), std::exchange(tasks_, {})};
}

}  // namespace starling::node
