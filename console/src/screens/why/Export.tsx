import { failureOf, request } from "../../api/client";
import { printJson } from "../../api/json";
import { download } from "../../ui/download";
import { notify } from "../../ui/Notice";
import { whyPath } from "./steps";

/** Saves the story as OTLP/JSON, which an OpenTelemetry collector accepts. */
export function Export({ thing, version }: { thing: string; version: string }) {
  async function save(): Promise<void> {
    const spans = await request("GET", whyPath(thing, version, "otlp"));
    download("trace.otlp.json", printJson(spans));
  }
  const failed = (error: unknown) => notify(`The export failed: ${failureOf(error).message}`);
  return (
    <button className="button" type="button" onClick={() => save().catch(failed)}>
      Export OTLP
    </button>
  );
}
