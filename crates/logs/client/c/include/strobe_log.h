/* Sends a program's log records to Strobe. For C99 and C++11 or later; docs/logs/client.md is the manual.
 *
 * Link with -lstrobe_log_c, or use pkg-config strobe-log. The static library also needs -lpthread -ldl -lm, and a
 * plugin that contains it needs -Wl,-z,nodelete, because the library's threads can outlive a dlclose().
 *
 * Any number of threads may use one logger. It may be used in a child after fork(). A NULL logger is allowed
 * everywhere: it logs nothing, and its flush is STROBE_LOG_INCOMPLETE. No function keeps a pointer that it was given.
 * A call must not be left by pthread_cancel() or siglongjmp().
 *
 * SPDX-License-Identifier: Apache-2.0
 */
#ifndef STROBE_LOG_H
#define STROBE_LOG_H

#include <errno.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct strobe_log strobe_log;

/* Levels. A full buffer drops the low ones first. */
enum {
    STROBE_LOG_TRACE = 1,
    STROBE_LOG_DEBUG = 2,
    STROBE_LOG_INFO = 3,
    STROBE_LOG_WARN = 4,
    STROBE_LOG_ERROR = 5,
    STROBE_LOG_CRITICAL = 6,
    STROBE_LOG_FATAL = 7
};

/* Results of strobe_log_flush. */
enum {
    STROBE_LOG_INCOMPLETE = -1, /* some records are only in memory, or were refused or damaged since the last flush */
    STROBE_LOG_DELIVERED = 0,   /* all are on a broker's disk */
    STROBE_LOG_SPOOLED = 1      /* some are only in the spool, which is synced */
};

/* Counters of strobe_log_count. A level selects the dropped records of that level. */
enum {
    STROBE_LOG_COUNT_DROPPED = 0,   /* records for which the buffer or the spool had no room */
    STROBE_LOG_COUNT_DELIVERED = 8, /* records that a broker has acknowledged */
    STROBE_LOG_COUNT_REFUSED = 9,   /* records that were refused as invalid */
    STROBE_LOG_COUNT_DAMAGED = 10   /* damaged parts of the spool */
};

/* Allocates the buffer and starts two threads, which take no signals. An absent agent is no error.
 *
 * options is NULL, or a list of "NAME=VALUE" that ends with NULL:
 *
 *   label.NAME=VALUE       a label of the stream
 *   level=info             the lowest level that is sent
 *   socket=PATH            the agent's socket; by default $STROBE_LOG_SOCKET or /run/strobe/log.sock
 *   broker=URL[,URL...]    send to a broker instead
 *   key=KEY                the API key for the broker
 *   ca_file=PATH           certificate authorities for the broker, instead of the system's
 *   spool=DIR              keep records here until a broker has them
 *   spool_bytes=268435456  the spool's size for this process
 *   buffer_bytes=4194304   the buffer's size
 *   block_when_full_ms=0   how long a call waits for room before it drops its record
 *   exit_timeout_ms=2000   how long exit() and strobe_log_close wait for delivery
 *   print_warnings=true    print problems with delivery to standard error
 *
 * On failure it returns NULL, and writes the reason to error unless that is NULL.
 */
strobe_log *strobe_log_open(const char *service_name, const char *const *options, char *error, size_t error_size);

/* Returns 1 if records of this level are sent, else 0. */
int strobe_log_enabled(const strobe_log *logger, int level);

/* Logs length bytes, in any encoding and without a final newline.
 *
 * fields is NULL, or names and values in turn, with a NULL name at the end. A NULL value is empty.
 * The message is empty if it is NULL, or if length is a negative number, such as the result of a failed snprintf().
 *
 * It may be called in a signal handler if message and fields have less than 900 bytes, counting 5 more for each
 * field, and if it is not the first call after a fork().
 */
void strobe_log_write(const strobe_log *logger, int level, const char *message, size_t length,
                      const char *const *fields);

/* Waits until a broker has all records so far, or until they are spooled and the destination cannot be reached.
 * It may be called in a signal handler, which should save errno. If the signal has interrupted a call that was copying
 * its record, the later records wait for that call, and the flush times out.
 */
int strobe_log_flush(const strobe_log *logger, unsigned timeout_ms);

/* Returns a counter of this process. */
uint64_t strobe_log_count(const strobe_log *logger, int counter);

/* Returns 1 and writes the reason to error if the last attempt to deliver failed, else returns 0. */
int strobe_log_error(const strobe_log *logger, char *error, size_t error_size);

/* Flushes, stops the threads and frees the logger. No thread may use it during or after the call.
 * exit() flushes the loggers that are still open, so a program need not call this.
 */
void strobe_log_close(strobe_log *logger);

#ifdef __GNUC__
#define STROBE_LOG_FORMAT(position, first) __attribute__((__format__(__printf__, position, first)))
#else
#define STROBE_LOG_FORMAT(position, first)
#endif

/* Like strobe_log_write, with a message that is formatted as by vprintf. It preserves errno. */
STROBE_LOG_FORMAT(4, 0)
static inline void strobe_log_vprintf(const strobe_log *logger, int level, const char *const *fields,
                                      const char *format, va_list arguments) {
    char on_stack[1024];
    char *on_heap = NULL;
    int saved_errno = errno;
    int length;
    va_list again;

    if (!strobe_log_enabled(logger, level)) return;
    va_copy(again, arguments);
    length = vsnprintf(on_stack, sizeof on_stack, format, arguments);
    if (length >= (int)sizeof on_stack) {
        on_heap = (char *)malloc((size_t)length + 1);
        errno = saved_errno; /* for %m */
        if (on_heap) {
            vsnprintf(on_heap, (size_t)length + 1, format, again);
        } else {
            length = (int)sizeof on_stack - 1;
        }
    }
    va_end(again);

    /* An argument could not be converted. The format still shows where that was. */
    if (length < 0) length = snprintf(on_stack, sizeof on_stack, "%.1000s", format);
    strobe_log_write(logger, level, on_heap ? on_heap : on_stack, (size_t)length, fields);
    free(on_heap);
    errno = saved_errno;
}

/* Like strobe_log_write, with a message that is formatted as by printf. It preserves errno. */
STROBE_LOG_FORMAT(4, 5)
static inline void strobe_log_printf(const strobe_log *logger, int level, const char *const *fields,
                                     const char *format, ...) {
    va_list arguments;

    va_start(arguments, format);
    strobe_log_vprintf(logger, level, fields, format, arguments);
    va_end(arguments);
}

#ifdef __cplusplus
}
#endif

#endif
