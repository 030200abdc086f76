/** Bundles that an adversary can make with one stolen secret, and all that the mesh has published. */
import { decodeX509Certificate } from "../../../../src/base/encoding/x509/x509.js";
import { type MeshFacts, createCrossCertificate } from "../../../../src/base/encoding/x509/x509-root.js";
import { type TrustBundle, decodeBundle, encodeBundle } from "../../../../src/ca/core/bundle.js";
import { renewedCertificate } from "../../../../src/ca/core/roots/root-steps.js";
import { NOW, externalAad, facts, seed } from "../fixtures.js";
import { type TestRoot, YEAR, cross, group, link, step, testRoot } from "../roots/root-world.js";
import { type Group, type ServedMesh, committeeListBy } from "./served-mesh.js";

export interface Forged {
  readonly bundle: Uint8Array;
  /** The keys that the adversary wants the verifier to accept. */
  readonly signer: Group;
}

export interface Forgery {
  /** Completes "refuses ...". */
  readonly title: string;
  /** The mesh's history before the verifier gets its bundle or delivery. */
  readonly before?: (mesh: ServedMesh) => Promise<unknown>;
  /** The mesh's history afterwards, which the verifier has missed. */
  readonly missed?: (mesh: ServedMesh) => Promise<unknown>;
  readonly forge: (mesh: ServedMesh) => Promise<Forged>;
  /** Codes of the refusal, which depend on what a verifier checks first. */
  readonly codes: readonly string[];
  /** Whether the bundle's newest keys and committee list are the true ones. */
  readonly hasTrueKeys?: boolean;
  /** Whether a validator could serve such a bundle, so that only the use of the signer's keys can be refused. */
  readonly isPlausible?: boolean;
}

const thief = (generation: number): Group => group(generation, "thief");
const replaceStolen = async ({ world }: ServedMesh) => world.replace(await testRoot("second", 40), 0);
const rekey = (mesh: ServedMesh): Promise<void> => mesh.rekey();

/** Changes a bundle, and adds the committee list of a tick that the true mesh will not reach. */
function by(signer: Group, bundle: Uint8Array, changes: Partial<TrustBundle> = {}): Forged {
  const committeeList = committeeListBy(signer, 1_000_000);
  return { signer, bundle: encodeBundle({ ...decodeBundle(bundle), ...changes, committeeList }) };
}

/** Changes the newest true bundle, and keeps its committee list. */
async function altered(mesh: ServedMesh, signer: Group, changes: Partial<TrustBundle>): Promise<Forged> {
  return { signer, bundle: encodeBundle({ ...decodeBundle(await mesh.bundle()), ...changes }) };
}

export function crossWith({ certificate: root, sign }: TestRoot, changes: Partial<MeshFacts>): Promise<Uint8Array> {
  return createCrossCertificate({
    ...decodeX509Certificate(root, "root"),
    root,
    facts: { ...facts, ...changes },
    sign,
  });
}

/** Uses only the content of the spare's folder: its key, and the first root's signature that names it. */
async function bySpare({ world }: ServedMesh, signer: Group, groups: Group[]): Promise<Uint8Array> {
  const spare = await testRoot("spare", 40);
  return world.forge([step(world.first, spare, 1, externalAad, true)], spare, signer, groups);
}

async function ownKeys({ world }: ServedMesh, ...groups: Group[]): Promise<Forged> {
  const crossCertificates = await Promise.all(groups.map((one) => cross(world.first, one)));
  return by(groups.at(-1) as Group, await world.bundle(false), { crossCertificates });
}

async function ownRoot({ world }: ServedMesh, signer: Group, groups: Group[]): Promise<Uint8Array> {
  const root = await testRoot("thief", 40);
  return world.forge([step(world.first, root)], root, signer, groups);
}

