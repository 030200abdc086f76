/** Random choices that depend only on a seed. */
import { hexlify } from "ethers";

import type { Randomness } from "../../../src/base/crypto/bytes.js";
import { seeded } from "../../base/crypto/ceremony-fixture.js";

export class Dice {
  readonly bytes: Randomness;

  constructor(seed: string) {
    this.bytes = seeded(seed);
  }

  below(limit: number): number {
    return Buffer.from(this.bytes(4)).readUInt32BE() % limit;
  }

  chance(percent: number): boolean {
    return this.below(100) < percent;
  }

  pick<T>(choices: readonly T[]): T {
    const choice = choices[this.below(choices.length)];
    if (choice === undefined) throw new Error("there is nothing to choose from");
    return choice;
  }

  shuffled<T>(items: readonly T[]): T[] {
    const rest = [...items];
    return items.flatMap(() => rest.splice(this.below(rest.length), 1));
  }

  word(): string {
    return hexlify(this.bytes(32));
  }

  /** Returns a secret key that is valid on both curves. */
  secret(): Uint8Array {
    return this.bytes(32).fill(1, 0, 1);
  }
}
