/*
 * Compiles blst's portable C, for firmware. That code has only limbs of 32 bits, but blst chooses 64 bits whenever it
 * sees x86-64 or AArch64. Its assembly for these uses vector registers, which many kernels do not save.
 * firmware.cmake compiles this file as one of blst's.
 */

/* These are all the headers that blst takes from the C library, and they have to see the true processor. */
#include <stddef.h>
#if __STDC_HOSTED__
#include <stdlib.h>
#endif

#undef __x86_64__
#undef __aarch64__
#define __BLST_NO_ASM__   /* NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
#define __BLST_PORTABLE__ /* NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
#define __BLST_NO_CPUID__ /* NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
#include "server.c"       /* NOLINT(bugprone-suspicious-include) */
