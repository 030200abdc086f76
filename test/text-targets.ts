/** Decoders of text files and settings that people and other programs write (see fuzz-target.ts). */
import { readCertificateFile } from "../src/base/encoding/files/certificate-file.js";
import { leafAmong, serialsOnCrl } from "../src/base/encoding/files/outline.js";
import { decodeProvisioning, encodeProvisioning } from "../src/ca/client/provisioning/provisioning.js";
import { decodeJoinToken, decodeTokenContent, encodeJoinToken } from "../src/ca/client/provisioning/join-token.js";
import { SERVER_LIMIT_RANGES } from "../src/base/net/server-limits.js";
import { parseLimits } from "../src/base/net/limit-settings.js";
import { parseAddress } from "../src/ledger/address.js";
import { parseBase64Body, parseBasicCredentials } from "../src/base/net/est-body.js";
import { decodeError, encodeError } from "../src/base/net/error-body.js";
import { formatEndpoint, parseEndpoint, parseListen } from "../src/base/net/endpoint.js";
import { parseInterfaces } from "../src/base/net/mdns/links.js";
import { decodeRecord } from "../src/fleet/batch-folder.js";
import { ADMISSION } from "../src/operator/proposals/kinds/admission.js";
import { parseMember, parseRegistrar } from "../src/operator/mesh/genesis.js";
import { GRANT } from "../src/operator/proposals/kinds/grant.js";
import { CANCELLATION } from "../src/operator/proposals/kinds/cancellation.js";
import { parseProposal } from "../src/operator/proposals/kinds.js";
import { REKEY } from "../src/operator/proposals/kinds/rekey.js";
import { RESIZE } from "../src/operator/proposals/kinds/resize.js";
import { SUCCESSOR } from "../src/operator/proposals/kinds/successor.js";
import { LOCAL_PARAMETERS, formatParameters, parseParameters } from "../src/committee/client/parameters.js";
import { parseCustodian, parseTarget } from "../src/custody/client/new-key.js";
import { parseUser } from "../src/custody/core/users.js";
import { formatTokenFile, parseTokenFile } from "../src/committee/client/token-file.js";
import { parseHours } from "../src/custody/core/hours.js";
import { parseCount, parseDuration } from "../src/base/runtime/option-values.js";
import { parseEther } from "../src/base/statements/ether.js";
import { formatNetworkKey, parseNetworkKey } from "../src/shards/store/ipfs-node.js";
import { SwarmkeepError } from "../src/base/statements/errors.js";
import { parseJsonObject } from "../src/base/statements/json.js";
import { decodeText } from "../src/base/statements/text.js";
import { parseTime } from "../src/base/statements/time.js";
import { parseNetwork } from "../src/acme/node/addresses.js";
import { parseJson, parseJws } from "../src/acme/node/jws.js";
import { parseAcmeSettings } from "../src/acme/node/settings.js";
import { certified, crlOf, formsOf } from "./base/encoding/files/made-files.js";
import { keySecret } from "./device/device-fixture.js";
import { tokenWithCode } from "./device/joining/tokens.js";
import { TestMesh } from "./device/mesh-fixture.js";
import { type FuzzTarget, fuzzTarget } from "./fuzz-target.js";
import { AcmeClient } from "./acme/node/acme-client.js";
import { parseServedEnd } from "../src/ca/core/served-end.js";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

function textTarget<T>(name: string, sample: string, parse: (text: string) => T): FuzzTarget {
  return fuzzTarget(name, [bytes(sample)], (content) => parse(new TextDecoder().decode(content)));
}

const account = `0x${"12".repeat(20)}`;
const hash = `0x${"ab".repeat(32)}`;
const grant = {
  meshId: hash,
  chainId: 31337n,
  fleets: account,
  registrar: account,
  scopes: ["grp:city"],
  indexes: 5n,
  candidates: 0n,
  expiry: 9n,
  salt: hash,
};
const until = { meshId: hash, chainId: 31337n, expiry: 9n };
const admission = { ...until, registry: account, account, operator: hash };
const successor = { ...until, anchor: account, nextChainId: 1n, nextAnchor: account, nextMeshId: hash };
const rekey = { ...until, generations: account, generation: 2n };
const resize = { ...until, rotation: account, seats: 7n };
const cancellation = { meshId: hash, chainId: 31337n, recovery: account, number: 1n };

