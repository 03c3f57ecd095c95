#include "tests/consumer/behaviour/clerk.hpp"

namespace behaviour {

using namespace std::chrono_literals;
using namespace starling;

void Clerk::on_start(Ctx& c) {
    changes_ = c.watch(name_ + "/");
    members_ = c.watch_members();
    serving_ = c.serve({.skills = {name_ + ".copy", name_ + ".lose", name_ + ".wait"}, .slots = 3});
    check(c.node().size() == 64, "an agent knows its node");
    keep_state(c);
}

void Clerk::on_change(Ctx&, const StateChange& change) {
    changes_seen_ += change.entry.key.empty() ? 0 : 1;
}

void Clerk::on_member(Ctx&, const MemberEvent& event) {
    members_seen_ += event.phase == Phase::current ? 1 : 0;
}

void Clerk::on_task(Ctx& c, const Assignment& task) {
    if (task.skill == name_ + ".wait") {
        c.cancel(task.award.task, "enough", [](const Result<TaskInfo>& end) {
            check(end && end->state == TaskState::cancelled, "an agent cancels a task");
        });
        return;
    }
    if (task.skill == name_ + ".lose") {
        c.fail(task.award, "lost", false);
        return;
    }
    c.progress(task.award, "begun");
    c.progress(task.award, "half", [=, &c](const Result<TaskReport>& report) {
        check(report && report->counts, "an award that is held counts");
        c.finish(task.award, task.payload,
                 [](const auto& end) { check(end && end->counts, "end"); });
    });
}

void Clerk::on_stop(Ctx& c, const Award& award, TaskStop why) {
    check(why == TaskStop::cancelled, "an agent hears that its task was cancelled");
    c.cancel(award.task, "again");
    c.fail(award, "stopped", false, [this, &c](const Result<TaskReport>&) {
        done(c, "work");
        go_outside(c);
    });
}

void Clerk::on_error(Ctx&, const Error& error) {
    check(false, "no stream of the agent ends: " + error.message);
}

void Clerk::done(Ctx& c, std::string_view part) {
    c.note("part", std::string(part));
}

// Answers come in the order of the calls, so that the last one tells of all.
void Clerk::keep_state(Ctx& c) {
    c.put(name_ + "/a", 1);
    c.put(name_ + "/b", "two", [](const Result<Written>& written) { check(!!written, "put"); });
    c.write({WriteStep::set(name_ + "/c", 3)});
    c.write({WriteStep::set(name_ + "/d", 4)}, {.agent = name_});
    c.write({WriteStep::set(name_ + "/e", 5)}, {}, [](const auto& all) { check(!!all, "write"); });
    c.del(name_ + "/c");
    c.del(name_ + "/d", [](const Result<Written>& written) { check(!!written, "del"); });
    c.add(name_ + "/sum", 2);
    c.add(name_ + "/sum", 3, [](const Result<Written>& written) { check(!!written, "add"); });
    c.insert(name_ + "/set", "x");
    c.insert(name_ + "/set", "y", [](const auto& written) { check(!!written, "insert"); });
    c.remove(name_ + "/set", "x");
    c.remove(name_ + "/set", "z", [this, &c](const Result<Written>& written) {
        check(!written && written.error().changed == Changed::no, "remove what is not there");
        read_state(c);
    });
}

void Clerk::read_state(Ctx& c) {
    c.get(name_ + "/sum", [](const Result<EntryPage>& page) {
        check(page && page->entries.at(0).sum == 5, "an agent reads what it wrote");
    });
    const Then<EntryPage> listed = [this, &c](Result<EntryPage> page) {
        check(page && page->entries.size() == 5, "an agent lists its keys");
        done(c, "state");
        agree(c);
    };
    c.list(
        name_ + "/", [](const auto& page) { check(page && page->more, "pages"); }, {}, 1);
    c.list(
        name_ + "/", [](const auto& page) { check(!!page, "list"); }, name_ + "/a");
    c.list(name_ + "/", listed);
}

void Clerk::agree(Ctx& c) {
    c.register_cas(name_, Value(1), {.expected = 0}, [this, &c](const Result<RegisterState>& made) {
        check(made && made->outcome == RegisterOutcome::applied, "an agent writes a register");
        if (made) settle(c, *made);
    });
}

void Clerk::settle(Ctx& c, const RegisterState& state) {
    c.register_get(name_, [](const auto& read) { check(read && read->value == Value(1), "read"); });
    c.register_get(
        name_, [](const auto& read) { check(!!read, "read in time"); }, 3s);
    c.register_settle(
        name_, state.operation, [](const auto& end) { check(!!end, "settle"); }, 3s);
    c.register_settle(name_, state.operation, [this, &c](const Result<RegisterState>& end) {
        check(end && end->outcome == RegisterOutcome::applied, "an agent settles an operation");
        done(c, "agreement");
        lease(c);
    });
}

void Clerk::lease(Ctx& c) {
    c.lease_acquire(name_, "clerk", 10s, [this, &c](const Result<Lease>& held) {
        check(held && held->mine, "an agent holds a lease");
        const std::uint64_t fence = held ? held->fence : 0;
        c.lease_renew(name_, fence, 20s, [this, &c, fence](const Result<Lease>& renewed) {
            check(renewed && renewed->term == 20s, "an agent renews its lease");
            c.lease_show(name_, [this, &c, fence](const Result<Lease>& shown) {
                check(shown && shown->fence == fence, "an agent sees its lease");
                c.lease_release(name_, fence, [this, &c](const Result<Lease>& gone) {
                    check(gone && !gone->held, "an agent releases its lease");
                    done(c, "leases");
                    decide(c);
                });
            });
        });
    });
}

void Clerk::decide(Ctx& c) {
    const Proposal proposal{
        .name = name_, .options = {"yes", "no"}, .status_quo = "no", .electors = {c.node()}};
    c.propose(proposal, [this, &c](const Result<Decision>& open) {
        check(open && open->outcome == RegisterOutcome::applied, "an agent proposes");
        c.vote(name_, {.option = "yes"}, [this, &c](const Result<Decision>& voted) {
            check(voted && voted->votes.size() == 1, "an agent votes");
            c.decision(name_, Until::closed, [this, &c](const Result<Decision>& end) {
                check(end && end->closed && end->decided == "yes", "an agent reads a decision");
                done(c, "decisions");
                offer(c);
            });
        });
    });
}

// Every call with the arguments that the others leave out, and without those they give.
void Clerk::ask_in_time(Ctx& c) {
    const std::string name = name_ + ".other";
    const Then<Lease> leased = [](const Result<Lease>&) {};
    const Then<Decision> decided = [](const Result<Decision>&) {};
    c.lease_acquire(name, "clerk", 1s, leased, 2s);
    c.lease_renew(name, 1, 1s, leased, 2s);
    c.lease_show(name, leased, Ctx::agreement_timeout);
    c.lease_release(name, 1);
    c.lease_release(name, 1, leased, 2s);
    c.propose({.name = name, .options = {"yes"}, .status_quo = "yes"}, decided, 2s);
    c.vote(name, {"yes"});
    c.vote(name, {"yes"}, decided, 2s);
    c.decision(name, Until::read, decided, 2s);
    c.finish({"no task", "no epoch"}, 1);
    c.fail({"no task", "no epoch"}, "why");
}

void Clerk::offer(Ctx& c) {
    ask_in_time(c);
    c.offer({.skill = name_ + ".lose"});
    c.offer({.skill = name_ + ".copy", .payload = 1},
            [](const Result<TaskInfo>& kept) { check(!!kept, "an agent offers a task"); });
    c.offer({.skill = name_ + ".copy", .payload = "this"}, {}, [this, &c](Result<TaskInfo> end) {
        check(end && end->state == TaskState::done && end->result == Value("this"),
              "an agent gets a result");
        c.task(end ? end->id : "", [this, &c](const Result<TaskInfo>& task) {
            check(task && task->executions == 1, "an agent asks for a task");
            offer_to_cancel(c);
        });
    });
}

// The worker cancels the task that it gets, and hears of it in on_stop.
void Clerk::offer_to_cancel(Ctx& c) {
    c.offer({.skill = name_ + ".wait"}, [](const Result<TaskInfo>& kept) {
        check(!!kept, "an agent offers a task that it cancels");
    });
}

void Clerk::go_outside(Ctx& c) {
    const Ctx::Time began = c.now();
    Random& random = c.random();
    const std::uint64_t drawn = random.next();
    check(drawn != random.next() && random.below(3) < 3, "an agent draws numbers");
    c.cancel_timer(c.after(1ms, [] { check(false, "a cancelled timer does not fire"); }));
    const TimerId timer = c.after(10ms, [this, &c, began] {
        check(c.now() >= began + 10ms, "a timer never fires too soon");
        c.call("model", 20, 10s, [this, &c](const Result<Value>& answer) {
            check(answer && *answer == Value(21), "an agent asks the world outside");
            finish(c);
        });
    });
    check(timer > 0, "a timer has a name");
}

void Clerk::finish(Ctx& c) {
    check(changes_seen_ > 0 && members_seen_ > 0, "an agent hears of changes and members");
    c.end(changes_);
    c.end(members_);
    c.end(serving_);
    done(c, "outside");
    c.stop();
}

}  // namespace behaviour
