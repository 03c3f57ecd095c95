// The connection string of a mesh on other machines:
//
//     starling://TOKEN@HOST:PORT,HOST:PORT/PATH?pin=PIN,PIN&term=10
//
// No error contains a part of the string, because a malformed one may have the token anywhere.

import { readFileSync } from "node:fs";
import type { SecureContext } from "node:tls";
import { Invalid } from "../errors.js";
import type { Endpoint } from "../generated/routes.js";
import { performance, TextDecoder } from "../host.js";
import { trustingContext } from "./authorities.js";

export const SCHEME = "starling://";
/** With this among its pins, a client also accepts what it would accept without pins. */
const AUTHORITY_PIN = "or-any-certificate-from-a-trusted-authority";

const ADDRESS = /^(?:([\w.-]+)|\[([0-9A-Za-z:.]+)\]):(\d{1,5})(\/[\w./~-]*)?$/;
const PIN = /^[\w-]{43}$/;

export interface Address {
  host: string;
  port: number;
  /** The path that a reverse proxy removes, or "". */
  prefix: string;
}

export function addressOf(text: string): Address | undefined {
  const [, name, numeric, digits, prefix = ""] = ADDRESS.exec(text) ?? [];
  const port = Number(digits);
  return port > 0 && port < 65536 ? { host: name ?? numeric ?? "", port, prefix } : undefined;
}

export class ConnectionString {
  readonly addresses: string[];
  /** Without any, certificates are verified as a browser does. */
  readonly pins: string[] = [];
  /** The milliseconds of silence that end a session. */
  readonly term: number = 10_000;
  #token: string;
  readonly #file?: string;
  #readAt = 0;
  #context?: SecureContext;

  /** `source` is the string, or the name of a file in which a tool may renew it. */
  constructor(source: string) {
    let text = source;
    if (!source.includes("://")) {
      try {
        const bytes = readFileSync((this.#file = source));
        text = new TextDecoder("utf-8", { fatal: true }).decode(bytes);
      } catch {
        throw invalid(`it does not begin with ${SCHEME}, and is not a readable UTF-8 file`);
      }
    }
    const parts = /^starling:\/\/([\w.~-]+)@([^?]*)\??(.*)$/.exec(text.trim());
    if (!parts) throw invalid(`expected ${SCHEME}, a token and @`);
    const [, token = "", listed = "", query = ""] = parts;
    this.#token = token;
    this.addresses = listed.split(",").map((each) => each.replace(/\/+$/, ""));
    if (!this.addresses.every(addressOf)) throw invalid("an address is not HOST:PORT[/PATH]");
    for (const [name, value] of new URLSearchParams(query)) {
      if (name === "pin") this.pins.push(...value.split(","));
      else if (name === "term") this.term = /^\d+$/.test(value) ? 1000 * Number(value) : 0;
      else throw invalid("it has a parameter other than pin and term");
    }
    if (!this.pins.every((pin) => PIN.test(pin))) throw invalid("a pin must have 43 characters");
    if (this.term < 1000 || this.term > 120_000) throw invalid("term must be 1 to 120 seconds");
  }

  /** The authorities are read once, and only if the pins leave anything to them. */
  get context(): SecureContext | undefined {
    return this.needsPin ? undefined : (this.#context ??= trustingContext());
  }

  get needsPin(): boolean {
    return this.pins.length > 0 && !this.pins.includes(AUTHORITY_PIN);
  }

  /** The token that the string's file held at most `age` milliseconds ago. */
  token(age = 1000): string {
    if (this.#file && performance.now() - this.#readAt >= age) {
      this.#readAt = performance.now();
      try {
        this.#adopt(new ConnectionString(this.#file));
      } catch {
        // A file that is missing or half written changes nothing.
      }
    }
    return this.#token;
  }

  /** Adds the nodes that a node has listed, unless they would bypass a proxy. */
  learn(endpoints: Endpoint[]): void {
    if (this.addresses.some((each) => each.includes("/"))) return;
    const valid = endpoints.filter(({ address, pin }) => addressOf(address) && PIN.test(pin));
    addTo(this.addresses, valid.map((each) => each.address));
    if (this.pins.length) addTo(this.pins, valid.map((each) => each.pin));
  }

  /** A string that names no known node is for another mesh. */
  #adopt(other: ConnectionString): void {
    const known = [...this.addresses, ...this.pins].filter((each) => each !== AUTHORITY_PIN);
    if (![...other.addresses, ...other.pins].some((each) => known.includes(each))) return;
    this.#token = other.#token;
    addTo(this.addresses, other.addresses);
    if (this.pins.length) addTo(this.pins, other.pins);
  }
}

function addTo(list: string[], items: string[]): void {
  for (const item of items) if (!list.includes(item)) list.push(item);
}

function invalid(why: string): Invalid {
  const hint = "copy the whole string that starling token create printed";
  return new Invalid(`invalid connection string: ${why}`, { hint });
}
