// The step log at one voter and at its writer, message by message.
#include "auction/steps/step_log.hpp"

#include "auction/steps/log_writer.hpp"
#include "tests/auction/parts.hpp"
#include "tests/node/mutant_check.hpp"

#include <catch2/catch.hpp>

#include <map>
#include <tuple>
#include <vector>

namespace starling::auction::part::step_log_test {
namespace {

using starling::node::check_unless_mutant;

// One of three voters. It has a task with a key, which bob coordinates under the first epoch.
struct Voter : Parts {
    Voter() {
        members.set_seats({.number = 1, .size = 3, .seated = {self, bob, eve}});
        offer.record.spec.key = "job";
        REQUIRE(custodian.on_record(bob, offer, at(0s), out) == Verdict::done);
    }

    Verdict write(const LogWrite& message) {
        return custodian.on_log_write(message.head->epoch.granter, message, at(1s), out);
    }

    void grant(const Epoch& epoch) {
        custodian.on_grant(epoch.granter, {task(1), offer.record.home, epoch, {}}, at(1s), out);
    }

    [[nodiscard]] const HeadPtr& head() const { return custodian.find(task(1))->head; }

    RecordTask offer = record_of(1);
};

// The write that adds one step to this head.
LogWrite step_after(const HeadPtr& before, const std::string& name,
                    const Epoch& epoch = epoch_of(1, bob)) {
    LogHead head = before == nullptr ? LogHead{} : *before;
    head.epoch = epoch;
    ++head.version;
    const Bytes segment = head.append({{.name = name}});
    return {task(1), std::make_shared<const LogHead>(head), segment};
}

LogChange change_of(const std::string& name) {
    return {{}, LogEntry{.name = name}};
}

TEST_CASE("a voter refuses a step below its highest epoch", "[auction][steps]") {
    check_unless_mutant(480, [] {
        Voter voter;
        voter.grant(epoch_of(2, eve));
        voter.write(step_after(nullptr, "a"));
        return voter.last<LogWritten>().verdict == LogVerdict::stale && voter.head() == nullptr;
    });
}

TEST_CASE("a grant shows the head of the log", "[auction][steps]") {
    Voter voter;
    const LogWrite first = step_after(nullptr, "a");
    CHECK(voter.write(first) == Verdict::done);
    voter.grant(epoch_of(2, eve));
    CHECK(is_same_version(voter.last<Granted>().head, first.head));
}

TEST_CASE("a head of a later epoch replaces a longer one", "[auction][steps]") {
    check_unless_mutant(483, [] {
        Voter voter;
        const LogWrite first = step_after(nullptr, "a");
        voter.write(first);
        voter.write(step_after(first.head, "unconfirmed"));
        LogHead again = *first.head;
        again.epoch = epoch_of(2, eve);
        voter.write({task(1), std::make_shared<const LogHead>(again)});
        return voter.head()->steps == 1 && voter.head()->epoch == again.epoch;
    });
}

TEST_CASE("a repeated write does not replace a newer head", "[auction][steps]") {
    check_unless_mutant(484, [] {
        Voter voter;
        const LogWrite first = step_after(nullptr, "a");
        voter.write(first);
        voter.write(step_after(first.head, "b"));
        voter.write(first);
        return voter.last<LogWritten>().verdict == LogVerdict::stored && voter.head()->steps == 2;
    });
}

TEST_CASE("a voter does not store a head without its earlier segments", "[auction][steps]") {
    check_unless_mutant(485, [] {
        Voter voter;
        const LogWrite second = step_after(step_after(nullptr, "missed").head, "b");
        return voter.write(second) == Verdict::later && voter.head() == nullptr;
    });
}

TEST_CASE("a run is told that it is over when a later epoch has written more", "[auction][steps]") {
    Voter voter;
    const LogWrite first = step_after(nullptr, "a", epoch_of(2, eve));
    voter.write(first);
    voter.write(step_after(first.head, "b", epoch_of(2, eve)));
    voter.write(step_after(nullptr, "late"));
    CHECK(voter.last<LogWritten>().verdict == LogVerdict::over);
}

TEST_CASE("the copy of a task brings its head", "[auction][steps]") {
    check_unless_mutant(490, [] {
        Voter voter;
        const Epoch epoch = voter.offer.epoch;
        const auto head = std::make_shared<const LogHead>(
            LogHead{.epoch = epoch, .version = 1, .saved = Bytes{1}});
        const TaskCopy copy{voter.offer.record, epoch, {}, false, {}, 0, {}, head};
        voter.custodian.take_copy(eve, copy, at(1s), voter.out);
        return is_same_version(voter.head(), head);
    });
}

TEST_CASE("a log is read from its only holder although another voter has a stale branch",
          "[auction][steps]") {
    Voter voter;
    const LogWrite first = step_after(nullptr, "a");
    const LogWrite second = step_after(first.head, "b");
    const std::vector whole{first.segment, second.segment};
    std::map<NodeId, std::vector<Bytes>> logs;
    logs[self] = {step_after(nullptr, "unconfirmed").segment};
    logs[GENERATE(bob, eve)] = whole;
    LogReads& reads = voter.log_reads;
    std::ignore = reads.begin({LogReader::program, task(1), 1, 2, second.head->hash});
    Effects out;
    std::vector<LogReads::Ended> ended;
    std::size_t answered = 0;
    for (BootTime now = at(1s).boot_time; ended.empty(); now += 1ms) {
        reads.on_tick(now, out);
        for (; answered < out.outgoing().size(); ++answered) {
            const Outgoing frame = out.outgoing()[answered];
            LogGiven given{decoded<LogWanted>(voter.decoder, out.view(frame.body)).value()};
            for (std::size_t i = given.wanted.first; i <= logs[frame.to].size(); ++i)
                given.segments.push_back(logs[frame.to][i - 1]);
            reads.on_given(given, now, out);
        }
        ended = reads.take_ended();
    }
    CHECK(ended.front().segments == whole);
}

TEST_CASE("a step is confirmed by a majority of distinct voters", "[auction][steps]") {
    check_unless_mutant(481, [] {
        Voter voter;
        LogWriter writer(task(1), epoch_of(1, bob), nullptr);
        writer.add(change_of("a"));
        writer.send(voter.members, at(1s), voter.out);
        if (writer.on_stored(bob, voter.members)) return false;
        return !writer.on_stored(bob, voter.members) && writer.on_stored(eve, voter.members);
    });
}

TEST_CASE("votes of two electorates do not add up", "[auction][steps]") {
    Voter voter;
    LogWriter writer(task(1), epoch_of(1, bob), nullptr);
    writer.add(change_of("a"));
    writer.send(voter.members, at(1s), voter.out);
    CHECK_FALSE(writer.on_stored(bob, voter.members));
    voter.members.set_seats({.number = 2, .size = 3, .seated = {self, eve, node(4)}});
    CHECK_FALSE(writer.on_stored(eve, voter.members));
    CHECK(writer.on_stored(self, voter.members));
}

TEST_CASE("steps that are added during a write share the next one", "[auction][steps]") {
    Voter voter;
    LogWriter writer(task(1), epoch_of(1, bob), nullptr);
    const auto confirm = [&] {
        writer.send(voter.members, at(1s), voter.out);
        for (const NodeId& each : {bob, eve}) writer.on_stored(each, voter.members);
        return writer.confirmed_changes();
    };
    writer.add(change_of("a"));
    writer.send(voter.members, at(1s), voter.out);
    for (const char* name : {"b", "c"}) writer.add(change_of(name));
    CHECK(confirm() == 1);
    CHECK(confirm() == 3);
    CHECK(writer.confirmed()->segments == 2);
    CHECK_FALSE(writer.is_busy());
}

TEST_CASE("a run continues under a later epoch only from its own head", "[auction][steps]") {
    check_unless_mutant(486, [] {
        const HeadPtr own = step_after(nullptr, "a").head;
        LogWriter writer(task(1), epoch_of(1, bob), own);
        const HeadPtr foreign = step_after(own, "b", epoch_of(2, eve)).head;
        return !writer.continues(epoch_of(3, eve), foreign) &&
               writer.continues(epoch_of(3, eve), own);
    });
}

TEST_CASE("the key of a subtask names its parent", "[auction][steps]") {
    const auto parent = parent_in(subtask_key({task(7), 3}, "abc"));
    CHECK((parent && parent->task == task(7) && parent->life == 3));
    CHECK_FALSE(parent_in("job"));
    CHECK_FALSE(parent_in(std::string(subtask_prefix) + task(7).hex()));
    CHECK_FALSE(parent_in(std::string(subtask_prefix) + task(7).hex() + "/x/abc"));
}

}  // namespace
}  // namespace starling::auction::part::step_log_test
