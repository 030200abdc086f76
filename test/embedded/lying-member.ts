/** Lets a validator of `up` lie to small devices, with its real share and TLS key. `lies.mjs` has the lies. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export class LyingMember {
  /** The variables with which `up` has to be started. */
  readonly environment: Readonly<Record<string, string>>;
  readonly #file: string;

  /** @param mesh the data folder of `up` */
  constructor(mesh: string, validator: number) {
    this.#file = `${mesh}.lies`;
    this.environment = {
      NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --import ${new URL("lies.mjs", import.meta.url).href}`,
      LIAR_FOLDER: join(mesh, "validators", String(validator)),
      LIES_FILE: this.#file,
    };
  }

  /** The names of its lies since `begin`. */
  get lies(): string[] {
    return readFileSync(this.#file, "utf8").split("\n").filter(Boolean);
  }

  begin(): void {
    writeFileSync(this.#file, "");
  }

  end(): void {
    rmSync(this.#file, { force: true });
  }
}
