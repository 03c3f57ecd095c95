#include "tests/node/village.hpp"

#include "crdt/messages.hpp"
#include "node/links/envelope.hpp"
#include "node/links/rollback_marks.hpp"
#include "tests/support/checks.hpp"

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <utility>

namespace starling::node {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t root_number = 200;

SigningKey key_of(std::size_t number) {
    SigningKey::Seed seed{};
    seed[0] = static_cast<std::uint8_t>(number + 1);
    seed[1] = static_cast<std::uint8_t>(number >> 8U);
    return SigningKey(seed);
}

JournalId journal_of(std::size_t number) {
    JournalId id;
    id.bytes[0] = static_cast<std::uint8_t>(number + 1);
    id.bytes[1] = static_cast<std::uint8_t>(number >> 8U);
    return id;
}

CurveKey curve_of(std::size_t number) {
    CurveKey key;
    key.bytes[0] = static_cast<std::uint8_t>(number + 1);
    key.bytes[1] = static_cast<std::uint8_t>(number >> 8U);
    return key;
}

std::string address_of(std::size_t number) {
    return "house-" + std::to_string(number) + ":1";
}

}  // namespace

void Shelf::scan(Table table, const Visit& visit) const {
    const auto found = tables_.find(table);
    if (found == tables_.end()) return;
    for (const auto& [key, value] : found->second) visit(key, value);
}

std::optional<Bytes> Shelf::read(Table table, ByteView key) const {
    const auto found = tables_.find(table);
    if (found == tables_.end()) return std::nullopt;
    const auto record = found->second.find(copy_of(key));
    if (record == found->second.end()) return std::nullopt;
    return record->second;
}

void Shelf::take(const Effects& out) {
    for (const Stored& stored : out.stored()) {
        auto& table = tables_[stored.table];
        if (stored.trim) {
            const auto first = table.lower_bound(copy_of(out.view(stored.key)));
            table.erase(first, table.upper_bound(copy_of(out.view(stored.value))));
        } else if (stored.erase) {
            table.erase(copy_of(out.view(stored.key)));
        } else {
            table.insert_or_assign(copy_of(out.view(stored.key)), copy_of(out.view(stored.value)));
        }
    }
}

std::vector<FetchedRecord> Shelf::fetch(const Effects& out, const Fetch& fetch) const {
    std::vector<FetchedRecord> records;
    const auto table = tables_.find(fetch.table);
    if (table == tables_.end()) return records;
    const Bytes last = copy_of(out.view(fetch.last));
    std::size_t bytes = 0;
    for (auto it = table->second.lower_bound(copy_of(out.view(fetch.first)));
         it != table->second.end() && it->first <= last; ++it) {
        bytes += it->first.size() + it->second.size();
        if (bytes > limits::fetch_bytes && !records.empty()) break;
        records.push_back({it->first, it->second});
    }
    return records;
}

Village::Village(std::size_t count, bool has_secret, Levels release)
    : levels(release), level_of_mesh_file(release.max), now_{BootTime{1h}, WallTime{1'000'000h}} {
    genesis_.root = key_of(root_number).id();
    genesis_.name = "village";
    genesis_.has_secret = has_secret;
    for (std::size_t i = 0; i < count; ++i) {
        numbers_.push_back(i);
        keys_.push_back(key_of(i));
        const std::size_t voters = count <= 2 ? 1 : count <= 4 || has_secret ? 3 : 5;
        if (i < voters) genesis_.voters.push_back({keys_[i].id(), journal_of(i)});
    }
    std::ranges::sort(genesis_.voters);
    for (std::size_t i = 0; i < count; ++i) {
        certificates_.push_back(certificate_for(i));
    }
    houses_.resize(count);
    for (std::size_t i = 0; i < count; ++i) start(i);
}

Village::~Village() = default;

NodeId Village::id(std::size_t index) const {
    return keys_[index].id();
}

SigningKey Village::root_key() {
    return key_of(root_number);
}

gossip::Certificate Village::certificate_for(std::size_t number) const {
    gossip::CertificateTerms terms;
    terms.mesh = genesis_.mesh_id();
    terms.node = key_of(number).id();
    terms.curve = curve_of(number);
    terms.journal = journal_of(number);
    return gossip::issue(terms, key_of(root_number));
}

