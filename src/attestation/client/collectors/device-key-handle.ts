/** Persistent handle of a device's key in its TPM. Messages name it without loading the code for TPMs. */
export const DEVICE_KEY_HANDLE = "0x81010a7f";
