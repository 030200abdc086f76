/** Recognises columns by their headings, in the languages of most factories. */
import type { Label } from "./labels.js";

/** The meaning of a column. `index` is used only when importing into an existing batch. */
export type Role = Label | "key" | "index";
export const ROLES: readonly Role[] = ["key", "serial", "mac", "name", "index"];

/** Patterns that match each role's normalised headings, the most reliable first. */
const PATTERNS: Readonly<Record<Role, readonly RegExp[]>> = {
  serial: [
    /^((device|unit|product) )?(serial ?(number|num|no|nr|id)?|s ?n|ser no)$/,
    /^(serien ?(nummer|nr)|(numero|num|no|n) (de |di )?serie|seriennr|serienummer|numer seryjny|серииныи номер|序列号|序號|シリアル(番号)?|製造番号|일련 ?번호)$/,
    /^(?!.*\b(cert|certificate|port|baud)\b).*\bserial\b|^(device|unit|asset) ?(id|tag|number|no)$/,
  ],
  mac: [
    /^(device )?(mac ?(address|addr|adresse|id|地址|アドレス)?|(adresse|direccion|indirizzo) mac|mac адрес)$/,
    /\bmac\b|^(dev ?)?eui ?(48|64)?$|^(hw|hardware) ?addr(ess)?$/,
  ],
  name: [
    /^((device|friendly|display) ?)?name$/,
    /^(host ?name|label|gerate ?name|bezeichnung|nom|nombre|nome|naam|nazwa|имя|название|名称|设备名称|名前|이름)$/,
  ],
  key: [
    /^((device|identity|factory|public|pub|ed25519|p ?256|ecc?) ?){0,3}(key|spki|csr|cert|certificate|certificate request)( ?(hex|base ?64|b64|pem|der))?$/,
    /\bpub(lic)? ?key\b|\bcsr\b|schl(u|ue)ssel$|^cle( publique)?$|^(clave|chiave|chave)\b|sleutel$|ключ$|公開鍵|公钥|공개 ?키/,
  ],
  index: [/^(device )?index$/],
};
const SECRET =
  /^private$|\b(priv(ate)? ?key|privater schl\w+|secret|psk|pre ?shared|password|passphrase|seed|(app|nwk) ?s? ?key)\b/;
/** Codes and keys in the lists of SIM cards. A heading such as `GPIO pin` or `pin count` names no secret. */
const SIM_SECRET =
  /\bpuk\d?\b|^((e? ?sim|card|device|default|admin|user|pairing|wps|setup|initial|ble|bluetooth|code) )*(pin|adm|ki|kic|opc|o pc|pass ?code) ?\d?( ?(code|key|number|no|sim))?$/;
/** Numbers of cellular devices. The modem's number comes first, because a SIM card can move to another device. */
const CELLULAR = [/^((device|modem) )?imei ?1?( (number|no))?$/, /^(sim )?icc ?id( (number|no))?$/];
const IDENTIFIER = /\b(id|uid|uuid|guid|identifier|kennung)$/;
const DIGEST =
  /\b(hash|sha ?\d*|digest|checksum|fingerprint|thumbprint|signature(?!.* (pub)?key)|token|key id|url|file|path)\b/;

/** Normalises a heading: lower case, without accents, bracketed remarks and punctuation. */
function wordsOf(heading: string): string {
  return heading
    .slice(0, 100)
    .replace(/(\p{Ll})(\p{Lu})/gu, "$1 $2")
    .normalize("NFKD")
    .replace(/[\u0300-\u036f]|(?<=.)[([].*[)\]]/g, "")
    .normalize("NFC")
    .toLowerCase()
    .replace(/[^\p{L}\p{N}]+/gu, " ")
    .trim();
}

export const CERTAIN = 3;

/** Returns how surely a heading names a role, from 0 for not at all to `CERTAIN`. */
export function certaintyOf(role: Role, heading: string): number {
  // A separator within the heading means that the line was split with the wrong CSV dialect.
  if (heading.length > 60 || /[,;|\t]/.test(heading.replace(/\(.*\)/, ""))) return 0;
  const words = wordsOf(heading);
  const rank = PATTERNS[role].findIndex((pattern) => pattern.test(words));
  return rank === -1 || (role === "key" && namesNoKey(heading)) ? 0 : CERTAIN - rank;
}

export const namesSecret = (heading: string): boolean => [SECRET, SIM_SECRET].some((one) => one.test(wordsOf(heading)));

/**
 * Returns the column of an IMEI, or else of an ICCID. It is the serial number in a list that has no other identifier.
 */
export function cellularColumn(headings: readonly string[]): number | undefined {
  const words = headings.map(wordsOf);
  return CELLULAR.map((pattern) => words.findIndex((one) => pattern.test(one))).find((column) => column !== -1);
}

/** Whether a heading names an identifier without a role, such as `certificateId`. */
export const namesIdentifier = (heading: string): boolean => IDENTIFIER.test(wordsOf(heading));

/** Whether a heading names another role or an identifier. */
export function namesOther(role: Role, heading: string): boolean {
  if (certaintyOf(role, heading) > 0) return false;
  return namesIdentifier(heading) || ROLES.some((other) => certaintyOf(other, heading) > 0);
}

/** Whether a heading has a word for keys anywhere, such as `Ed25519 (hex)`. */
export const mentionsKey = (heading: string): boolean =>
  /key|pub|ed25519|p-?256|schl(ü|ue)ssel|clé|clave|chiave|chave|sleutel|\bcsr\b|\bpem\b|ключ|鍵|钥/iu.test(heading);

/** Whether a heading names values that only resemble public keys. */
export const namesNoKey = (heading: string): boolean => namesSecret(heading) || DIGEST.test(wordsOf(heading));

export const isSameHeading = (one: string, other: string): boolean =>
  one.toLowerCase() === other.trim().normalize("NFC").toLowerCase();
