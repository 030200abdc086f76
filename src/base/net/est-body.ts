/**
 * HTTP bodies of EST (RFC 7030, clarified by RFC 8951): DER in base64, Basic credentials, and readable errors. Answers
 * have no line breaks in their base64 unless requested, since strongSwan's client does not accept them.
 */
import type { SwarmkeepError } from "../statements/errors.js";
import { HttpError } from "./error-body.js";
import type { Answer, ErrorFormat } from "./server.js";

export const EST_TYPE = {
  request: "application/pkcs10",
  certificates: "application/pkcs7-mime",
  certsOnly: "application/pkcs7-mime; smime-type=certs-only",
  attributes: "application/csrattrs",
} as const;

/** Line length as in PEM: RFC 2045 allows 76 characters, and OpenSSL's decoder reads 80. */
const LINE = /.{1,64}/g;

/** Encodes a DER answer for EST. @param inLines whether its base64 has line breaks */
export function estAnswer(der: Uint8Array, type: string, inLines = false): Answer {
  const base64 = Buffer.from(der).toString("base64");
  return {
    body: Buffer.from(inLines ? base64.replace(LINE, "$&\r\n") : base64),
    type,
    headers: { "content-transfer-encoding": "base64" },
  };
}

/** Decodes DER from a body, with or without line breaks in its base64. @throws HttpError `not-base64` (400) */
export function parseBase64Body(body: Uint8Array): Uint8Array {
  const text = Buffer.from(body)
    .toString("latin1")
    .replace(/[\r\n\t ]/g, "");
  const der = Buffer.from(text, "base64");
  if (text.length > 0 && der.toString("base64") === text) return new Uint8Array(der);
  throw new HttpError("the body is not base64 of DER", {
    status: 400,
    kind: "usage",
    code: "not-base64",
    advice: "Send the request's DER in base64: the content of a PEM file without its first and last line.",
  });
}

/** Encodes a certificate for the header `client-cert` (RFC 9440, section 2.2). */
export function clientCertHeader(certificate: Uint8Array): string {
  return `:${Buffer.from(certificate).toString("base64")}:`;
}

/** Returns the DER in that header. @throws HttpError `bad-client-cert` (400) */
export function certificateOfHeader(header: string): Uint8Array {
  const certificate = new Uint8Array(Buffer.from(header.slice(1, -1), "base64"));
  if (certificate.length > 0 && clientCertHeader(certificate) === header) return certificate;
  throw new HttpError("the header Client-Cert is not one certificate", {
    status: 400,
    kind: "usage",
    code: "bad-client-cert",
    advice: "Send the certificate's DER in base64, between two colons (RFC 9440).",
  });
}

/** Credentials of `Authorization: Basic` (RFC 7617). */
export interface BasicCredentials {
  readonly user: string;
  readonly password: string;
}

const MAXIMUM_CREDENTIALS = 512;

/** Returns undefined if the header is missing or has another scheme. */
export function parseBasicCredentials(header: string | undefined): BasicCredentials | undefined {
  const encoded = /^Basic +([A-Za-z0-9+/]+={0,2})$/i.exec(header ?? "")?.[1];
  if (encoded === undefined || encoded.length > MAXIMUM_CREDENTIALS) return undefined;
  const [, user, password] = /^([^:]*):([\s\S]*)$/.exec(Buffer.from(encoded, "base64").toString("utf8")) ?? [];
  return user === undefined || password === undefined ? undefined : { user, password };
}

/** Formats errors as three lines: message, advice, code. */
export const EST_ERRORS: ErrorFormat = {
  type: "text/plain; charset=utf-8",
  encode: (error: SwarmkeepError) => Buffer.from(`${error.message}\n${error.advice}\ncode: ${error.code}\n`, "utf8"),
};