/** A history that begins at a root of the adversary, which names the true first root as its successor. */
export async function ownAncestor(mesh: ServedMesh, signer: Group, groups: Group[]): Promise<Forged> {
  const { first } = mesh.world;
  const root = await testRoot("thief", 40);
  return withTrueList(mesh, await mesh.world.forge([step(root, first)], first, signer, groups, [], root));
}

/** Puts the true committee list into a forged bundle. */
async function withTrueList(mesh: ServedMesh, bundle: Uint8Array): Promise<Forged> {
  const { committeeList } = decodeBundle(await mesh.bundle());
  return { signer: mesh.group, bundle: encodeBundle({ ...decodeBundle(bundle), committeeList }) };
}

export const FORGERIES: readonly Forgery[] = [
  {
    title: "other keys that the root key certifies for the known generation",
    forge: (mesh) => ownKeys(mesh, thief(1)),
    codes: ["wrong-mesh"],
  },
  {
    title: "a recovery that the root key invents",
    forge: (mesh) => ownKeys(mesh, group(1), thief(2)),
    codes: ["wrong-mesh"],
  },
  {
    title: "a successor that the root key names alone",
    forge: async (mesh) => by(thief(1), await ownRoot(mesh, thief(1), [thief(1)])),
    codes: ["wrong-mesh"],
  },
  {
    title: "a successor of the root key that an invented earlier generation confirms",
    forge: async (mesh) => withTrueList(mesh, await ownRoot(mesh, thief(0), [thief(0), group(1)])),
    codes: ["root-forged", "wrong-mesh"],
    hasTrueKeys: true,
  },
  {
    title: "a renewal by the root key that an invented earlier generation confirms",
    async forge(mesh) {
      const { first } = mesh.world;
      const certificate = await renewedCertificate(mesh.world.roots.first, NOW + 90 * YEAR, first.sign);
      const steps = [{ certificate, isSpare: false, signature: null }];
      return withTrueList(mesh, await mesh.world.forge(steps, first, thief(0), [thief(0), group(1)]));
    },
    codes: ["root-forged"],
    hasTrueKeys: true,
  },
  {
    title: "an ancestor of the root that an invented earlier generation confirms",
    forge: (mesh) => ownAncestor(mesh, thief(0), [thief(0), group(1)]),
    codes: ["root-forged"],
    hasTrueKeys: true,
  },
  {
    title: "an ancestor of the root that retired group keys confirm",
    before: rekey,
    forge: (mesh) => ownAncestor(mesh, group(1), [group(1), group(2)]),
    codes: ["root-forged"],
    hasTrueKeys: true,
  },
  {
    title: "previous keys that the root key invents for a handover",
    async forge(mesh) {
      const crossCertificates = await Promise.all([thief(0), group(1)].map((one) => cross(mesh.world.first, one)));
      return altered(mesh, thief(0), { crossCertificates, successions: [link(thief(0), group(1))] });
    },
    codes: ["generation-old", "bad-signature", "wrong-mesh"],
    hasTrueKeys: true,
  },
  {
    title: "invented previous keys of a generation that the root has not certified",
    before: (mesh) => mesh.rekey({ isCertified: false }),
    async forge(mesh) {
      const crossCertificates = [await cross(mesh.world.first, thief(1))];
      return altered(mesh, thief(1), { crossCertificates, successions: [link(thief(1), group(2))] });
    },
    codes: ["wrong-mesh"],
    hasTrueKeys: true,
  },
  ...(["registry", "revocationList"] as const).map((contract) => ({
    title: `another ${contract === "registry" ? "registry" : "revocation list"} that the root key certifies for the true keys`,
    async forge(mesh: ServedMesh) {
      const wrong = await crossWith(mesh.world.first, { keys: mesh.group.keys, [contract]: seed("other").slice(12) });
      return altered(mesh, mesh.group, { crossCertificates: [wrong] });
    },
    codes: ["wrong-mesh"],
    hasTrueKeys: true,
  })),
  {
    title: "a mesh with another id that the root key certifies",
    async forge({ world }) {
      const crossCertificates = [await crossWith(world.first, { keys: thief(1).keys, meshId: seed("other") })];
      const bundle = encodeBundle({ root: world.first.certificate, crossCertificates, committeeList: undefined });
      return { signer: thief(1), bundle };
    },
    codes: ["wrong-mesh"],
  },
  {
    title: "the spare key alone",
    forge: async (mesh) => by(thief(1), await bySpare(mesh, thief(1), [thief(1)])),
    codes: ["wrong-mesh"],
  },
  {
    title: "the spare key with the true group keys and an invented earlier generation",
    forge: async (mesh) => withTrueList(mesh, await bySpare(mesh, thief(0), [thief(0), group(1)])),
    codes: ["root-forged", "wrong-mesh"],
    hasTrueKeys: true,
  },
  {
    title: "a void spare key",
    before: replaceStolen,
    forge: async (mesh) => by(thief(1), await bySpare(mesh, thief(1), [thief(1)])),
    codes: ["root-old", "wrong-mesh"],
  },
  {
    title: "a void spare key after a replacement that it has missed",
    missed: replaceStolen,
    forge: async (mesh) => by(thief(1), await bySpare(mesh, thief(1), [thief(1)])),
    codes: ["wrong-mesh"],
  },
  {
    title: "a replaced root key",
    before: replaceStolen,
    forge: (mesh) => ownKeys(mesh, group(1), thief(2)),
    codes: ["root-old", "wrong-mesh"],
  },
  {
    title: "a replaced root key after a replacement that it has missed",
    missed: replaceStolen,
    forge: (mesh) => ownKeys(mesh, group(1), thief(2)),
    codes: ["wrong-mesh"],
  },
  {
    title: "retired group keys with their old bundle",
    before: rekey,
    forge: (mesh) => ownKeys(mesh, group(1)),
    codes: ["generation-old"],
  },
  {
    title: "other successors that retired group keys sign",
    before: rekey,
    async forge(mesh) {
      const successions = [link(group(1), thief(2)), link(thief(2), thief(3))];
      return by(thief(3), (await ownKeys(mesh, group(1))).bundle, { successions });
    },
    codes: ["wrong-mesh"],
  },
  {
    title: "a handover with which stolen group keys outlive their recovery",
    before: (mesh) => mesh.recover(),
    async forge(mesh) {
      return altered(mesh, group(1), { successions: [link(group(1), group(2), NOW + YEAR)] });
    },
    codes: ["generation-old", "bad-signature", "wrong-mesh"],
    hasTrueKeys: true,
  },
  {
    title: "a handover to the true keys that retired keys postpone for decades",
    missed: rekey,
    forge: (mesh) => altered(mesh, group(1), { successions: [link(group(1), group(2), NOW + 95 * YEAR)] }),
    codes: ["wrong-mesh"],
    hasTrueKeys: true,
  },
  {
    title: "retired group keys whose certificate is the only one left in a true bundle",
    before: rekey,
    missed: rekey,
    forge: async (mesh) => altered(mesh, group(1), { crossCertificates: [await cross(mesh.world.first, group(1))] }),
    // A head names no generation, so its signature fails instead.
    codes: ["generation-old", "bad-signature"],
    isPlausible: true,
  },
  {
    title: "keys that the root key certifies as the ancestors of the true ones",
    before: rekey,
    async forge(mesh) {
      const successions = [link(thief(0), group(1)), link(group(1), group(2))];
      return altered(mesh, thief(0), { crossCertificates: [await cross(mesh.world.first, thief(0))], successions });
    },
    // A head names no generation, so its signature fails instead.
    codes: ["generation-old", "bad-signature"],
    isPlausible: true,
  },
  {
    title: "the spare key together with retired group keys",
    before: rekey,
    forge: async (mesh) => withTrueList(mesh, await bySpare(mesh, group(1), [group(1), group(2)])),
    codes: ["root-forged", "wrong-mesh"],
    hasTrueKeys: true,
  },
];
