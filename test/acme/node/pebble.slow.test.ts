/** The same requests to a validator and to Pebble, the reference server of Let's Encrypt. docs/protocol/acme.md explains each difference. */
import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../../src/base/net/free-ports.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { guarded } from "../../e2e/processes.js";
import { eventually } from "../../e2e/waiting.js";
import { run, withTool } from "../../tools.js";
import { AcmeClient } from "./acme-client.js";
import { AcmeMesh, DOMAIN, binding, identifierOf } from "./acme-mesh.js";
import { type AcmeServer, AcmeUser, type Binding, type Reply, send } from "./acme-user.js";

const NAMES = [`shop.${DOMAIN}`];

/** By request: the answer of a validator, and that of Pebble where it is another. */
const EXPECTED: Readonly<Record<string, readonly [own: string, pebble?: string]>> = {
  "HEAD newNonce": ["200 true true"],
  "GET newNonce": ["204 true true"],
  "POST-as-GET newNonce": ["204"],
  "GET newOrder": ["405 malformed POST"],
  "unknown path": ["404 malformed", "404"],
  "other media type": ["415 malformed"],
  "POST-as-GET account": ["200 valid true"],
  replay: ["400 badNonce true"],
  "unknown nonce": ["400 badNonce"],
  "no nonce": ["400 badNonce"],
  "other url": ["403 unauthorized", "400 malformed"],
  "no url": ["400 malformed"],
  "algorithm none": ["400 badSignatureAlgorithm true", "400 badSignatureAlgorithm false"],
  "algorithm HS256": ["400 badSignatureAlgorithm true", "400 badSignatureAlgorithm false"],
  "jwk and kid": ["400 malformed"],
  "jwk for kid": ["400 malformed"],
  "kid for jwk": ["400 malformed"],
  "other signer": ["400 malformed"],
  "no JSON": ["400 malformed"],
  "unprotected header": ["400 malformed"],
  "100 kB": ["413 malformed", "400 malformed"],
  "look-up of an unknown key": ["400 accountDoesNotExist"],
  "no binding": ["403 externalAccountRequired"],
  "wrong MAC": ["403 unauthorized"],
  "contact: telephone": ["400 unsupportedContact"],
  "contact: two addresses": ["400 invalidContact"],
  "new account": ["201 mailto:a@example.com true true false"],
  "same key again": ["200 true mailto:a@example.com"],
  "look-up": ["200 true"],
  "new contact": ["200 mailto:b@example.com"],
  "another account's URL": ["403 unauthorized", "200"],
  "another account's orders": ["403 unauthorized", "404 malformed"],
  "key change: other account": ["400 malformed"],
  "key change: other oldKey": ["400 malformed"],
  "key change: other inner url": ["400 malformed"],
  "key change: other inner signer": ["400 malformed"],
  "key change: key in use": ["409 malformed true", "200 false"],
  "key change": ["200"],
  "old key": ["400 malformed"],
  "look-up of the old key": ["400 accountDoesNotExist"],
  "old key, new account": ["401 unauthorized", "201"],
  deactivation: ["200 deactivated"],
  "order after deactivation": ["401 unauthorized", "403 unauthorized"],
  "look-up after deactivation": ["401 unauthorized", "403 unauthorized"],
  "no identifiers": ["400 malformed"],
  "unknown type of identifier": ["400 unsupportedIdentifier", "400 malformed"],
  "underscore in a name": ["403 rejectedIdentifier", "400 malformed"],
  "later notBefore": ["400 malformed", "201"],
  "new order": ["201 pending true"],
  "list of orders": ["200 true"],
  "another account's order": ["404 malformed", "403 unauthorized"],
  "another account's authorization": ["404 malformed", "403 unauthorized"],
  "finalize too early": ["403 orderNotReady"],
  "reading a challenge": ["200 pending pending"],
  "other status of an authorization": ["400 malformed"],
  "deactivating an authorization": ["200 deactivated invalid"],
  "ready order": ["200 ready"],
  "request with other names": ["400 badCSR", "403 unauthorized"],
  "request that is none": ["400 badCSR", "400 malformed"],
  "request with the account's key": ["400 badCSR"],
  finalize: ["200"],
  "finalize again": ["403 orderNotReady"],
  certificate: ["200 application/pem-certificate-chain"],
  "another account's certificate": ["404 malformed", "403 unauthorized"],
  "renewal information": ["200 start,end true"],
  "renewal information: no identifier": ["400 malformed"],
  "replaces: other names": ["400 malformed", "500 serverInternal"],
  "replaces: other account": ["403 unauthorized"],
  "replaces: unknown serial": ["201", "500 serverInternal"],
  replaces: ["201 true"],
  "replaces again": ["409 alreadyReplaced", "201"],
};

