// Which agents affect which, within the overview's window.

import { withQuery } from "../../api/client";
import { type Resource, useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useWindow } from "../../shell/summary";

export function useCauseMap(): Resource<Api.CauseMap> {
  const path = withQuery("/v1/map", { window_ms: useWindow().ms });
  return useResource<Api.CauseMap>(path, "beat", { restMs: 20_000 });
}