Setup Village::setup_of(std::size_t index) const {
    Setup setup{keys_[index],
                genesis_,
                certificates_[index],
                journal_of(numbers_[index]),
                houses_[index].boot,
                {address_of(numbers_[index])},
                "house-" + std::to_string(numbers_[index]),
                {},
                {},
                numbers_[index] + 1,
                {}};
    setup.history_bytes = history_bytes;
    setup.events_age = events_age;
    setup.causes_bytes = causes_bytes;
    setup.voting = voting;
    for (const std::size_t each : listed) setup.peer_list.push_back(address_of(numbers_[each]));
    setup.ephemeral = ephemeral;
    setup.origins_kept = origins_kept.value_or(setup.origins_kept);
    setup.levels = levels;
    setup.level = level_of_mesh_file;
    const auto journal = houses_[index].shelf.read(Table::meta, view_of(journal_id_key));
    if (journal) setup.journal = *JournalId::from_bytes(*journal);
    std::vector<Contact> contacts;
    for (std::size_t other = 0; other < keys_.size(); ++other) {
        if (other == index) continue;
        contacts.push_back({certificates_[other], {address_of(numbers_[other])}});
    }
    std::ranges::sort(contacts, {}, [](const Contact& each) { return each.certificate.node; });
    setup.contacts = std::make_shared<const std::vector<Contact>>(std::move(contacts));
    return setup;
}

void Village::start(std::size_t index) {
    House& house = houses_[index];
    house.boot.value = std::max(house.boot.value + 1, wall_ms(now_.wall));
    house.links.clear();
    Effects out;
    house.core =
        std::make_unique<NodeCore>(setup_of(index), verifier_, house.shelf, now_at(index), out);
    house.core->audit_ticks();
    carry_out(index, out);
}

void Village::replace(std::size_t index, std::size_t member) {
    numbers_[index] = ++last_number_;
    keys_[index] = key_of(last_number_);
    certificates_[index] = certificate_for(last_number_);
    houses_[index].shelf.copy(Shelf());
    std::erase_if(travelling_, [&](const Travelling& each) { return each.to == index; });
    std::erase_if(events_, [&](const auto& each) { return each.first == index; });
    call(member, AdmitAsk{encoded(certificates_[index]), {address_of(last_number_)}});
    run(10ms);
    start(index);
}

void Village::replace_stored(std::size_t index, const Bytes& before, const Bytes& after) {
    Effects changes;
    for (const Table table : {Table::values, Table::registers}) {
        shelf(index).scan(table, [&](ByteView key, ByteView stored) {
            Bytes bytes = copy_of(stored);
            const auto found =
                std::search(bytes.begin(), bytes.end(), before.begin(), before.end());
            if (found == bytes.end()) return;
            std::ranges::copy(after, found);
            changes.persist(table, key, ByteView(bytes));
        });
    }
    shelf(index).take(changes);
}

void Village::kill(std::size_t index) {
    houses_[index].read.clear();
    houses_[index].core.reset();
    for (std::size_t other = 0; other < houses_.size(); ++other) {
        const auto link = houses_[other].links.find(id(index));
        if (!houses_[other].core || link == houses_[other].links.end()) continue;
        events_.push_back({other, {id(index), link->second, LinkNews::lost, 0}});
    }
}

void Village::skip(Duration time) {
    run(std::chrono::milliseconds{50});
    now_.boot_time += time;
    now_.wall += time;
    run(std::chrono::milliseconds{200});
}

void Village::run(Duration time) {
    const BootTime end = now_.boot_time + time;
    while (now_.boot_time < end) step();
}

bool Village::run_until(const std::function<bool()>& done, Duration limit) {
    const BootTime end = now_.boot_time + limit;
    while (!done()) {
        if (now_.boot_time >= end) return false;
        step();
    }
    return true;
}

Moment Village::now_at(std::size_t index) const {
    const auto lead = clock_leads.find(index);
    return lead == clock_leads.end() ? now_ : Moment{now_.boot_time, now_.wall + lead->second};
}

void Village::step() {
    now_.boot_time += 1ms;
    now_.wall += 1ms;
    std::vector<Effects> effects(houses_.size());
    for (auto& [index, event] : std::exchange(events_, {})) {
        if (houses_[index].core) houses_[index].core->on_link(event, now_at(index), effects[index]);
    }
    while (!travelling_.empty() && travelling_.front().due <= now_.boot_time) {
        const Travelling arrived = std::move(travelling_.front());
        travelling_.pop_front();
        auto& core = houses_[arrived.to].core;
        const Kind kind = read_header(arrived.frame)->kind;
        if (kind == crdt::Batches::kind && starved.contains(arrived.to)) continue;
        if (lost.contains(kind)) continue;
        if (!core || deaf.contains(arrived.to)) continue;
        core->on_frame(arrived.from, arrived.frame, now_at(arrived.to), effects[arrived.to]);
        for (const RoutedFrame& inner : core->take_routed()) {
            core->on_frame(inner.from, inner.frame, now_at(arrived.to), effects[arrived.to]);
        }
    }
    for (std::size_t i = 0; i < houses_.size(); ++i) {
        if (!houses_[i].core) continue;
        for (const auto& [tag, records] : std::exchange(houses_[i].read, {})) {
            houses_[i].core->on_fetched(tag, records, now_at(i), effects[i]);
        }
        end_turn(i, effects[i]);
    }
}