type Note = (request: string, reply: Reply, ...seen: unknown[]) => void;

async function transport(user: AcmeUser, note: Note): Promise<void> {
  const { agent, directory } = user.server;
  const { newNonce, newOrder, newAccount } = directory;
  for (const method of ["HEAD", "GET"]) {
    const reply = await send(agent, method, newNonce);
    note(`${method} newNonce`, reply, "replay-nonce" in reply.headers, reply.headers["cache-control"]?.includes("no-"));
  }
  note("POST-as-GET newNonce", await user.post(newNonce));
  const got = await send(agent, "GET", newOrder);
  note("GET newOrder", got, got.headers.allow);
  note("unknown path", await send(agent, "GET", `${newOrder}s`));
  const body = await user.sign(user.url);
  note("other media type", await send(agent, "POST", user.url, body, "application/json"));
  const first = await send(agent, "POST", user.url, body);
  note("POST-as-GET account", first, first.json.status, "replay-nonce" in first.headers);
  const again = await send(agent, "POST", user.url, body);
  note("replay", again, "replay-nonce" in again.headers);
  note("unknown nonce", await user.post(user.url, "", { nonce: "AAAA" }));
  note("no nonce", await user.post(user.url, "", { nonce: undefined }));
  note("other url", await user.post(user.url, "", { url: newOrder }));
  note("no url", await user.post(user.url, "", { url: undefined }));
  for (const alg of ["none", "HS256"]) {
    const reply = await user.post(user.url, "", { alg });
    note(`algorithm ${alg}`, reply, Array.isArray(reply.json["algorithms"]));
  }
  note("jwk and kid", await user.post(user.url, "", { jwk: user.client.jwk }));
  note("jwk for kid", await user.post(newOrder, {}, { kid: undefined, jwk: user.client.jwk }));
  note("kid for jwk", await user.post(newAccount, {}, { jwk: undefined, kid: user.kid }));
  note("other signer", await user.at(user.server, new AcmeClient()).update());
  const signed = JSON.parse((await user.sign(user.url)).toString()) as object;
  const bodies = {
    "no JSON": "{",
    "unprotected header": JSON.stringify({ ...signed, header: { a: 1 } }),
    "100 kB": "x".repeat(100_000),
  };
  for (const [what, text] of Object.entries(bodies)) {
    note(what, await send(agent, "POST", user.url, Buffer.from(text)));
  }
}

async function accounts(user: AcmeUser, given: Binding, note: Note): Promise<void> {
  const { server } = user;
  const other = new AcmeUser(server);
  note("look-up of an unknown key", await other.find());
  note("no binding", await other.post(server.directory.newAccount, { termsOfServiceAgreed: true }));
  note("wrong MAC", await other.register({ ...given, hmacKey: randomBytes(32).toString("base64url") }));
  const contacts = { telephone: "tel:+12025550100", "two addresses": "mailto:a@example.com,b@example.com" };
  for (const [what, one] of Object.entries(contacts))
    note(`contact: ${what}`, await other.register(given, { contact: [one] }));
  const created = await other.register(given, { contact: ["mailto:a@example.com"], unknown: 1 });
  note(
    "new account",
    created,
    created.json["contact"],
    "orders" in created.json,
    "externalAccountBinding" in created.json,
    "unknown" in created.json,
  );
  const second = await other.register(given, { contact: ["mailto:b@example.com"] });
  note("same key again", second, second.location === created.location, second.json["contact"]);
  const found = await other.find();
  note("look-up", found, found.location === created.location);
  const updated = await other.update({ contact: ["mailto:b@example.com"], status: "valid" });
  note("new contact", updated, updated.json["contact"]);
  note("another account's URL", await user.post(other.url));
  note("another account's orders", await user.post(created.json.orders));

  const next = new AcmeClient();
  note("key change: other account", await other.changeKey(next, { account: user.kid }));
  note("key change: other oldKey", await other.changeKey(next, { oldKey: next.jwk }));
  note("key change: other inner url", await other.changeKey(next, {}, { url: server.directory.newOrder }));
  note("key change: other inner signer", await other.changeKey(next, {}, { jwk: new AcmeClient().jwk }));
  const taken = await other.changeKey(user.client);
  note("key change: key in use", taken, taken.location === user.kid);
  note("key change", await other.changeKey(next));
  note("old key", await other.update());
  note("look-up of the old key", await other.find());
  note("old key, new account", await new AcmeUser(server, other.client).register(given));
  const changed = other.at(server, next);
  const ended = await changed.update({ status: "deactivated" });
  note("deactivation", ended, ended.json.status);
  note("order after deactivation", await changed.order(NAMES));
  note("look-up after deactivation", await changed.find());
}

