/* The two forms of signed statements: EIP-712 on the ledger, and COSE_Sign1 off it. */
#include "verify.h"

sk_keys sk_keys_read(sk_reader *reader) {
  const sk_bytes bls = sk_cbor_bytes(reader, 48, 48);
  return (sk_keys){bls, sk_cbor_bytes(reader, 32, 32)};
}

void sk_domain(const sk_port *port, const sk_place *place, uint8_t domain[32]) {
  uint8_t words[6 * 32];
  port->keccak256(
      SK_TEXT("EIP712Domain(string name,string version,uint256 chainId,address verifyingContract,bytes32 salt)"),
      words);
  port->keccak256(SK_TEXT("Swarmkeep"), words + 32);
  port->keccak256(SK_TEXT("1"), words + 64);
  sk_writer rest = {words + 96, 96, 0, false};
  sk_put_number(&rest, place->chain_id, 32);
  sk_put_number(&rest, 0, 12);
  sk_put(&rest, place->anchor);
  sk_put(&rest, place->mesh_id);
  port->keccak256(SK_ARRAY(words), domain);
}

void sk_statement_digest(const sk_port *port, const uint8_t domain[32], sk_bytes type, sk_bytes fields,
                         uint8_t digest[32]) {
  uint8_t words[7 * 32];
  port->keccak256(type, words);
  memcpy(words + 32, fields.data, fields.size);
  uint8_t message[2 + 2 * 32] = {0x19, 0x01};
  memcpy(message + 2, domain, 32);
  port->keccak256(SK_BYTES(words, 32 + fields.size), message + 34);
  port->keccak256(SK_ARRAY(message), digest);
}

sk_status sk_cose_decode(sk_bytes encoded, int64_t typ, int64_t alg, sk_bytes *payload, sk_bytes *signature) {
  sk_status status = SK_OK;
  sk_reader object = {encoded, &status};
  sk_require(&object, sk_skip(&object, COSE_SIGN1_START));
  sk_reader header = {sk_cbor_bytes(&object, 0, 1024), &status};
  sk_cbor_head(&object, CBOR_MAP, 0, 0);
  *payload = sk_cbor_bytes(&object, 0, encoded.size);
  *signature = sk_cbor_bytes(&object, 1, 1024);
  sk_end(&object);

  sk_cbor_head(&header, CBOR_MAP, 2, 2);
  sk_cbor_expect(&header, 1);
  const int64_t found_alg = sk_cbor_int(&header);
  sk_cbor_expect(&header, 16);
  const int64_t found_typ = (int64_t)sk_cbor_uint(&header);
  SK_TRY(sk_end(&header));
  return found_typ == typ && found_alg == alg ? SK_OK : SK_WRONG_KIND;
}

sk_status sk_cose_decode_either(sk_bytes encoded, int64_t typ, int64_t other, int64_t *alg, sk_bytes *payload,
                                sk_bytes *signature) {
  const sk_status status = sk_cose_decode(encoded, typ, COSE_EDDSA, payload, signature);
  *alg = status == SK_WRONG_KIND ? other : COSE_EDDSA;
  return status == SK_WRONG_KIND ? sk_cose_decode(encoded, typ, other, payload, signature) : status;
}

void sk_cose_put_header(sk_writer *writer, int64_t typ, int64_t alg) {
  uint8_t memory[16];
  sk_writer header = SK_WRITER(memory);
  sk_cbor_put_head(&header, CBOR_MAP, 2);
  sk_cbor_put_int(&header, 1);
  sk_cbor_put_int(&header, alg);
  sk_cbor_put_int(&header, 16);
  sk_cbor_put_int(&header, typ);
  sk_cbor_put_bytes(writer, sk_written(&header));
}

void sk_cose_put_prefix(sk_writer *writer, int64_t typ, int64_t alg, const uint8_t domain[32], size_t payload_size) {
  sk_cbor_put_head(writer, CBOR_ARRAY, 4);
  sk_cbor_put_text(writer, SK_TEXT("Signature1"));
  sk_cose_put_header(writer, typ, alg);
  sk_cbor_put_bytes(writer, SK_BYTES(domain, 32));
  sk_cbor_put_head(writer, CBOR_BYTES, payload_size);
}

bool sk_cose_is_signed(const sk_port *port, sk_bytes key, int64_t typ, const uint8_t domain[32], sk_bytes payload,
                       sk_bytes signature) {
  uint8_t memory[SK_COSE_PREFIX_LIMIT + SK_COMPACT_LIMIT];
  sk_writer message = SK_WRITER(memory);
  sk_cose_put_prefix(&message, typ, COSE_EDDSA, domain, payload.size);
  sk_put(&message, payload);
  return !message.is_full && key.size == 32 && signature.size == 64 &&
         port->verify_ed25519(key.data, sk_written(&message), signature.data);
}
