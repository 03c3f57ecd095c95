#include "node/services/steps/step_receipts.hpp"

#include "auction/auctions.hpp"
#include "base/blob_ref.hpp"
#include "node/kit/step_ids.hpp"
#include "node/services/tasks/log_values.hpp"
#include "node/services/tasks/owned_blocks.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration receipts_written_after = std::chrono::seconds{2};
constexpr Duration receipts_swept_every = std::chrono::milliseconds{250};
constexpr Duration different_write_held = std::chrono::seconds{10};
constexpr std::size_t small_response_bytes = 1024;  // larger ones get half of the room
constexpr std::size_t receipt_node_digits = 16;

// The id of an offer is its key.
Error error_for_used_id(const OnceCall& once) {
    return {ErrorCode::conflict, once.id_lasts ? "key_differs" : "id_differs",
            "this try of the step has already used the id for a different " + once.label,
            "use a new id for each distinct write", Changed::no};
}

}  // namespace

StepReceipts::StepReceipts(const Cores& cores)
    : workers_(cores.auctions.workers()),
      calls_(cores.calls),
      node_(cores.setup.key.id().hex().substr(0, receipt_node_digits)),
      here_(cores.store) {
    cores.step_ids.keep_receipts_in(*this);
}

// ------------------------------------------------------------------------------------------- runs

// The task decides, and not the epoch in a step's context, because a run can get a new award.
StepReceipts::Run* StepReceipts::run_of(const TaskId& task) {
    const auto local = workers_.durable_run_of(task);
    if (!local) return nullptr;
    const auto known = runs_.find(task);
    if (known != runs_.end() && known->second.award == local->award) return &known->second;
    Run& run = runs_.insert_or_assign(task, Run{local->award, local->until}).first->second;
    if (local->log != nullptr) read(run, local->log);
    return &run;
}

std::optional<bool> StepReceipts::declared(const Run& run, const std::string& name) const {
    const auction::Takeover* takeover = workers_.takeover_of(run.award);
    return takeover == nullptr ? std::nullopt : takeover->reuses_writes(name);
}

StepReceipts::Step& StepReceipts::step_of(Run& run, const std::string& key) {
    const auto [step, is_new] = run.steps.try_emplace(key);
    if (const auto reuses = is_new ? declared(run, Doubt{key}.step_name()) : std::nullopt)
        step->second.receipts.resolve(*reuses);
    return step->second;
}

StepReceipts::Step* StepReceipts::find_step(const auction::Award& award, const std::string& key) {
    const auto run = runs_.find(award.task);
    if (run == runs_.end() || run->second.award != award) return nullptr;
    const auto step = run->second.steps.find(key);
    return step == run->second.steps.end() ? nullptr : &step->second;
}

void StepReceipts::read(Run& run, const std::shared_ptr<const auction::LogEntries>& log) {
    struct Omission {
        Doubt doubt;
        int results = 0;  // a second one comes from a requeue that has repeated the step
    };

    std::map<std::string, Omission> omissions;  // by name
    Decoder decoder;
    for (const auction::LogEntry& entry : *log) {
        if (const auto each = omissions.find(entry.name); each != omissions.end())
            ++each->second.results;
        if (!entry.is_choices()) continue;
        const auto logged = decoded<auction::LoggedChoices>(decoder, entry.details);
        if (!logged) continue;
        if (!logged->gap.empty() && logged->life < run.award.epoch.life())
            step_of(run, logged->gap).receipts.put({.state = ReceiptState::refused});
        if (logged->receipts.empty()) continue;
        auto part = decoded<LoggedReceipts>(decoder, logged->receipts);
        if (!part) continue;
        run.logged_bytes += entry.whole_bytes();
        if (!part->name.empty())
            omissions[part->name] = {{part->step, error_for_omission(part->step, part->omitted)}};
        Step& step = step_of(run, part->step);
        for (Receipt& receipt : part->receipts) {
            step.written.insert(receipt.id);
            step.receipts.put(std::move(receipt));
        }
    }
    for (auto& [name, omission] : omissions) {  // I6
        if (omission.results != 1 || declared(run, name)) continue;
        const CallHistory history = history_of(log, run.award.epoch);
        const CallRecord* call = history.find(name);
        if (call != nullptr && call->result != nullptr) run.doubt = std::move(omission.doubt);
    }
}