async function orders(user: AcmeUser, given: Binding, note: Note): Promise<void> {
  const { agent, directory } = user.server;
  const stranger = new AcmeUser(user.server);
  await stranger.register(given);
  note("no identifiers", await user.order([]));
  note("unknown type of identifier", await user.post(directory.newOrder, { identifiers: [{ type: "x", value: "x" }] }));
  note("underscore in a name", await user.order([`a_b.${DOMAIN}`]));
  note("later notBefore", await user.order([`later.${DOMAIN}`], { notBefore: "2099-01-01T00:00:00Z" }));
  const order = await user.order([`early.${DOMAIN}`]);
  const [authorization] = order.json.authorizations;
  note("new order", order, order.json.status, "expires" in order.json);
  const listed = await user.post((await user.update()).json.orders);
  note("list of orders", listed, listed.json.orders.includes(order.location));
  note("another account's order", await stranger.post(order.location));
  note("another account's authorization", await stranger.post(authorization));
  note("finalize too early", await user.finalize(order));
  const challenge = await user.prepare(authorization);
  const read = await user.post(challenge);
  note("reading a challenge", read, read.json.status, (await user.post(authorization)).json.status);
  note("other status of an authorization", await user.post(authorization, { status: "valid" }));
  const givenUp = await user.post(authorization, { status: "deactivated" });
  note("deactivating an authorization", givenUp, givenUp.json.status, (await user.post(order.location)).json.status);

  const ready = await user.ready(NAMES);
  note("ready order", ready, ready.json.status);
  note("request with other names", await user.finalize(ready, undefined, [`other.${DOMAIN}`]));
  note("request that is none", await user.post(ready.json.finalize, { csr: "AAAA" }));
  note("request with the account's key", await user.finalize(ready, user.client.holder));
  note("finalize", await user.finalize(ready));
  const { json } = await user.settled(ready.location);
  note("finalize again", await user.finalize(ready));
  const chain = await user.post(json.certificate);
  note("certificate", chain, chain.headers["content-type"]?.split(";")[0]);
  note("another account's certificate", await stranger.post(json.certificate));

  const replaces = identifierOf(chain.text);
  const info = await send(agent, "GET", `${directory.renewalInfo.replace(/\/$/, "")}/${replaces}`);
  note("renewal information", info, Object.keys(info.json["suggestedWindow"] as object), "retry-after" in info.headers);
  note("renewal information: no identifier", await send(agent, "GET", `${directory.renewalInfo.replace(/\/$/, "")}/x`));
  note("replaces: other names", await user.order([`other.${DOMAIN}`], { replaces }));
  note("replaces: other account", await stranger.order(NAMES, { replaces }));
  note("replaces: unknown serial", await user.order(NAMES, { replaces: replaces.replace(/\..*/, ".AQID") }));
  const replacing = await user.order(NAMES, { replaces });
  note("replaces", replacing, replacing.json["replaces"] === replaces);
  note("replaces again", await user.order(NAMES, { replaces }));
}

/** Returns what a server answers, by request. */
async function answersOf(server: AcmeServer, given: Binding): Promise<Record<string, string>> {
  const answers: Record<string, string> = {};
  const note: Note = (request, { outcome }, ...seen) => void (answers[request] = [outcome, ...seen].join(" "));
  const user = new AcmeUser(server);
  await user.register(given);
  await transport(user, note);
  await accounts(user, given, note);
  await orders(user, given, note);
  return answers;
}

