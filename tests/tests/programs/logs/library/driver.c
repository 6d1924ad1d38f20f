/* Uses the C API in the way that its first argument names. The other arguments are options. It is also valid C++. */
#define _XOPEN_SOURCE 700
#include <signal.h>
#include <string.h>
#include <strobe_log.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

static strobe_log *logger;

static void count(const char *who, int from, int to) {
    for (; from < to; from++) strobe_log_printf(logger, STROBE_LOG_INFO, NULL, "%s %d", who, from);
}

/* Logs until it is killed, and prints how many records are safe. */
static void until_killed(void) {
    char pid[16];
    int number;
    snprintf(pid, sizeof pid, "%d", (int)getpid());
    for (number = 0; number < 5000; number += 50) {
        count(pid, number, number + 50);
        if (strobe_log_flush(logger, 60000) == STROBE_LOG_INCOMPLETE) exit(2);
        printf("%s %d\n", pid, number + 50);
        fflush(stdout);
    }
    pause();
}

/* Forks while the parent's buffer has records. One child logs nothing. */
static void with_forks(void) {
    static const char *const names[] = {"child0", "child1", "child2"};
    int child;
    for (child = 0; child < 3; child++) {
        count("parent", 100 * child, 100 * (child + 1));
        if (fork() == 0) {
            count(names[child], 0, 100 * child);
            exit(0);
        }
    }
    while (wait(NULL) > 0) {}
}

static volatile sig_atomic_t ticks;

static void on_tick(int signal_number) {
    (void)signal_number;
    if (ticks == 200) return;
    strobe_log_write(logger, STROBE_LOG_INFO, "tick", 4, NULL);
    ticks = ticks + 1;
}

static void on_abort(int signal_number) {
    const char *fields[] = {"unset", NULL, "bytes", "\xff", NULL};
    strobe_log_write(logger, STROBE_LOG_FATAL, "aborted", 7, fields);
    _exit(strobe_log_flush(logger, 60000) == STROBE_LOG_DELIVERED ? 0 : signal_number);
}

/* Logs from a handler that interrupts logging, and then from one for a fatal signal. */
static void with_signals(void) {
    struct itimerval timer = {{0, 50}, {0, 50}};
    struct sigaction action;
    memset(&action, 0, sizeof action);
    action.sa_handler = on_tick;
    sigaction(SIGALRM, &action, NULL);
    action.sa_handler = on_abort;
    sigaction(SIGABRT, &action, NULL);

    setitimer(ITIMER_REAL, &timer, NULL);
    count("main", 0, 4000);
    while (ticks < 200) pause();
    memset(&timer, 0, sizeof timer);
    setitimer(ITIMER_REAL, &timer, NULL);
    strobe_log_printf(logger, STROBE_LOG_INFO, NULL, "long %3000d", 1);
    abort();
}

/* It is registered before the logger is opened, so it runs after the library's own hook. */
static void log_late(void) {
    count("late", 0, 1);
}

/* Passes every null pointer and invalid value that the header allows, and logs three empty records. */
static void with_bad_arguments(void) {
    const char *fields[] = {"\xff", "\xff", "", "", NULL};
    char error[8];
    if (strobe_log_open(NULL, NULL, NULL, sizeof error) || strobe_log_open("\xff", NULL, error, sizeof error)) exit(4);
    if (strlen(error) != sizeof error - 1) exit(5);

    strobe_log_printf(NULL, STROBE_LOG_INFO, NULL, "nothing");
    strobe_log_write(NULL, STROBE_LOG_INFO, "nothing", 7, NULL);
    if (strobe_log_flush(NULL, 0) != STROBE_LOG_INCOMPLETE || strobe_log_error(NULL, NULL, 0)) exit(6);
    if (strobe_log_count(NULL, -1) || strobe_log_enabled(logger, -1)) exit(7);
    strobe_log_close(NULL);

    strobe_log_write(logger, 100, NULL, 5, NULL);
    strobe_log_write(logger, STROBE_LOG_INFO, "text", (size_t)-1, NULL);
    strobe_log_write(logger, STROBE_LOG_INFO, "", 0, fields);
}

int main(int argc, char **argv) {
    char error[256];
    if (argc < 2) return 2;
    if (strcmp(argv[1], "late") == 0) atexit(log_late);
    logger = strobe_log_open(argv[1], (const char *const *)argv + 2, error, sizeof error);
    if (!logger) {
        fputs(error, stderr);
        return 1;
    }

    if (strcmp(argv[1], "killed") == 0) until_killed();
    if (strcmp(argv[1], "arguments") == 0) with_bad_arguments();
    if (strcmp(argv[1], "forks") == 0) with_forks();
    if (strcmp(argv[1], "signals") == 0) with_signals();
    if (strcmp(argv[1], "resume") == 0) {
        while (strobe_log_flush(logger, 60000) != STROBE_LOG_DELIVERED) {}
        if (strobe_log_error(logger, error, sizeof error) || strobe_log_count(logger, STROBE_LOG_COUNT_DROPPED)) return 3;
        strobe_log_close(logger);
    }
    return 0;
}