bool StepReceipts::is_unwinding(const auction::Award& award, const TaskChoice& choice) {
    const bool unwinds = choice.how == ChoiceKind::failed || choice.how == ChoiceKind::gave_up ||
                         is_about_block(choice);
    // No call may begin, and a fallback that only seems to have begun would build on the failure.
    const bool begins = choice.how == ChoiceKind::began;
    const Doubt* doubt = unwinds || begins ? doubt_of(award) : nullptr;
    return doubt != nullptr && (begins || doubt->is_of_other_code());
}

void StepReceipts::on_began(const TaskId& task, const std::string& step, const Value& changed) {
    if (changed != Value("reuse") && changed != Value("repeat")) return;
    if (Run* run = run_of(task)) step_of(*run, step).receipts.resolve(changed == Value("reuse"));
}

const Doubt* StepReceipts::doubt_of(const auction::Award& award) {
    auto run = runs_.find(award.task);
    if (run == runs_.end() || run->second.award != award) {  // I6
        const auto local = workers_.durable_run_of(award.task);
        if (!local || local->log == nullptr || local->log->empty()) return nullptr;
        std::ignore = run_of(award.task);
        run = runs_.find(award.task);
    }
    return run->second.award == award && run->second.doubt ? &*run->second.doubt : nullptr;
}

bool StepReceipts::has_written(const auction::Award& award, const std::string& key) {
    std::ignore = doubt_of(award);  // it reads the receipts of earlier runs
    const Step* step = find_step(award, key);
    return step != nullptr && !step->receipts.is_empty();
}

void StepReceipts::on_failures(const TaskId& task, const StepKey& step) {
    step_of(runs_.at(task), step.key).failures = step.failures;
}

std::optional<Error> StepReceipts::on_returned(const TaskId& task, const StepKey& key,
                                               const Turn& turn) {
    Run& run = runs_.at(task);
    auto ended = run.steps.extract(key.key);  // I1
    if (!ended) return std::nullopt;
    Step& step = ended.mapped();
    step.failures = key.failures;
    if (!step.is_running(step.newest.execution)) return std::nullopt;  // it has made no call
    const Receipt* omitted = step.receipts.omitted_by(step.newest.execution);
    for (const auto& [call, held] : held_) {
        if (omitted == nullptr && held.step == key.key && !held.has_left &&
            step.is_running(held.call.execution)) {
            omitted = step.receipts.owed_before(held.call, wall_ms(turn.now.mesh_time()));
        }
    }
    may_release_ = true;
    if (omitted == nullptr) return std::nullopt;
    const LoggedReceipts part{key.key, {}, key.name, omitted->label};
    workers_.write_log(
        run.award,
        {.position = {},
         .entry = auction::LoggedChoices{.receipts = encoded(part)}.entry(wall_ms(turn.now.wall)),
         .is_progress = false},
        turn.now.boot_time);
    if (!run.doubt) run.doubt = {key.key, error_for_omission(key.key, omitted->label)};
    return run.doubt->error;
}

// ------------------------------------------------------------------------------------------ calls

Receipt StepReceipts::receipt_for(const StepContext& step, const OnceCall& once,
                                  const Turn& turn) const {
    Receipt receipt{.id = once.id,
                    .execution = step.execution,
                    .made_ms = wall_ms(turn.now.wall),
                    .arguments = once.arguments,
                    .after = once.after,
                    .keys = once.keys,
                    .shape = once.shape,
                    .label = once.label,
                    .node = once.is_local ? node_ : std::string(),
                    .kind = once.kind,
                    .changes = once.changes,
                    .versions = once.versions,
                    .expires_ms = once.expires_ms,
                    .guards = once.guards};
    std::ranges::sort(receipt.keys);
    receipt.keys.erase(std::unique(receipt.keys.begin(), receipt.keys.end()), receipt.keys.end());
    if (once.is_chosen) {  // an id names a call only together with its keys
        receipt.chosen = short_hash(view_of(once.id), 0) | 1U;
        Hasher id("starling/v1/step-chosen-id");
        for (const std::uint64_t key : receipt.keys) id.add(key);
        receipt.id = derived_id(id.add(once.id).finish());
    }
    receipt.keys.insert(receipt.keys.end(), once.further.begin(), once.further.end());
    std::ranges::sort(receipt.keys);
    if (receipt.keys.size() > limits::page_items) receipt.keys.resize(limits::page_items);
    return receipt;
}

