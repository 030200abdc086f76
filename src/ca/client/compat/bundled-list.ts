/** Validators before 0.5.0 serve the committee list only within the trust bundle. */
import { MAXIMUM_BUNDLE_LENGTH, decodeBundle } from "../../core/bundle.js";
import { CA_PATH } from "../../core/paths.js";
import { type Contact, fetchFrom } from "../swarm-signature.js";

/** Returns the unverified committee list of the bundle without the root history, which is the smaller one. */
export async function bundledList(contact: Contact): Promise<Uint8Array | undefined> {
  return decodeBundle(await fetchFrom(contact, CA_PATH.bundle, MAXIMUM_BUNDLE_LENGTH)).committeeList;
}
