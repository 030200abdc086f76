/** Errors for the members of `DeviceTls` with which a server admitted every device of the mesh. */
import { SwarmkeepError } from "../../base/runtime/errors.js";

/** Keeps the members out of the class's type, so that the compiler reports their use too. */
export function refuseRemovedMembers(prototype: object): void {
  for (const name of ["serverOptions", "context"]) {
    Object.defineProperty(prototype, name, {
      get(): never {
        throw new SwarmkeepError(`DeviceTls.${name} was removed, since it admitted every device of the mesh`, {
          kind: "usage",
          code: "tls-member-removed",
          advice: "Use `tls.protect(createServer(handler))` for a server, and `tls.connect` for a client.",
        });
      },
    });
  }
}