// Most turns are idle. They pay for no check, so that long waits stay cheap.
void Village::end_turn(std::size_t index, Effects& out) {
    House& house = houses_[index];
    house.core->on_tick(now_at(index), Backlog::drained, out);
    if (!out.empty()) {
        for (const CheckedPart part : checked_parts) {
            check_if_due(house.checks[static_cast<std::size_t>(part)], *house.core, part);
        }
    }
    carry_out(index, out);
}

void Village::carry_out(std::size_t index, Effects& out) {
    House& house = houses_[index];
    house.shelf.take(out);
    for (const TraceRecord& record : out.traced()) ++traced_[record.event];
    carry_out_links(index, out);
    for (const Outgoing& outgoing : out.outgoing()) {
        const auto to = index_of(outgoing.to);
        const auto link = house.links.find(outgoing.to);
        const bool own = outgoing.to == id(index);
        const ByteView body = out.view(outgoing.body);
        if (!own && house.core->route(outgoing.to, outgoing.kind, body, now_at(index))) continue;
        if (!to || (!own && link == house.links.end())) continue;
        const auto header = header_bytes({.version = house.core->level(),
                                          .kind = outgoing.kind,
                                          .link = own ? LinkId{} : link->second,
                                          .sent_ms = sent_ms_of(now_.boot_time)});
        Bytes frame(header.begin(), header.end());
        frame.insert(frame.end(), body.begin(), body.end());
        if (is_cut(index, *to) || (!cuts && is_routing(outgoing.kind))) continue;
        if (drops && drops(index, *to, outgoing.kind)) continue;
        const auto dials = [&](const LinkCommand& command) {
            return command.action == LinkAction::dial && command.peer == outgoing.to;
        };
        const bool is_queued = queues_behind_hello && std::ranges::any_of(out.links(), dials);
        const BootTime due = now_.boot_time + (is_queued ? 3ms : 1ms) +
                             (delays ? delays(index, *to, outgoing.kind) : Duration{});
        travelling_.insert(std::ranges::upper_bound(travelling_, due, {}, &Travelling::due),
                           {due, *to, id(index), std::move(frame)});
    }
    for (const Answer& answer : out.answers()) {
        answers_[answer.call].push_back(copy_of(out.view(answer.body)));
    }
    Effects later;
    for (const Fetch& fetch : out.fetches()) {
        auto records = house.shelf.fetch(out, fetch);
        fetched += 1 + records.size();
        if (reads_slowly) {
            house.read.emplace_back(fetch.tag, std::move(records));
        } else {
            house.core->on_fetched(fetch.tag, records, now_at(index), later);
        }
    }
    if (!later.empty()) carry_out(index, later);
}

bool Village::is_cut(std::size_t one, std::size_t other) const {
    return cuts && one != other && cuts(std::min(one, other), std::max(one, other));
}

void Village::carry_out_links(std::size_t index, const Effects& out) {
    for (const LinkCommand& command : out.links()) {
        const auto to = index_of(command.peer);
        const bool is_apart = to && is_cut(index, *to);
        const bool there = to && !is_apart && houses_[*to].core != nullptr;
        const auto failed = dials_time_out || is_apart ? LinkNews::unreachable : LinkNews::refused;
        if (command.action == LinkAction::dial) {
            if (there) houses_[index].links[command.peer] = command.link;
            events_.push_back(
                {index, {command.peer, command.link, there ? LinkNews::connected : failed, 0}});
        } else if (command.action == LinkAction::probe) {
            events_.push_back(
                {index,
                 {command.peer, command.link, there ? LinkNews::probe_accepted : failed, 0}});
        } else if (command.action == LinkAction::hang_up) {
            houses_[index].links.erase(command.peer);
        }
    }
}

std::optional<std::size_t> Village::index_of(const NodeId& id) const {
    const auto found = std::ranges::find(keys_, id, &SigningKey::id);
    if (found == keys_.end()) return std::nullopt;
    return static_cast<std::size_t>(found - keys_.begin());
}

void Village::set_health(std::size_t index, const DriverHealth& health) {
    Effects out;
    node(index).on_health(health, out);
    carry_out(index, out);
}

FrameVerdict Village::inject(std::size_t to, std::size_t from, ByteView frame) {
    Effects out;
    const FrameVerdict verdict = node(to).on_frame(id(from), frame, now_at(to), out);
    carry_out(to, out);
    return verdict;
}

LinkId Village::link_between(std::size_t from, std::size_t to) const {
    const auto found = houses_[from].links.find(id(to));
    return found == houses_[from].links.end() ? LinkId{} : found->second;
}

CallId Village::call_bytes(std::size_t index, ByteView request) {
    const CallId call{++last_call_};
    Effects out;
    node(index).on_call(call, request, now_at(index), out);
    end_turn(index, out);
    return call;
}

void Village::end_call(std::size_t index, CallId call) {
    node(index).on_call_ended(call);
}

std::size_t Village::traced(Event event) const {
    const auto found = traced_.find(event);
    return found == traced_.end() ? 0 : found->second;
}

}  // namespace starling::node
