/* mbed TLS expects this header from the platform, and defines its errors itself. */
