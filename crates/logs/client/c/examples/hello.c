/* Logs two records. The arguments are options, such as socket=/tmp/log.sock or spool=/tmp/spool.
 *
 *   make install-c
 *   cc crates/logs/client/c/examples/hello.c $(pkg-config --cflags --libs strobe-log) -o hello
 */
#include <strobe_log.h>

int main(int argc, char **argv) {
    char error[256];
    const char *fields[] = {"user", "alice", NULL};
    strobe_log *logger = strobe_log_open("hello", (const char *const *)argv + 1, error, sizeof error);
    if (!logger) {
        fprintf(stderr, "cannot set up logging: %s\n", error);
        return 1;
    }

    strobe_log_printf(logger, STROBE_LOG_INFO, NULL, "started with %d options", argc - 1);
    strobe_log_printf(logger, STROBE_LOG_WARN, fields, "order %d is not paid", 42);

    /* Returning from main flushes. */
    return 0;
}
