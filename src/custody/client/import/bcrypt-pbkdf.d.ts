/** Types of the package `bcrypt-pbkdf`, which contains none. */
declare module "bcrypt-pbkdf" {
  const bcrypt: {
    /** Writes a key of `keyLength` bytes to `key`. Returns 0, or -1 for invalid arguments. */
    pbkdf(
      passphrase: Uint8Array,
      passphraseLength: number,
      salt: Uint8Array,
      saltLength: number,
      key: Uint8Array,
      keyLength: number,
      rounds: number,
    ): number;
  };
  export default bcrypt;
}
