/** The schema for the addresses of a mesh's contracts in stored JSON. */
import * as v from "../base/encoding/schema.js";
import { CONTRACT_NAMES, type MeshAddresses } from "./contracts.js";

/** Further addresses, such as that of the key directory, are kept. */
export const MESH_ADDRESSES: v.Schema<MeshAddresses> = v.looseObject(v.each(CONTRACT_NAMES, v.string()));
