/** An enrolled device, and four members with the real routes of joint shards. */
import type { SwarmkeepError } from "../../../../src/base/runtime/errors.js";
import { preSharedKeyIdentity } from "../../../../src/ca/core/pre-shared-key.js";
import { openSealedKeystore } from "../../../../src/ca/client/provisioning/keystore.js";
import { type Agent, type AgentOptions, createAgent } from "../../../../src/device/agent.js";
import type { SealingShards } from "../../../../src/device/sealing.js";
import { openDeviceStore } from "../../../../src/device/store.js";
import type { UseOptions } from "../../../../src/shards/client/key-user.js";
import { inMemory } from "../../../../src/shards/keys/deterministic-aead.js";
import { isSignedOnce } from "../../../../src/shards/keys/one-time-keys.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { meshId } from "../../../ca/core/fixtures.js";
import { withoutDiskSynchronisation } from "../../../savings.js";
import { JointMembers, type PostedVersion } from "../../../shards/joint/members.js";
import { PASSPHRASE, type TestDeviceOptions, makeDevice } from "../../device-fixture.js";
import { TestMesh, checks } from "../../mesh-fixture.js";

export const [INDEX, PERIOD, GRACE] = [257, 600, 7_200];
export const OFFLINE = { offline: true } as const;
export const DIGEST = new Uint8Array(64);

type Replace = (options: AgentOptions) => Partial<AgentOptions>;

/** Create it in a `describe`, and call `bring` in each test. */
export class JointWorld {
  mesh!: TestMesh;
  members!: JointMembers;
  path!: string;
  agent!: Agent;
  shards!: SealingShards;
  /** The codes of the agents' warnings. */
  warnings: string[] = [];
  readonly #agents: Agent[] = [];

  constructor() {
    withoutDiskSynchronisation();
    beforeEach(async () => {
      this.mesh = await TestMesh.create(4);
      this.members = await JointMembers.start(this.mesh);
      this.warnings = [];
    });
    afterEach(() => Promise.all([this.stop(), this.members.close()]));
    after(removeScratchFolders);
  }

  /** Posts a version with two one-time keys in each of four turns. */
  post(changes: PostedVersion = {}): number {
    return this.members.post({ periodSeconds: PERIOD, graceSeconds: GRACE, oneTimeKeys: 2, ...changes });
  }

  async bring(version: PostedVersion = {}, options: TestDeviceOptions = {}): Promise<void> {
    const { secret } = options;
    if (secret?.kind === "pre-shared-key")
      this.mesh.sharePreSharedKey(preSharedKeyIdentity(meshId, INDEX), secret.preSharedKey);
    const made = await makeDevice(this.mesh, options);
    await made.agent.close();
    this.path = made.path;
    await this.restart();
    await this.agent.adoptBundle(this.mesh.bundle);
    await this.agent.enrol();
    this.post(version);
  }

  async openAgent(isShared: boolean, replace?: Replace): Promise<Agent> {
    const store = await openDeviceStore(this.path, { isShared });
    const keystore = await openSealedKeystore(store.folder, PASSPHRASE);
    const { transport, clock } = this.mesh;
    const onWarning = ({ code }: SwarmkeepError): void => void this.warnings.push(code);
    const options = { store, keystore, transport, clock, checks, onWarning, random: () => 0.5 };
    const agent = await createAgent({ ...options, ...replace?.(options) });
    this.#agents.push(agent);
    return agent;
  }

  async stop(): Promise<void> {
    for (const agent of this.#agents.splice(0)) await agent.close();
  }

  async restart(replace?: Replace): Promise<void> {
    await this.stop();
    this.agent = await this.openAgent(false, replace);
    this.shards = await this.agent.shards();
  }

  pass(seconds: number): void {
    this.mesh.clock.milliseconds += 1_000 * seconds;
  }

  /** Returns "period/turn/index" of a valid signature. */
  async sign(options?: UseOptions, shards = this.shards): Promise<string> {
    const { signature, root, period, turn } = await shards.signOnce(DIGEST, options);
    return isSignedOnce(signature, root, DIGEST) ? `${period}/${turn}/${signature.index}` : "invalid";
  }

  async seal(text: string, options?: UseOptions, shards = this.shards): Promise<Buffer> {
    const sealed: Uint8Array[] = [];
    const write = async (pieces: AsyncIterable<Uint8Array>): Promise<void> => {
      for await (const piece of pieces) sealed.push(Buffer.from(piece));
    };
    await shards.seal(inMemory(Buffer.from(text)), write, options);
    return Buffer.concat(sealed);
  }

  async open(sealed: Uint8Array, options: UseOptions = OFFLINE): Promise<string> {
    let text = "";
    for await (const piece of (await this.shards.open([sealed], options)).pieces) text += Buffer.from(piece).toString();
    return text;
  }
}
