/** The thief of one validator's folder in a running mesh of `up`, who calls the other members with its TLS key. */
import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { fromHex0x } from "../../src/base/encoding/hex.js";
import { createClient } from "../../src/base/net/client.js";
import { parseEndpoint } from "../../src/base/net/endpoint.js";
import { type TlsIdentity, tlsIdentity } from "../../src/base/net/tls-identity.js";
import { readMeshFile } from "../../src/base/runtime/mesh-file.js";
import { openSealer } from "../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { generateDeviceKey, softwareIdentity } from "../../src/ca/client/provisioning/identity.js";
import { makeCertificateRequest } from "../../src/ca/core/x509/csr-proofs.js";
import { openMeshLedger } from "../../src/committee/client/ledger.js";
import { PATH } from "../../src/committee/core/api.js";
import { FROST_KIND, encodeFrostCommitRequest } from "../../src/committee/core/member-messages.js";
import { encodeRepairRequest } from "../../src/committee/core/repair.js";
import { type EstProof, encodeEstRequest } from "../../src/est/core/est-request.js";
import { codeOf } from "../errors.js";

/** Each request resolves with the other members' error codes, or `done` for a member that agrees. */
export interface StolenValidator {
  readonly tls: TlsIdentity;
  /** The committee's certificate for `tls`, in DER. */
  readonly certificate: Uint8Array;
  /** Forwards a device's handshake as the proof for a key of the thief's. @param now seconds since 1970 */
  forward(proof: Pick<EstProof, "certificate" | "handshake">, now: number): Promise<unknown[]>;
  askForShare(): Promise<unknown[]>;
}

async function readOffice(folder: string) {
  const ledger = await openMeshLedger(await readMeshFile(join(folder, "operator", "mesh.json")));
  try {
    const { committee, ceremony } = await ledger.contracts.groupKeys.office();
    const members = [1, 2, 3, 4].map(async (number) => {
      const text = await readFile(join(folder, "validators", String(number), "member.json"), "utf8");
      const { account } = JSON.parse(text) as { account: string };
      const { endpoint, tlsPin } = await ledger.contracts.registry.validator(account);
      return { endpoint, tlsPin, seat: committee.indexOf(account) + 1 };
    });
    return { ceremony: Number(ceremony), members: await Promise.all(members) };
  } finally {
    ledger.close();
  }
}

/** Steals validator 4. @param folder the data folder of `up` */
export async function stealValidator(folder: string): Promise<StolenValidator> {
  const file = (name: string): string => join(folder, "validators", "4", name);
  const sealer = await openSealer(file("kdf.json"), (await readFile(join(folder, "passphrase"), "utf8")).trim());
  const tls = await tlsIdentity(await sealer.read(file("tls.sealed"), "TLS key"));
  const certificate = await readFile(file("validator.der"));
  const parameters = await readFile(join(folder, "operator", "mesh-parameters.json"), "utf8");
  const { certificatePeriodSeconds } = JSON.parse(parameters) as { certificatePeriodSeconds: number };
  const { ceremony, members } = await readOffice(folder);
  const [others, seat] = [members.slice(0, 3), members[3]?.seat ?? 0];

  const ask = (path: string, body: Uint8Array): Promise<unknown[]> =>
    Promise.all(
      others.map(({ endpoint, tlsPin }) => {
        const client = createClient({
          isDirect: true,
          endpoint: parseEndpoint(endpoint),
          trust: { kind: "pin", pin: fromHex0x(tlsPin) },
          credentials: () => ({ key: tls.key, chain: [certificate] }),
        });
        return codeOf(client.request({ method: "POST", path, body }).finally(() => client.close()));
      }),
    );
  return {
    tls,
    certificate,
    async forward(proof, now) {
      const { key, sign } = softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519));
      const csr = await makeCertificateRequest({ commonName: "thief", key }, sign);
      const slot = { period: Math.floor(now / certificatePeriodSeconds), k: 1, notBefore: now };
      const request = encodeEstRequest({ ...slot, ...proof, csr });
      return ask(PATH.frostCommit, encodeFrostCommitRequest({ kind: FROST_KIND.est, number: 0, seat, request }));
    },
    askForShare() {
      const helpers = others.map((one) => one.seat).toSorted((a, b) => a - b);
      return ask(PATH.repairCommit, encodeRepairRequest({ ceremony, late: seat, helpers, nonce: randomBytes(16) }));
    },
  };
}