export async function textTargets(): Promise<readonly FuzzTarget[]> {
  const mesh = await TestMesh.create(4);
  const files = formsOf([await certified("ca", "ca", 1)], [await crlOf("ca", "lost")]).map(([, content]) => content);
  const token = encodeJoinToken(tokenWithCode(mesh));
  const provisioning = encodeProvisioning(mesh.provision(keySecret()));
  return [
    fuzzTarget("readCertificateFile", files, (content) => {
      const { certificates, crls } = readCertificateFile(content, "file");
      return [leafAmong(certificates), crls.map(serialsOnCrl)];
    }),
    fuzzTarget("decodeText", [bytes("text")], decodeText),
    textTarget("parseJsonObject", '{"a": [1, "b\\n", null], /* c */ "d": {},}', (text) =>
      parseJsonObject(text, (message) => new SwarmkeepError(message, { kind: "usage", code: "c", advice: "a" })),
    ),
    textTarget("parseEndpoint", "validator.example:8443", (text) => formatEndpoint(parseEndpoint(text))),
    fuzzTarget("parseBase64Body", [bytes("MAA=\r\n")], parseBase64Body),
    textTarget("parseBasicCredentials", "Basic NzpjaGVjaw==", parseBasicCredentials),
    textTarget("parseCustodian", `${"ab".repeat(32)}@one.example:7450,2`, parseCustodian),
    textTarget("parseTarget", `${"ab".repeat(32)}@one.example:7450#258`, parseTarget),
    textTarget("parseUser", "device:258", parseUser),
    textTarget("parseEther", "0.5 ETH", parseEther),
    textTarget("parseTime", "2027-02-28T08:00:00+01:00", parseTime),
    textTarget("parseAddress", account, (text) => parseAddress(text, "--to")),
    textTarget("parseCount", "16", (text) => parseCount(text, "--count", 1_000)),
    textTarget("parseHours", "mon-fri 08:00-18:00", parseHours),
    textTarget("parseDuration", "90m", (text) => parseDuration(text, "--for")),
    textTarget("parseInterfaces", "eth0,192.0.2.1", parseInterfaces),
    textTarget("parseLimits", "connections=9000", (text) => parseLimits([text], SERVER_LIMIT_RANGES)),
    textTarget("parseListen", "127.0.0.1:0", parseListen),
    textTarget("parseNetwork", "10.20.0.0/16", parseNetwork),
    textTarget("parseAcmeSettings", "192.0.2.53:53", (text) => parseAcmeSettings({ acmeResolvers: [text] })),
    textTarget("parseJson", '{"a": 1}', (text) => parseJson(text, "body")),
    textTarget("parseJws", Buffer.from(new AcmeClient().jws({ kid: "a" }, { b: 1 })).toString(), (text) =>
      parseJws(parseJson(text, "body")),
    ),
    textTarget("parseTokenFile", formatTokenFile({ place: { module: "m", token: "t", key: "k" }, name: "n" }), (text) =>
      parseTokenFile(bytes(text), "token.json"),
    ),
    textTarget("parseNetworkKey", formatNetworkKey(new Uint8Array(32)), (text) => parseNetworkKey(text, "swarm.key")),
    fuzzTarget(
      "parseProposal",
      [
        GRANT.format(grant),
        ADMISSION.format(admission),
        SUCCESSOR.format(successor),
        REKEY.format(rekey),
        RESIZE.format(resize),
        CANCELLATION.format(cancellation),
      ].map(bytes),
      (content) => parseProposal(new TextDecoder().decode(content)),
    ),
    textTarget("parseMember", JSON.stringify({ account, operator: hash }), (text) => parseMember(text, "member.json")),
    textTarget("parseRegistrar", JSON.stringify({ account, scopes: ["grp:city"], indexes: 5, expiry: 9 }), (text) =>
      parseRegistrar(text, "registrar.json"),
    ),
    textTarget("parseParameters", formatParameters(LOCAL_PARAMETERS), (text) =>
      parseParameters(text, "parameters.json"),
    ),
    textTarget("parseServedEnd", "p256-crl 1800000000", parseServedEnd),
    textTarget("decodeJoinToken", token, decodeJoinToken),
    fuzzTarget(
      "decodeTokenContent",
      [Uint8Array.from(Buffer.from(token.slice(8, -8).replaceAll(".", "-"), "base64url"))],
      decodeTokenContent,
    ),
    textTarget("decodeProvisioning", provisioning, (text) => decodeProvisioning(text, "a file")),
    fuzzTarget("decodeRecord", [Uint8Array.of(1, 1, ...new Uint8Array(65))], (content) => decodeRecord(content, 0)),
    // The server is untrusted: every response becomes a typed error, without other exceptions.
    fuzzTarget(
      "decodeError",
      [encodeError(new SwarmkeepError("m", { kind: "refused", code: "c", advice: "a", details: { next: 1 } }))],
      (content) => decodeError(403, undefined, content),
    ),
  ];
}