ReceiptVerdict StepReceipts::repeat(const Receipt& receipt, const Receipt& call,
                                    const OnceCall& once) const {
    if (!receipt.response.empty()) return {.is_done = true, .response = receipt.response};
    if (!receipt.node.empty() && receipt.node != node_) {
        return {Error{ErrorCode::conflict, "offered_elsewhere",
                      "an earlier try of the step made the " + receipt.label + " at node " +
                          receipt.node + ", without a quorum, so this node would make another task",
                      "offer it with a quorum, or run the skill at one node", Changed::no}};
    }
    const bool is_taken = receipt.state == ReceiptState::taken;
    const bool has_its_id = call.chosen == 0 || call.id == receipt.id;
    const bool is_forgotten = !once.id_lasts && (receipt.is_old(call.made_ms) || !has_its_id);
    // The service would refuse a chosen id with other arguments.
    const bool differs = call.chosen != 0 && call.arguments != receipt.arguments;
    return {.is_done = is_taken && (is_forgotten || differs), .was_made = is_taken};
}

ReceiptVerdict StepReceipts::recall(CallId call, const StepContext& context, OnceCall once,
                                    const Turn& turn) {
    using Found = Receipts::Found;
    Run* run = run_of(context.task);
    if (run == nullptr) return {};
    if (run->doubt) return {run->doubt->error};  // I3
    now_ = turn.now;
    may_release_ = true;
    Step& step = step_of(*run, context.key);
    if (std::pair(context.round, context.failures) >=
        std::pair(step.newest.round, step.newest.failures)) {
        step.newest = context;
    }
    Receipt fresh = receipt_for(context, once, turn);
    const auto [kind, id, replaces] =
        step.receipts.match(fresh, wall_ms(turn.now.mesh_time()), once.is_probe);
    const Receipt* known = kind == Found::nothing ? nullptr : step.receipts.at(id);
    if (kind == Found::doubt) return {stop(*run, context.key, turn)};
    const bool is_claimed = kind == Found::earlier || kind == Found::declared;
    if (is_claimed && once.is_chosen && !once.is_probe &&
        step.receipts.uses_id_again(fresh, *known)) {
        return {error_for_used_id(once)};
    }
    if (kind == Found::declared) return {.is_done = true, .response = known->response, .id = id};
    if (kind == Found::different) {  // I5
        held_.insert_or_assign(call, HeldCall{run->award, context.key, std::move(fresh),
                                              error_for_difference(context.key, known->label),
                                              turn.now.boot_time + different_write_held});
        return {.is_held = true};
    }
    // The service of the call refuses an id that is used again for other contents.
    if (known != nullptr && once.is_chosen && known->arguments != fresh.arguments &&
        kind == Found::own && !known->is_old(fresh.made_ms)) {
        return {};
    }
    ReceiptVerdict recalled =
        kind == Found::earlier ? repeat(*known, fresh, once) : ReceiptVerdict{};
    if (recalled.refusal || recalled.is_done) return recalled;
    if (!once.is_chosen) recalled.id = id;
    for (const std::string& each : replaces) {
        Receipt replaced = *step.receipts.at(each);
        replaced.kind = ReceiptKind::replaced;
        change(step, std::move(replaced));
    }
    if (known != nullptr) {
        // An earlier request may have had an effect, whatever becomes of this one.
        if (known->state == ReceiptState::sent) ++step.requests.try_emplace(id, 1).first->second;
        if (fresh.after != 0 && known->after != fresh.after) {
            Receipt later = *known;
            later.after = fresh.after;
            change(step, std::move(later));
        }
    } else {
        fresh.id = id;
        if (!add(*run, step, std::move(fresh), once)) return recalled;
    }
    open_.insert_or_assign(call, OpenCall{run->award, context.key, id, std::move(once.keep)});
    return recalled;
}

