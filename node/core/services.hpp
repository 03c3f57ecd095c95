// The services of a node, in the order of their turns. A new service adds its name here.
//
// This header only declares their classes. A source that calls a service includes that service's
// header, so that an edit of one service does not recompile the others or the tables of the core.
//
// Not thread safe.
#pragma once

#include "base/fields.hpp"
#include "node/kit/service_type.hpp"

#include <algorithm>
#include <array>
#include <concepts>
#include <cstddef>
#include <functional>
#include <memory>

#define STARLING_SERVICES                                                                          \
    ActivityService, RecoveryService, VoterService, StateService, HistoryService, ContractService, \
        TokenService, TransferService, EventService, EventExchange, SearchService, GroupService,   \
        SurveyService, MailService, SeenByService, AgreementService, TaskService,                  \
        TaskSearchService, FindService, ScanService, WorkerService, GateService, AskService,       \
        AgentService, ActService, ClaimService, RemovalService, DepartureService, FeatureService,  \
        MarkService, QuestionService, ConsultService, HandlerService, VoteService, LimitService,   \
        ScheduleService, DeadlineService, StepService, GraphService, DoctorService,                \
        OverviewService, FeedService, LadderService, CauseService, UpgradeService, StorageService, \
        AddressService, EphemeralService, EmitService, OutputService, WakeService, BuildService,   \
        CostService

namespace starling::node {

// STARLING_EACH alone stops after 41 names, and each STARLING_AGAIN allows 40 more.
STARLING_AGAIN(STARLING_EACH(STARLING_DECLARE_SERVICE, STARLING_SERVICES))

template <class... All>
class ServiceSet {
public:
    static constexpr std::size_t count = sizeof...(All);

    [[nodiscard]] static std::array<const ServiceType*, count> types() {
        return {&type_of(static_cast<const All*>(nullptr))...};
    }

    // The last service is constructed first. That decides the order of the services' write hooks.
    ServiceSet(const Cores& cores, const std::function<void(std::size_t index)>& on_made) {
        const auto all = types();
        for (std::size_t index = count; index-- > 0;) {
            services_[index] = all[index]->make(cores);
            on_made(index);
        }
    }

    template <class S>
    [[nodiscard]] static constexpr std::size_t index_of() {
        constexpr std::array is_wanted{std::same_as<S, All>...};
        return static_cast<std::size_t>(std::ranges::find(is_wanted, true) - is_wanted.begin());
    }

    template <class S>
    [[nodiscard]] S& the() const {
        return static_cast<S&>(*std::get<index_of<S>()>(services_));
    }

    // `index` counts as in types().
    [[nodiscard]] Service& operator[](std::size_t index) const { return *services_[index]; }

    [[nodiscard]] auto begin() const { return services_.begin(); }

    [[nodiscard]] auto end() const { return services_.end(); }

private:
    std::array<std::unique_ptr<Service>, count> services_;
};

using Services = ServiceSet<STARLING_SERVICES>;

}  // namespace starling::node
