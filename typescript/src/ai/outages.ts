// Judges the error of a request to a model: an outage, a hopeless request, or neither.
//
// A provider's HTTP status decides. Without one, the words in the codes and names of the error do,
// and any other error in a stream that has begun is an outage. The Python client has the same rule.

import { Decline, isSignal, reasonOf, Retry, StarlingError } from "../errors.js";
import { wallClock } from "../host.js";
import type { Fields } from "../options.js";

const OUTAGE_FOR = "1h"; // that a task waits, unless it has its own `retryFor`
const DELAY_MAX = 86_400_000;
const DEPTH = 8; // of causes
// The other statuses below 500 depend on a worker's credentials, an account's balance or a lock.
const HOPELESS = [400, 404, 405, 406, 410, 413, 414, 415, 422, 431, 501];

const SAYS_BUSY = /throttl|ratelimit|toomanyrequests|overload/;
const SAYS_DOWN = new RegExp(
  "timeout|timedout|deadlineexceeded|connect|econn|epipe|socket|network|unavailable" +
  "|resourceexhausted|servererror|internalserver");
const SAYS_INVALID = new RegExp(
  "invalid(request|argument|prompt|image)|badrequest|validationexception|requestrejected|toolarge" +
  "|context(length|window|overflow)|(model|\\b)notfound|policyviolation|contentfilter\\b");
// New credentials, a payment or another sample of the model can cure these, whatever their status.
const MAY_PASS = /authenticat|permission|api.?key|quota|billing|credit balance|failed_generation/i;

type Verdict = "outage" | "hopeless" | "other";

/** The provider has sent an error in a stream, or has not finished it. */
export class StreamBroken extends Error {
  override readonly name = "StreamBroken";
}

/** Returns the signal that replaces the error, if there is one. */
export function signalFor(error: unknown): Retry | Decline | undefined {
  if (isSignal(error) || error instanceof StarlingError) return undefined;
  const chain = [Object(error) as Fields];
  for (let { cause } = Object(error) as Fields; cause && chain.length < DEPTH;) {
    chain.push(Object(cause) as Fields);
    ({ cause } = Object(cause) as Fields);
  }
  const verdict = chain.map(verdictOn).find(Boolean) ?? (error instanceof StreamBroken &&
    !MAY_PASS.test(`${error.message} ${wordsOf(chain)}`) && "outage");
  const reason = reasonOf(error);
  if (verdict === "hopeless") return new Decline(reason, { final: true, cause: error });
  if (verdict !== "outage") return undefined;
  const after = Math.min(Math.max(...chain.map(askedDelay)), DELAY_MAX);
  return new Retry({ after, reason, retryFor: OUTAGE_FOR, cause: error });
}

function verdictOn(error: Fields): Verdict | undefined {
  const parts = partsOf(error);
  const status = parts.flatMap((each) => [each.statusCode, each.status, each.code])
    .map((each) => (["string", "number"].includes(typeof each) ? Number(each) : 0))
    .find((each) => each >= 400 && each < 600);
  const words = wordsOf(parts);
  const refusal = MAY_PASS.test(`${words} ${String(error.message)}`) ? "other" : "hopeless";
  if (status === 413 || exceedsWholeRate(error, words)) return refusal; // their codes say "busy"
  if (SAYS_BUSY.test(words)) return "outage"; // some providers throttle with the status 400
  if (status && HOPELESS.includes(status)) return refusal;
  if (status) return [408, 429, 499].includes(status) || status >= 500 ? "outage" : "other";
  if (SAYS_INVALID.test(words)) return refusal;
  return SAYS_DOWN.test(words) || error.isRetryable === true ? "outage" : undefined;
}

/** An error with the documents that it carries. */
function partsOf(error: Fields): Fields[] {
  const documents = [error, error.data, parsed(error.responseBody), error.value];
  return documents.flatMap((each) => [each, (Object(each) as Fields).error])
    .map((each) => Object(each) as Fields);
}

function parsed(text: unknown): unknown {
  try {
    return JSON.parse(text as string);
  } catch {
    return undefined;
  }
}

function wordsOf(parts: Fields[]): string {
  const codes = parts.flatMap((each) => [each.code, each.type, each.status, each.name]);
  return codes.filter((x) => typeof x === "string").join(" ").toLowerCase().replace(/[^a-z ]/g, "");
}

/** Whether a limit of tokens has refused the request although none of them was used. */
function exceedsWholeRate(error: Fields, words: string): boolean {
  const { "x-ratelimit-limit-tokens": limit, "x-ratelimit-remaining-tokens": left } =
    Object(error.responseHeaders) as Fields;
  return /\btokens\b/.test(words) && limit !== undefined && limit === left && !askedDelay(error);
}

/** The milliseconds that the provider has asked for, or 0. */
function askedDelay(error: Fields): number {
  const { "retry-after-ms": ms, "retry-after": later = "" } =
    Object(error.responseHeaders) as Record<string, string | undefined>;
  const delays = [Number(ms), 1000 * Number(later), Date.parse(later) - wallClock()];
  return delays.find((each) => each >= 0) ?? 0;
}