// I4
bool StepReceipts::add(const Run& run, Step& step, Receipt fresh, const OnceCall& once) {
    const std::size_t bytes = run.logged_bytes + step.unwritten_bytes;
    if (fresh.kind == ReceiptKind::overwrite) {
        if (fresh.is_gap()) return false;
        fresh.restores = step.receipts.restored_by(fresh, once.leaves);
        if (bytes > bytes_max / 4) {
            if (!step.receipts.cancels(fresh)) return false;
            fresh.kind = ReceiptKind::replaced;
        }
    } else if (fresh.is_gap() || bytes > bytes_max) {
        const std::uint64_t since_ms = fresh.is_gap() ? 0 : fresh.made_ms;  // no node remembers it
        const Receipt* gap = step.receipts.at({});
        if (gap == nullptr || gap->made_ms > since_ms)
            change(step, {.execution = fresh.execution, .made_ms = since_ms});
        return false;
    }
    step.requests[fresh.id] = 1;
    change(step, std::move(fresh));
    return true;
}

// I5. The core runs the functions, because they serve the requests of other services.
void StepReceipts::release_held(const Turn& turn) {
    may_release_ = false;
    std::erase_if(held_, [&](const auto& each) {
        const HeldCall& held = each.second;
        Step* step = find_step(held.award, held.step);
        std::optional<Error> error;
        if (held.has_left) {
            error = Error{ErrorCode::unknown, "timed_out", "the client has left", {}, Changed::no};
        } else if (step == nullptr) {
            error = held.error;
        } else if (Run& run = runs_.at(held.award.task);
                   !run.doubt && step->receipts.owed_before(
                                     held.call, wall_ms(turn.now.mesh_time())) != nullptr) {
            if (turn.now.boot_time < held.until) return false;
            // The work that a failed try has left behind stops no run.
            if (step->is_running(held.call.execution)) {
                run.doubt = {held.step, held.error};
            } else {
                error = held.error;
            }
        }
        const CallId gate = calls_.next_id();
        calls_.listen(gate, [then = held.then, error](ByteView /*body*/, const Turn& later) {
            then(error, later);
        });
        turn.out.answer(gate, Ok{true});
        return true;
    });
}

Error StepReceipts::stop(Run& run, const std::string& key, const Turn& turn) {
    run.doubt = {key, error_for_gap(key)};
    write(run, key, run.steps.at(key),
          here_.here(turn));  // a requeue withdraws the gap before this entry
    const auction::LoggedChoices logged{.life = run.award.epoch.life(), .gap = key};
    workers_.write_log(
        run.award,
        {.position = {}, .entry = logged.entry(wall_ms(turn.now.wall)), .is_progress = false},
        turn.now.boot_time);
    return run.doubt->error;
}

void StepReceipts::change(Step& step, Receipt receipt) {
    if (step.unwritten.empty()) step.unwritten_since = now_.boot_time;
    if (step.unwritten.contains(receipt.id)) {
        const Receipt* before = step.receipts.at(receipt.id);
        if (before != nullptr) step.unwritten_bytes -= before->bytes();
    }
    const bool is_refused = receipt.state == ReceiptState::refused;
    if (!is_refused) step.unwritten_bytes += receipt.bytes();
    if (is_refused && !step.written.contains(receipt.id)) {
        step.unwritten.erase(receipt.id);
    } else {
        step.unwritten.try_emplace(receipt.id, ++changes_);
    }
    if (receipt.state != ReceiptState::sent) step.requests.erase(receipt.id);
    step.receipts.put(std::move(receipt));
}

void StepReceipts::on_answers(const Effects& out, Decoder& decoder) {
    if (open_.empty()) return;
    for (const Answer& answer : out.answers()) {
        const auto call = open_.find(answer.call);
        if (call == open_.end()) continue;
        on_answer(call->second, out.view(answer.body), decoder);
        if (answer.last) open_.erase(call);
    }
}

