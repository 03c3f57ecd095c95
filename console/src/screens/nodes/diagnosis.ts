// The findings of `starling doctor`.

import { type Resource, useResource } from "../../api/resource";
import type * as Api from "../../openapi";

const REST_MS = 15_000; // Each diagnosis probes the other members.

export function useDiagnosis(): Resource<Api.Diagnosis> {
  return useResource<Api.Diagnosis>("/v1/doctor", "beat", { restMs: REST_MS });
}

export function warningsIn({ data }: Resource<Api.Diagnosis>): Api.Finding[] {
  return data?.items.filter(({ severity }) => ["warning", "problem"].includes(severity)) ?? [];
}
