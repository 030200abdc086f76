/* mbed TLS expects this header and error.h from the platform, and has the same declarations. */
#include "psa_crypto_its.h"
