// Auctions: which part handles each frame.
#include "auction/auctions.hpp"
#include "auction/auctions_step.hpp"

#include <concepts>
#include <variant>

namespace starling::auction {

// One frame on its way to a part. Overloads of receive() say what happens around the step, and
// those of handle() what happens within it.
struct Auctions::Receiver {
    Auctions& core;
    const NodeId& from;
    Moment now;
    Effects& out;

    template <class Message>
    Verdict step(const Message& frame) {
        return core.step(now, out, [&] { return handle(frame); });
    }

    // A frame about a task that is only on the disk comes again after the task has been read.
    template <class Question>
    Verdict step_once_read(const TaskId& task, const Question& frame) {
        if (!core.custodian_.is_on_disk(task)) return step(frame);
        const bool waits = core.custodian_.retry_later(task, {from, frame}, out);
        return waits ? Verdict::later : Verdict::crowded;
    }

    template <class Message>
    Verdict receive(const Message& frame) {
        return step(frame);
    }

    Verdict receive(const RecordTask& frame) { return step_once_read(frame.record.id, frame); }

    Verdict receive(const Grant& frame) { return step_once_read(frame.task, frame); }

    Verdict receive(const StoreResult& frame) { return step_once_read(frame.task, frame); }

    Verdict receive(const Inform& frame) { return step_once_read(frame.task, frame); }

    Verdict receive(const LogWrite& frame) { return step_once_read(frame.task, frame); }

    // A watch asks again and again, and needs only the state.
    Verdict receive(const Query& frame) {
        const bool needs_task =
            frame.task && (!frame.watches || core.custodian_.archive().contains(*frame.task));
        return needs_task ? step_once_read(*frame.task, frame) : step(frame);
    }

    Verdict receive(const TasksWanted& frame) {
        return frame.is_page ? step(frame) : step_once_read(frame.task, frame);
    }

    Verdict receive(const TasksGiven& frame) {
        const Verdict verdict = step(frame);
        for (const auto& [task, asked] : core.copying_.take_ready())
            core.ask_again(task, asked, now, out);
        return verdict;
    }

    Verdict receive(const Piece& frame) {
        const Verdict verdict = step(frame);
        core.use_collected(now, out);
        return verdict;
    }

    // ---- frames that need no step
    Verdict receive(const TasksWaiting& frame) {
        core.participant_.on_tasks_waiting(from, frame, now.boot_time);
        return Verdict::done;
    }

    Verdict receive(const EndsConfirmed& frame) {
        return core.custodian_.tombstones().on_confirmed(from, frame, now.boot_time, out);
    }

    Verdict receive(const LogWanted& frame) { return core.log_reads_.on_wanted(from, frame, out); }

    Verdict receive(const LogGiven& frame) {
        const Verdict verdict = core.log_reads_.on_given(frame, now.boot_time, out);
        core.use_log_reads(now, out);
        return verdict;
    }

    // ---- to the custodian
    Verdict handle(const RecordTask& frame) {
        if (core.custodian_.must_copy(frame))
            return core.copying_.request(frame.record.id, Waiting{from, frame}, now.boot_time, out);
        return core.custodian_.on_record(from, frame, now, out);
    }

    Verdict handle(const LogWrite& frame) {
        if (core.custodian_.must_copy(frame)) {
            core.copying_.request(frame.task, Waiting{from, frame}, now.boot_time, out);
        }
        return core.custodian_.on_log_write(from, frame, now, out);
    }

    Verdict handle(const Grant& frame) { return core.custodian_.on_grant(from, frame, now, out); }

    Verdict handle(const StoreResult& frame) {
        return core.custodian_.on_store(from, frame, now, out);
    }

    Verdict handle(const TasksWanted& frame) {
        return core.custodian_.on_wanted(from, frame, now.boot_time, out);
    }

    Verdict handle(const TasksGiven& frame) {
        return core.copying_.on_given(from, frame, now, out);
    }

    Verdict handle(const TasksEnded& frame) {
        return core.custodian_.on_ended(from, frame, now.boot_time, out);
    }

    // ---- to the announcer. A GrantAnswer is a Recorded or a Granted.
    Verdict handle(const GrantAnswer& frame) {
        return core.announcer_.on_granted(from, frame, now, out);
    }

    Verdict handle(const StoredResult& frame) {
        return core.announcer_.on_stored(from, frame, now, out);
    }

    Verdict handle(const Propose& frame) {
        return core.announcer_.on_propose(from, frame, now, out);
    }

    Verdict handle(const Refuse& frame) { return core.announcer_.on_refuse(from, frame, now, out); }

    Verdict handle(const Quotes& frame) { return core.announcer_.on_quotes(from, frame, now, out); }

    Verdict handle(const Agree& frame) { return core.announcer_.on_agree(from, frame, now, out); }

    Verdict handle(const Failure& frame) {
        return core.announcer_.on_failure(from, frame, now, out);
    }

    Verdict handle(const DigestNews& frame) {
        if (!core.digests_.on_news(frame, now.boot_time)) return Verdict::repeated;
        core.announcer_.on_capacity();
        return Verdict::done;
    }

    // ---- to the participant
    Verdict handle(const Cfp& frame) { return core.participant_.on_cfp(from, frame, now, out); }

    Verdict handle(const QuoteWanted& frame) {
        return core.participant_.on_quote_wanted(from, frame, now, out);
    }

    Verdict handle(const AcceptProposal& frame) {
        return core.participant_.on_accept(from, frame, now, out);
    }

    Verdict handle(const RejectProposal& frame) {
        return core.participant_.on_reject(from, frame, now.boot_time);
    }

    Verdict handle(const Renewed& frame) {
        return core.participant_.on_renewed(from, frame, now, out);
    }