describe("ACME beside Pebble", () => {
  const given = binding();
  const column = (pick: (both: (typeof EXPECTED)[string]) => string | undefined) =>
    Object.fromEntries(Object.entries(EXPECTED).map(([request, both]) => [request, pick(both)]));
  let mesh: AcmeMesh;
  let pebble: ChildProcess | undefined;

  before(async () => void (mesh = await AcmeMesh.start()));
  after(async () => {
    if (pebble?.kill() === true) await once(pebble, "exit");
    await mesh.close();
    await removeScratchFolders();
  });

  it("a validator answers as RFC 8555 and RFC 9773 require", async () => {
    const answers = await answersOf(mesh.at(1), given);
    expect(answers).to.deep.equal(column(([own]) => own));
  });

  // Pebble does not answer the first of these.
  it("a validator starts no challenge of a deactivated authorization, and refuses odd keys and fields", async () => {
    const user = new AcmeUser(mesh.at(1));
    await user.register(given);
    const [authorization] = (await user.order(NAMES)).json.authorizations;
    const challenge = await user.prepare(authorization);
    await user.post(authorization, { status: "deactivated" });
    expect((await user.post(challenge, {})).outcome).to.equal("400 malformed");
    const { newAccount } = user.server.directory;
    const rsa = { kty: "RSA", n: "x".repeat(342), e: "x".repeat(300) };
    for (const jwk of [{ kty: "constructor" }, rsa, 7]) {
      expect((await user.post(newAccount, {}, { jwk })).outcome).to.equal("400 badPublicKey");
    }
    for (const payload of [
      { contact: "x" },
      { contact: Array(11).fill("mailto:a@b.example") },
      { contact: [], x: "x".repeat(9_000) },
    ]) {
      await user.update({ contact: ["mailto:a@b.example"] });
      expect((await user.update(payload)).outcome).to.equal("400 malformed");
    }
  });

  it("the protocol names each difference", () => {
    const page = readFileSync(new URL("../../../docs/protocol/acme.md", import.meta.url), "utf8");
    const section = page.slice(page.indexOf("Differences from Pebble"));
    const different = Object.entries(EXPECTED).flatMap(([request, both]) => (both.length > 1 ? request : []));
    expect(different.filter((request) => !section.includes(request))).to.deep.equal([]);
  });

  withTool("pebble", "ACME beside Pebble", () => {
    it("Pebble answers the same, except for the listed differences", async () => {
      const folder = await scratchFolder();
      const [certificate, privateKey, config] = ["tls.crt", "tls.key", "config.json"].map((name) =>
        join(folder, name),
      ) as [string, string, string];
      const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", privateKey];
      await run("openssl", ["req", "-x509", ...key, "-subj", "/CN=pebble", "-out", certificate]);
      const [port] = await freePorts(1);
      const settings = {
        listenAddress: `127.0.0.1:${port}`,
        certificate,
        privateKey,
        externalAccountBindingRequired: true,
        externalAccountMACKeys: { [given.keyId]: given.hmacKey },
      };
      writeFileSync(config, JSON.stringify({ pebble: settings }));
      // It validates nothing, so it connects to nothing, and its answers do not depend on chance.
      const env = {
        PEBBLE_VA_ALWAYS_VALID: "1",
        PEBBLE_VA_NOSLEEP: "1",
        PEBBLE_WFE_NONCEREJECT: "0",
        PEBBLE_AUTHZREUSE: "0",
      };
      pebble = spawn("pebble", ["-config", config, "-dnsserver", mesh.names.endpoint], {
        env: { ...process.env, ...env },
        stdio: "ignore",
      });
      guarded(pebble);
      const { json } = await eventually("Pebble listens", () =>
        send(mesh.agent, "GET", `https://127.0.0.1:${port}/dir`),
      );
      const server = {
        directory: json as unknown as AcmeServer["directory"],
        agent: mesh.agent,
        publish: () => undefined,
      };
      const answers = await answersOf(server, given);
      expect(answers).to.deep.equal(column(([own, other = own]) => other));
    });
  });
});
