/** Keys of the kinds `p256` and `secp256k1` with custodians on loopback: signatures, policies, faults and repair. */
import { createHash, verify } from "node:crypto";
import { join } from "node:path";

import { expect } from "chai";

import { type KeyRecord, ecdsaPublicKey } from "../../../src/custody/core/record.js";
import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { isRecoverable, publicKeyObject, signMessage } from "../../../src/custody/client/signatures.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";

const MESSAGE = new TextEncoder().encode("a message");
const DIGEST = new Uint8Array(createHash("sha256").update(MESSAGE).digest());

/** OpenSSL is the judge. */
function isValid(record: KeyRecord, signature: Uint8Array, message = MESSAGE): boolean {
  return verify("sha256", message, { key: publicKeyObject(record), dsaEncoding: "ieee-p1363" }, signature);
}

describe("custodians of an ECDSA key", function () {
  this.timeout(180_000);
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let user: Uint8Array;

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    user = client.folder.identity.pin;
    servers = await startCustodians(path, 4, [client.pin]);
  });
  after(async () => {
    client.close();
    for (const server of servers) await server.stop();
    await removeScratchFolders();
  });

  for (const kind of ["p256", "secp256k1"] as const) {
    it(`sign on ${kind} with any three of four, also after a restart and a refresh`, async () => {
      const first = await createKey(client, kind, { ...newKey(servers, 2, user), kind });
      const signature = await signMessage(client.custodians, first, MESSAGE);
      expect(isValid(first, signature)).to.equal(true);
      const record = await rotateKey(client, kind, { without: [] });
      expect(ecdsaPublicKey(record)).to.deep.equal(ecdsaPublicKey(first));
      const nonces = new Set<string>();
      for (const away of servers) {
        await away.stop();
        const signed = await client.custodians.signEcdsa(record, { digest: DIGEST });
        await away.start();
        expect(isValid(first, signed.signature) && isRecoverable(record, DIGEST, signed)).to.equal(true);
        nonces.add(signed.signature.subarray(0, 32).join());
      }
      expect(nonces.size).to.equal(4);
      expect(await codeOf(client.custodians.sign(record, MESSAGE))).to.equal("custody-kind");
    });
  }
});