void StepReceipts::on_answer(const OpenCall& call, ByteView body, Decoder& decoder) {
    Step* found = find_step(call.award, call.step);
    if (found == nullptr) return;
    Step& step = *found;
    const Receipt* known = step.receipts.at(call.id);
    if (known == nullptr || !known->response.empty()) return;
    Receipt receipt = *known;
    Reader in = decoder.parse(body);
    if (in.boolean()) {
        auto kept = call.keep ? call.keep(decoder, body) : copy_of(body);
        receipt.state = kept ? ReceiptState::taken : ReceiptState::refused;
        const std::size_t logged = runs_.at(call.award.task).logged_bytes;
        const bool has_room = logged + step.unwritten_bytes < bytes_max / 2;
        const std::size_t most = has_room ? limits::value_bytes : small_response_bytes;
        if (kept && kept->size() <= most && !has_blob_marker(*kept))
            receipt.response = std::move(*kept);
    } else if (const Changed changed = error_from(in).changed; changed == Changed::yes) {
        receipt.state = ReceiptState::taken;
    } else if (changed == Changed::no && receipt.state == ReceiptState::sent &&
               --step.requests.at(call.id) == 0) {
        receipt.state = ReceiptState::refused;
    }
    if (receipt.state != known->state || !receipt.response.empty())
        change(step, std::move(receipt));
}

void StepReceipts::on_call_ended(CallId call) {
    open_.erase(call);
    if (const auto held = held_.find(call); held != held_.end())
        held->second.has_left = may_release_ = true;
    if (servers_.erase(call) == 0) return;
    for (auto& [task, run] : runs_) {
        for (auto& [key, step] : run.steps) write(run, key, step, {});
    }
}

// ---------------------------------------------------------------------------------------- writing

void StepReceipts::write(Run& run, const std::string& key, Step& step, const Bytes& position) {
    std::map<std::uint64_t, Receipt> ordered;
    for (const auto& [id, order] : std::exchange(step.unwritten, {})) {
        const Receipt* receipt = step.receipts.at(id);
        ordered[order] = receipt != nullptr ? *receipt : Receipt{id, ReceiptState::refused};
        step.written.insert(id);
    }
    step.unwritten_bytes = 0;
    const auction::Takeover* takeover = workers_.takeover_of(run.award);
    const bool is_repeatable = takeover != nullptr && takeover->may_repeat(Doubt{key}.step_name());
    while (!ordered.empty()) {
        LoggedReceipts part{key};
        for (std::size_t bytes = 0; !ordered.empty() && bytes < limits::value_bytes / 4;) {
            part.receipts.push_back(std::move(ordered.extract(ordered.begin()).mapped()));
            bytes += part.receipts.back().bytes();
        }
        auction::LogEntry entry =
            auction::LoggedChoices{.receipts = encoded(part)}.entry(wall_ms(now_.wall));
        run.logged_bytes += entry.whole_bytes();
        workers_.write_log(run.award,
                           {.position = position,
                            .entry = std::move(entry),
                            .is_progress = false,
                            .awaits_disk = true,  // I2
                            .binds = true,
                            .is_repeatable = is_repeatable},
                           now_.boot_time);
    }
}

void StepReceipts::write(const TaskId& task, const Turn& turn) {
    const auto run = runs_.find(task);
    if (run == runs_.end()) return;
    now_ = turn.now;
    for (auto& [key, step] : run->second.steps) {
        if (!step.unwritten.empty()) write(run->second, key, step, here_.here(turn));
    }
}

// A run that reaches its run limit, or whose node leaves, is stopped without a last write.
void StepReceipts::on_tick(const Turn& turn) {
    now_ = turn.now;
    if (!held_.empty() && (may_release_ || now_.boot_time >= sweeps_at_)) release_held(turn);
    if (runs_.empty() || now_.boot_time < sweeps_at_) return;
    sweeps_at_ = now_.boot_time + receipts_swept_every;
    std::erase_if(runs_, [&](const auto& each) { return !workers_.log_of(each.second.award); });
    for (auto& [task, run] : runs_) {
        const bool ends_soon = is_draining_ || sweeps_at_ + receipts_written_after >= run.until;
        for (auto& [key, step] : run.steps) {
            const bool is_due = now_.boot_time >= step.unwritten_since + receipts_written_after;
            if (!step.unwritten.empty() && (is_due || ends_soon))
                write(run, key, step, here_.here(turn));
        }
    }
}

std::optional<BootTime> StepReceipts::next_deadline() const {
    if (!held_.empty() && may_release_) return BootTime{};
    return runs_.empty() && held_.empty() ? std::nullopt : std::optional(sweeps_at_);
}

}  // namespace starling::node
