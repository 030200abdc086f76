/** Company chains under a company's root with a plain P-256 key, for tests without OpenSSL. */
import {
  type TbsFields,
  type X509Certificate,
  caExtensions,
  decodeX509Certificate,
  distinguishedName,
  encodeTbsCertificate,
  encodeX509Certificate,
  keyIdentifier,
} from "../../../../src/base/encoding/x509/x509.js";
import { type CompanyChain, createCompanyChain } from "../../../../src/ca/core/company/company-chain.js";
import { readCompanyCertificate } from "../../../../src/ca/core/company/company-path.js";
import { createRootCrl } from "../../../../src/ca/core/roots/root-crl.js";
import { type Holder, meshId, p256Holder, rootHolder } from "../fixtures.js";

export const companyHolder = p256Holder("company");
const COMPANY_NAME = distinguishedName("Company root");
const OWN_NAME = distinguishedName("Subordinate");

export interface CompanyTerms {
  readonly now: number;
  /** The roots to link; none for a removal. */
  readonly roots: readonly X509Certificate[];
  readonly sequence?: number;
  readonly lifetime?: number;
  /** The root key that the company certifies, and that signs the version. */
  readonly holder?: Pick<Holder, "key" | "sign">;
}

/** Signs a certificate with a P-256 key. */
async function certified(fields: Omit<TbsFields, "issuerKeyType">, by: Pick<Holder, "key" | "sign">) {
  const tbs = encodeTbsCertificate({ ...fields, issuerKeyType: by.key.type });
  return encodeX509Certificate(tbs, by.key.type, await by.sign(tbs));
}

export async function madeCompanyChain(terms: CompanyTerms): Promise<CompanyChain> {
  const { now, roots, sequence = 1, lifetime = 7_300 * 86_400, holder = rootHolder } = terms;
  const version = { meshId, sequence, time: now };
  if (roots.length === 0) return createCompanyChain({ ...version, path: [], links: [], crl: undefined }, holder.sign);
  const times = { notBefore: now - 600, notAfter: now + lifetime };
  const authority = ({ subject, key }: Pick<TbsFields, "subject" | "key">, length: number, issuer = COMPANY_NAME) => {
    const by = issuer === COMPANY_NAME ? companyHolder : holder;
    const extensions = caExtensions(key, length, keyIdentifier(by.key));
    return certified({ ...times, serial: Uint8Array.of(length, sequence), issuer, subject, key, extensions }, by);
  };
  const own = readCompanyCertificate(await authority({ subject: OWN_NAME, key: holder.key }, 2), "own");
  const root = readCompanyCertificate(await authority({ subject: COMPANY_NAME, key: companyHolder.key }, 3), "root");
  const links = await Promise.all(
    roots.map(async (one) => decodeX509Certificate(await authority(one, 1, OWN_NAME), "link")),
  );
  const list = { number: sequence, thisUpdate: times.notBefore, nextUpdate: times.notAfter, entries: [] };
  const crl = await createRootCrl(list, own, holder.sign);
  return createCompanyChain({ ...version, path: [own, root], links, crl }, holder.sign);
}
