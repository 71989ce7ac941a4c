/* kafka_client -- what the tools on librdkafka share: options, configuration, time, the end.
 * In a header, because the library testlib does not know librdkafka. */
#ifndef FLOTILLA_TESTS_LIB_KAFKA_CLIENT_H
#define FLOTILLA_TESTS_LIB_KAFKA_CLIENT_H

#include <librdkafka/rdkafka.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* ---- options: --name value, all of them known, some of them needed ---- */

struct option_spec {
    const char *name;  /* without -- */
    const char **text; /* one of these is set */
    int64_t *number;
    bool *flag;          /* takes no value */
    const char *meaning; /* for --help */
};

__attribute__((format(printf, 1, 2))) _Noreturn static inline void die(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    exit(2);
}

_Noreturn static inline void options_help(const char *program, const struct option_spec *specs,
                                          size_t n)
{
    fprintf(stderr, "usage: %s", program);
    for (size_t i = 0; i < n; i++)
        fprintf(stderr, "\n  --%-14s %s", specs[i].name, specs[i].meaning);
    fputc('\n', stderr);
    exit(2);
}

static inline void options_read(int argc, char **argv, const struct option_spec *specs, size_t n)
{
    for (int i = 1; i < argc; i++) {
        size_t s = 0;
        while (s < n && (strncmp(argv[i], "--", 2) != 0 || strcmp(argv[i] + 2, specs[s].name) != 0))
            s++;
        if (s == n || (specs[s].flag == NULL && i + 1 == argc)) options_help(argv[0], specs, n);
        if (specs[s].flag != NULL) {
            *specs[s].flag = true;
            continue;
        }
        char *end = NULL;
        i++;
        if (specs[s].text != NULL) *specs[s].text = argv[i];
        if (specs[s].number == NULL) continue;
        *specs[s].number = strtoll(argv[i], &end, 10);
        if (*end != '\0') die("%s %s: a number is meant", argv[i - 1], argv[i]);
    }
}

/* ---- time ---- */

static inline uint64_t now_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static inline double cpu_seconds(void)
{
    struct timespec t;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* ---- SIGTERM and SIGINT ask for the end ---- */

static volatile sig_atomic_t end_is_asked;

static inline void on_end_asked(int number)
{
    end_is_asked = 1;
}

static inline void end_on_signals(void)
{
    struct sigaction action = { .sa_handler = on_end_asked };
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGINT, &action, NULL);
}

/* ---- librdkafka ---- */

static inline void conf_set(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    char why[512];
    if (rd_kafka_conf_set(conf, name, value, why, sizeof why) != RD_KAFKA_CONF_OK)
        die("%s=%s: %s", name, value, why);
}

static inline void conf_set_number(rd_kafka_conf_t *conf, const char *name, int64_t value)
{
    char text[32];
    snprintf(text, sizeof text, "%lld", (long long)value);
    conf_set(conf, name, text);
}

/* What suits clusters that are killed all the time: try again soon, for long. */
static inline rd_kafka_conf_t *conf_new(const char *bootstrap)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    conf_set(conf, "bootstrap.servers", bootstrap);
    conf_set(conf, "reconnect.backoff.ms", "20");
    conf_set(conf, "reconnect.backoff.max.ms", "500");
    conf_set(conf, "retry.backoff.ms", "50");
    conf_set(conf, "topic.metadata.refresh.fast.interval.ms", "100");
    conf_set(conf, "topic.metadata.refresh.interval.ms", "5000");
    conf_set(conf, "socket.timeout.ms", "10000");
    conf_set(conf, "log_level", "2");
    return conf;
}

static inline rd_kafka_t *client_new(rd_kafka_type_t type, rd_kafka_conf_t *take_conf)
{
    char why[512];
    rd_kafka_t *client = rd_kafka_new(type, take_conf, why, sizeof why);
    if (client == NULL) die("%s", why);
    return client;
}

#endif
