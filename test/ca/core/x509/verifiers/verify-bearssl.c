/* verify-bearssl ROOT LEAF ISSUER: prints "accepted" or the error code of BearSSL for three files in DER. */
#include <bearssl.h>
#include <stdio.h>
#include <string.h>

static unsigned char content[8192], subject[sizeof content];
static br_x509_trust_anchor root = {.dn = {subject, 0}, .flags = BR_X509_TA_CA};

static size_t load(const char *path) { return fread(content, 1, sizeof content, fopen(path, "rb")); }

static void extend_subject(void *unused, const void *part, size_t length) {
  memcpy(subject + root.dn.len, part, length);
  root.dn.len += length;
}

int main(int count, char **file) {
  br_x509_decoder_context decoder;
  br_x509_decoder_init(&decoder, extend_subject, NULL);
  br_x509_decoder_push(&decoder, content, load(file[1]));
  root.pkey = *br_x509_decoder_get_pkey(&decoder);

  br_x509_minimal_context context;
  br_x509_minimal_init_full(&context, &root, 1);
  const br_x509_class **engine = &context.vtable;
  (*engine)->start_chain(engine, NULL);
  for (int i = 2; i < count; i++) {
    size_t length = load(file[i]);
    (*engine)->start_cert(engine, length);
    (*engine)->append(engine, content, length);
    (*engine)->end_cert(engine);
  }
  unsigned code = (*engine)->end_chain(engine);
  if (code == 0) puts("accepted");
  else printf("error %u\n", code);
}
