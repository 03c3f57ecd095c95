// A stored record that does not decode is an error, and the node leaves it unchanged.
#include "base/stored.hpp"
#include "features/schedules/calls.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/pauses.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>

namespace starling::node::undecodable_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint8_t not_msgpack = 0xc1;

const ScheduleSetAsk set_schedule{{.name = "a", .skill = "work", .every = 1h}};
const LimitSetAsk set_limit{"credit", LimitAmount::whole(100)};
const GroupServeAsk consume{{.group = "billing", .type = "order", .agent = "ann"}};

struct Stored : CallingVillage {
    Stored() : CallingVillage(1) {
        value(0, set_schedule);
        value(0, set_limit);
        value(0, ReserveAsk{"credit", LimitAmount::whole(60)});
        value(0, SkillPauseAsk{"work"});
        value(0, TaskOfferAsk{{.skill = "work"}});
        value(0, WriteAsk{{WriteStep::set("key", 1)}, {.id = "once"}});
        value(0, consume);
        value(0, WriteAsk{{WriteStep::publish({.type = "order"})}});
        run(1s);
    }

    Bytes record(const std::string& key) {
        return *value(0, LatestAsk{key, 1s}).entries.at(0).value().as<Value::Bytes>();
    }

    // Clients cannot write the records of services, so this changes the stopped node's disk.
    void replace(const Bytes& before, const Bytes& after) {
        kill(0);
        replace_stored(0, before, after);
        start(0);
        await_ready(0);
        run(1s);
    }

    // Damages the record, makes the calls, and repairs it.
    template <class... Asks>
    void check_refused(const std::string& key, const Asks&... asks) {
        const Bytes intact = record(key);
        Bytes damaged = intact;
        damaged.front() = not_msgpack;
        replace(intact, damaged);
        for (const Error& each : {error(0, asks)...}) {
            CHECK(each.name == "record_undecodable");
            CHECK(each.changed == Changed::no);
            CHECK(each.message.find(key) != std::string::npos);
        }
        run(3s);
        CHECK(traced(Event::record_undecodable) > 0);
        CHECK(record(key) == damaged);
        replace(damaged, intact);
    }

    std::string first_key(const std::string& prefix) {
        ListAsk listing;
        listing.prefix = prefix;
        return value(0, listing).entries.at(0).key;
    }
};

TEST_CASE("an undecodable limit does not start afresh", "[node][undecodable]") {
    Stored mesh;
    const auto free = mesh.value(0, LimitShowAsk{"credit", 1s}).free;
    mesh.check_refused("starling/limit/credit", set_limit, LimitShowAsk{"credit", 1s},
                       LimitListAsk{}, ReserveAsk{"credit", LimitAmount::whole(60)},
                       LimitRemoveAsk{"credit", 1s});
    CHECK(mesh.value(0, LimitShowAsk{"credit", 1s}).free.millionths == free.millionths);
}

TEST_CASE("an undecodable schedule or pause is not replaced or removed", "[node][undecodable]") {
    Stored mesh;
    mesh.check_refused("starling/schedule/a", set_schedule, ScheduleFindAsk{"a"}, ScheduleListAsk{},
                       ScheduleRemoveAsk{"a"});
    CHECK(mesh.value(0, ScheduleListAsk{}).schedules.size() == 1);
    mesh.check_refused(mesh.first_key("starling/skill-pause/"), SkillPauseAsk{"work"},
                       SkillResumeAsk{"work"}, SkillPausesAsk{});
}

TEST_CASE("an undecodable policy does not count as no policy", "[node][undecodable]") {
    using Map = Value::Map;
    const Map policy{{"records", Map{{"stock/", Map{{"strict", true}}}}}};
    const WriteAsk apply{{WriteStep::set("starling/policy", policy)}};
    const WriteAsk write{{WriteStep::set("stock/a", 1)}};
    const Bytes known = copy_of(view_of("strict"));
    const Bytes unknown = copy_of(view_of("future"));
    Stored mesh;
    mesh.value(0, apply);
    mesh.replace(known, unknown);
    CHECK(mesh.error(0, write).name == "record_undecodable");
    CHECK(mesh.error(0, apply).name == "record_undecodable");
    CHECK(mesh.error(0, TaskOfferAsk{{.skill = "work"}}).name == "record_undecodable");
    mesh.replace(unknown, known);
    mesh.value(0, write);
}

TEST_CASE("a group with an undecodable record does not start again", "[node][undecodable]") {
    Stored mesh;
    SECTION("the record of the group") {
        mesh.check_refused("starling/group/billing", consume, GroupsAsk{}, GroupResetAsk{"billing"},
                           GroupRemoveAsk{"billing"});
    }
    SECTION("the record of a partition") {
        mesh.check_refused(mesh.first_key("starling/group/billing/"), consume, GroupsAsk{});
    }
    mesh.value(0, consume);
}

TEST_CASE("a node does not start with an undecodable journal record", "[node][undecodable]") {
    const Table table = GENERATE(
        Table::members, Table::values, Table::heads, Table::tasks, Table::results, Table::write_ids,
        Table::long_results, Table::tombstones, Table::revocations, Table::limit_shares,
        Table::reservations, Table::cause_segments, Table::blobs, Table::blob_owners);
    CAPTURE(table);
    Stored mesh;
    mesh.kill(0);
    Bytes last(8, 1);
    mesh.shelf(0).scan(table, [&](ByteView key, ByteView) { last = copy_of(key); });
    Effects damage;
    damage.persist(table, last, ByteView(Bytes{not_msgpack}));
    mesh.shelf(0).take(damage);
    CHECK_THROWS_AS(mesh.start(0), UndecodableRecord);
}

}  // namespace
}  // namespace starling::node::undecodable_test
