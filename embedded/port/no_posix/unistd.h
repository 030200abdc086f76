/* libsodium's utils.c includes this header but uses nothing of it. Small C libraries, such as Zephyr's own, lack it. */