    Verdict handle(const Informed& frame) {
        return core.participant_.on_informed(from, frame, now, out);
    }

    // ---- to the long results
    Verdict handle(const PieceWanted& frame) {
        return core.long_results_.on_wanted(from, frame, out);
    }

    Verdict handle(const Piece& frame) {
        return core.long_results_.on_piece(from, frame, now.boot_time, out);
    }

    // ---- to several parts
    Verdict handle(const Inform& frame) {
        const auto verdict = core.announcer_.on_inform(from, frame, now, out);
        return verdict ? *verdict : core.custodian_.on_inform(from, frame, now, out);
    }

    Verdict handle(const Renew& frame) {
        const auto verdict = core.announcer_.on_renew(from, frame, now, out);
        return verdict ? *verdict : core.custodian_.on_renew(from, frame, out);
    }

    Verdict handle(const Cancel& frame) {
        if (frame.purpose == CancelPurpose::withdraw) {
            return core.custodian_.on_withdraw(from, frame, out);
        }
        const Verdict worked = core.participant_.on_stop(frame, now, out);
        const Verdict ran = core.announcer_.on_stop(frame, out);
        return worked == Verdict::done ? worked : ran;
    }

    // The coordinator and the winner of an epoch may be the same node, but they write in turn.
    Verdict handle(const LogWritten& frame) {
        const Verdict written = core.participant_.on_log_written(from, frame, now, out);
        if (written == Verdict::done) return written;
        return core.announcer_.on_log_written(from, frame, now, out);
    }

    Verdict handle(const Progress& frame) {
        Progress answer;
        Verdict verdict = Verdict::repeated;
        for (const Duty& duty : frame.duties) {
            if (handle_duty(duty, frame.queue_version, answer) == Verdict::done)
                verdict = Verdict::done;
        }
        if (!answer.duties.empty()) out.send(from, answer);
        if (frame.queue_version == 0 || frame.queue_note == DutyNote::active) return verdict;
        if (frame.queue_note == DutyNote::outdated) {
            core.custodian_.on_queue_outdated(from, frame.queue_version, now.boot_time);
        } else if (frame.queue_version != core.announcer_.queue_checks().version()) {
            out.send(from, Progress{{}, frame.queue_version, DutyNote::outdated});
        }
        return Verdict::done;
    }

    Verdict handle_duty(const Duty& duty, std::uint64_t queue_version, Progress& answer) {
        if (core.compare_suspended(duty, answer, now.boot_time, out)) return Verdict::done;
        if (duty.note == DutyNote::waiting)
            return core.custodian_.on_waiting(from, duty, queue_version, now, out);
        if (duty.note == DutyNote::asked) {
            if (!core.announcer_.tell_outcome(from, duty.task, out))
                core.announcer_.answer_duty(duty, answer);
        } else if (duty.note == DutyNote::coordinated) {
            if (core.custodian_.differs_from(duty))
                answer.duties.push_back({duty.task, duty.epoch, DutyNote::displaced});
        } else if (duty.note == DutyNote::displaced) {
            core.announcer_.on_displaced(from, duty, out);
        } else {
            return core.custodian_.on_duty(from, duty, now, out);
        }
        return Verdict::done;
    }

    Verdict handle(const Query& frame) {
        const auto awaited =
            frame.wants_spending ? std::nullopt : core.custodian_.await_contents(from, frame, out);
        if (awaited) return *awaited;
        if (frame.task) {
            core.archive_.send(from, core.answer_of(frame, now.boot_time), out);
        } else {
            out.send(from, core.page_of(frame, now.boot_time));
        }
        core.announcer_.watch(from, frame);
        return Verdict::done;
    }

    Verdict handle(const QueryAnswer& frame) {
        if (!Backlog::is_own(frame.request)) return core.ledger_.on_answer(from, frame, now, out);
        core.announcer_.on_backlog_answer(frame, now, out);
        return Verdict::done;
    }
};

Verdict Auctions::on(const NodeId& from, AnyFrame frame, Moment now, Effects& out) {
    Receiver receiver{*this, from, now, out};
    return std::visit([&](const auto* message) { return receiver.receive(*message); }, frame);
}

void Auctions::ask_again(const TaskId& task, const Waiting& asked, Moment now, Effects& out) {
    const auto ask = [&]<class Question>(const Question& question) {
        if constexpr (std::same_as<Question, Return>) {
            step(now, out, [&] { custodian_.tell_moved(task, asked.from, out); });
        } else {
            on(asked.from, &question, now, out);
        }
    };
    std::visit(ask, asked.question);
}

// Returns whether the duty concerns a suspended task: a request to wake it, an item of another
// voter's list of dormant tasks, or the answer to this voter's list.
bool Auctions::compare_suspended(const Duty& duty, Progress& answer, BootTime now, Effects& out) {
    if (duty.note == DutyNote::roused) {
        custodian_.rouse(duty.task, duty.epoch, now);
        return true;
    }
    if (duty.note == DutyNote::suspended) {
        if (custodian_.outdates(duty)) {
            answer.duties.push_back({duty.task, duty.epoch, DutyNote::outdated});
        } else if (members_.votes() && !custodian_.is_suspended_under(duty.task, duty.epoch)) {
            copying_.request(duty.task, std::nullopt, now, out);
        }
        return true;
    }
    const TaskRows::Row* row = custodian_.dormant().find(duty.task);
    const bool has_missed_end =
        duty.note == DutyNote::finished && row != nullptr && row->is_suspended;
    if (duty.note != DutyNote::outdated && !has_missed_end) return false;
    copying_.request(duty.task, std::nullopt, now, out);
    return true;
}

}  // namespace starling::auction
