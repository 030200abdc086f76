/** Join tokens for the test mesh. */
import { proofOfCode } from "../../../src/ca/client/provisioning/code-proof.js";
import type { JoinToken } from "../../../src/ca/client/provisioning/join-token.js";
import type { DeviceSecret } from "../../../src/ca/client/provisioning/keystore.js";
import { nextBundle } from "../../../src/ca/core/next-bundle.js";
import { hashOfCode } from "../../../src/ca/core/enrolment-codes.js";
import { NO_KEY, firstBootCode, firstBootKeyHash } from "../../../src/ca/core/first-boot.js";
import { ManifestTree, manifestLeaf } from "../../../src/ca/core/manifest.js";
import { makeCode } from "../../../src/fleet/enrolment-code.js";
import { keySecret } from "../device-fixture.js";
import { type TestMesh, checks } from "../mesh-fixture.js";

export const TOKEN_SECONDS = 600;

export function listedToken(mesh: TestMesh, secret: DeviceSecret = keySecret()): JoinToken {
  const own = mesh.provision(secret, { validators: mesh.validators.map(({ endpoint }) => endpoint) });
  const { generation, keys, former } = nextBundle(undefined, mesh.bundle, { ...own, now: "unknown" }, checks).trust;
  const provisioning = { ...own, groupKeys: { generation, keys, ...(former && { former }) } };
  return { serialNumber: "SN-1", issued: Math.floor(mesh.clock.now() / 1000), code: null, provisioning };
}

/** Returns a token with a code, which cancels the mesh's earlier code. */
export function tokenWithCode(mesh: TestMesh, index = 257): JoinToken {
  const { provisioning, ...token } = listedToken(mesh);
  const leaf = { ...provisioning.enrolment, key: NO_KEY };
  const tree = new ManifestTree(Buffer.concat([0, 1, 2].map((i) => manifestLeaf({ ...leaf, index: leaf.base + i }))));
  mesh.addBatch(tree.root(), leaf.base);
  const code = { characters: firstBootCode(index, makeCode()), expires: token.issued + TOKEN_SECONDS };
  const { ticket, signer } = proofOfCode(provisioning.meshId, code.characters);
  const hashes = { codeHash: hashOfCode(ticket), keyHash: firstBootKeyHash(code.expires, signer.key) };
  mesh.findCode = (_, given) =>
    given === ticket && mesh.clock.now() < 1000 * code.expires
      ? { ...hashes, index, deviceClass: leaf.deviceClass, scope: provisioning.scope }
      : undefined;
  const enrolment = { ...leaf, root: tree.root(), path: tree.path(0) };
  return { ...token, code, provisioning: { ...provisioning, index, enrolment, firstBoot: true } };
}
