// The authorities that a client trusts, which are those of the other clients. Node.js by itself
// knows neither the system's list nor the variables of OpenSSL.

import { readdirSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import * as tls from "node:tls";

const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const HASHED = /^[0-9a-f]{8}\.\d+$/; // as `openssl rehash` names a certificate

export function trustingContext(): tls.SecureContext {
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: folders, NODE_EXTRA_CA_CERTS: extra } = process.env;
  const chosen = [file, ...(folders ?? "").split(delimiter).flatMap(filesIn)];
  const trusted = file || folders ? chosen.flatMap(textOf) : defaults();
  return tls.createSecureContext({ ca: [...trusted, ...textOf(extra)] });
}

function defaults(): string[] {
  // From 22.15, Node.js says what its options, such as --use-system-ca, have selected.
  const own = Reflect.get(tls, "getCACertificates") as (() => string[]) | undefined;
  return [...(own?.() ?? tls.rootCertificates), ...BUNDLES.flatMap(textOf).slice(0, 1)];
}

function filesIn(folder: string): string[] {
  try {
    return readdirSync(folder).filter((name) => HASHED.test(name)).map((x) => join(folder, x));
  } catch {
    return [];
  }
}

/** As in OpenSSL, a file that cannot be read adds no authority. */
function textOf(file = ""): string[] {
  try {
    return [readFileSync(file, "utf8")];
  } catch {
    return [];
  }
}
