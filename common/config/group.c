#include "common/config/group.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"

enum { SECOND_MS = 1000, MINUTE_MS = 60 * SECOND_MS, HOUR_MS = 60 * MINUTE_MS };
enum { DAY_MS = 24 * HOUR_MS };

/* ---- values that are not integers or booleans ---- */

/* Adds a number followed by `unit`, if that is what comes next. Seconds may have a fraction. */
static bool take_duration_part(const char **text, char unit, int64_t unit_ms, int64_t *total_ms)
{
    enum { DIGITS_MAX = 10 }; /* so that the sum cannot overflow */
    const char *at = *text;
    int64_t ms = 0;
    for (; isdigit((unsigned char)*at) && at - *text < DIGITS_MAX; at++) ms = 10 * ms + (*at - '0');
    if (at == *text) return false;
    ms *= unit_ms;
    if (unit == 'S' && *at == '.')
        for (int64_t place = 100; isdigit((unsigned char)*++at); place /= 10)
            ms += place * (*at - '0');
    if (toupper((unsigned char)*at) != unit) return false;
    *text = at + 1;
    *total_ms += ms;
    return true;
}

/* An ISO 8601 duration, PnDTnHnMn.nS. */
static bool parse_duration(const char *text, int64_t *out_ms)
{
    *out_ms = 0;
    if (toupper((unsigned char)*text) != 'P') return false;
    text++;
    bool has_days = take_duration_part(&text, 'D', DAY_MS, out_ms);
    if (toupper((unsigned char)*text) != 'T') return has_days && *text == '\0';
    const char *time = ++text;
    take_duration_part(&text, 'H', HOUR_MS, out_ms);
    take_duration_part(&text, 'M', MINUTE_MS, out_ms);
    take_duration_part(&text, 'S', SECOND_MS, out_ms);
    return text != time && *text == '\0';
}

static bool set_offset_reset(struct group_config *c, const char *value)
{
    static const char prefix[] = "by_duration:";
    int64_t duration_ms = 0;
    if (strcmp(value, "latest") == 0)
        c->offset_reset = SHARE_RESET_LATEST;
    else if (strcmp(value, "earliest") == 0)
        c->offset_reset = SHARE_RESET_EARLIEST;
    else if (strncmp(value, prefix, strlen(prefix)) == 0 &&
             parse_duration(value + strlen(prefix), &duration_ms))
        c->offset_reset = SHARE_RESET_BY_DURATION;
    else
        return false;
    c->offset_reset_duration_ms = duration_ms;
    return true;
}

static bool set_flag(bool *flag, const char *value, const char *off, const char *on)
{
    if (strcmp(value, off) != 0 && strcmp(value, on) != 0) return false;
    *flag = strcmp(value, on) == 0;
    return true;
}

static bool set_isolation(struct group_config *c, const char *value)
{
    return set_flag(&c->is_read_committed, value, "read_uncommitted", "read_committed");
}

static bool set_ordering(struct group_config *c, const char *value)
{
    return set_flag(&c->is_ordered_by_key, value, "none", "key");
}

static bool set_multiplier(struct group_config *c, const char *value)
{
    char *end;
    double multiplier = strtod(value, &end);
    if (end == value || *end != '\0' || !(multiplier >= 1 && multiplier <= 100)) return false;
    c->retry_backoff_multiplier = multiplier;
    return true;
}

static bool set_dead_letter_topic(struct group_config *c, const char *value)
{
    if (value[0] != '\0' &&
        (!topic_name_is_valid(slice_of_text(value)) || strncmp(value, "__", 2) == 0))
        return false;
    snprintf(c->dead_letter_topic, sizeof c->dead_letter_topic, "%s", value);
    return true;
}

static bool check_assignor(struct group_config *c, const char *value)
{
    return strcmp(value, STREAMS_ASSIGNOR) == 0;
}

/* Returns false for an empty name, or for too many names. */
static bool split_tags(const char *text, struct slice out[LIMIT_STREAMS_TAGS], size_t *n)
{
    *n = 0;
    for (bool has_more = *text != '\0'; has_more;) {
        text += strspn(text, " ");
        struct slice name = slice_of(text, strcspn(text, ","));
        has_more = text[name.n] == ',';
        text += name.n + has_more;
        while (name.n > 0 && name.at[name.n - 1] == ' ') name.n--;
        if (name.n == 0 || *n == LIMIT_STREAMS_TAGS) return false;
        out[(*n)++] = name;
    }
    return true;
}

static bool set_tags(struct group_config *c, const char *value)
{
    struct slice names[LIMIT_STREAMS_TAGS];
    size_t n;
    if (!split_tags(value, names, &n)) return false;
    snprintf(c->streams.tags, sizeof c->streams.tags, "%s", value);
    return true;
}

size_t streams_config_tags(const struct streams_config *c, struct slice out[LIMIT_STREAMS_TAGS])
{
    size_t n;
    bool is_valid = split_tags(c->tags, out, &n);
    ASSERT(is_valid);
    return n;
}

/* ---- the table ---- */

struct row {
    struct group_option option;
    /* An INT is the int64_t, and a BOOLEAN the bool, at this position in struct group_config. */
    size_t position;
    /* Other settings convert their value themselves. False: it is not what `expected` says. */
    bool (*set)(struct group_config *c, const char *value);
    const char *expected;
};

#define DELIVERY_LIMIT "share.delivery.count.limit"
#define DURABLE_LOCKS "share.record.lock.durable"
#define LOCK_DURATION "share.record.lock.duration.ms"
#define LOCK_LIMIT "share.partition.max.record.locks"
#define OFFSET_RESET "share.auto.offset.reset"
#define BACKOFF "share.retry.backoff.ms"
#define COUNT_ON_CLOSE "share.delivery.count.on.close"
#define FIELD(name) .position = offsetof(struct group_config, name)

/* clang-format off */
static const struct row rows[] = {
    { { "consumer.heartbeat.interval.ms", TOPIC_OPTION_INT, "5000", "group.consumer.heartbeat.interval.ms",
        "How often members of a consumer protocol group (KIP-848) send heartbeats. If it is not set, they "
        "send at least three in each session timeout.", 100, MINUTE_MS },
      FIELD(consumer_heartbeat_interval_ms) },
    { { "consumer.session.timeout.ms", TOPIC_OPTION_INT, "45000", "group.consumer.session.timeout.ms",
        "How long a member of a consumer protocol group (KIP-848) stays in it without a heartbeat.", SECOND_MS, HOUR_MS },
      FIELD(consumer_session_timeout_ms) },
    { { "errors.deadletterqueue.copy.record.enable", TOPIC_OPTION_BOOLEAN, "false", NULL,
        .help = "Whether a dead letter has the key, value and headers of the original record. "
                "Naming a group's first dead-letter topic sets it to true, unless it is set." },
      FIELD(copies_dead_letters) },
    { { "errors.deadletterqueue.topic.name", TOPIC_OPTION_STRING, "", NULL,
        .help = "Topic that receives the records that are rejected or reach the delivery limit. If it is "
                "empty, rejected records are skipped, and there is no delivery limit unless one is set." },
      .set = set_dead_letter_topic, .expected = "a topic name that does not begin with __, or nothing" },
    { { GROUP_LAG_LIMIT, TOPIC_OPTION_LONG, "0", NULL,
        "How long a record may wait for the group before the status lists it. -1 means no limit. 0 means the "
        "brokers' group.lag.limit.ms (15 minutes).", -1, INT64_MAX },
      FIELD(lag_limit_ms) },
    { { OFFSET_RESET, TOPIC_OPTION_STRING, "latest", NULL,
        .help = "Where the group starts in a partition that it has not read before: latest, earliest, or "
                "by_duration:PnDTnHnMn.nS for the records of that last period. If it is not set, the group "
                "skips what other share groups have finished, also deleted ones, or what consumer groups have committed "
                "if no share group has used the topic. It skips nothing in a topic that is newer than its subscription." },
      .set = set_offset_reset, .expected = "latest, earliest or by_duration:PnDTnHnMn.nS" },
    { { DELIVERY_LIMIT, TOPIC_OPTION_INT, "-1", "group.share.delivery.count.limit",
        "How often a record is delivered before it becomes a dead letter. -1 means no limit. With a "
        "dead-letter topic, the default is 5.", -1, 1000 },
      FIELD(delivery_count_limit) },
    { { COUNT_ON_CLOSE, TOPIC_OPTION_BOOLEAN, "true", NULL,
        .help = "Whether a delivery counts as failed if the member closes its consumer without acknowledging "
                "the record, as in Kafka. With false, a record that makes its worker close is retried without end. "
                "If neither this nor the delivery limit is set, a close makes no record a dead letter." },
      FIELD(counts_delivery_on_close) },
    { { "share.heartbeat.interval.ms", TOPIC_OPTION_INT, "5000", "group.share.heartbeat.interval.ms",
        "How often members send heartbeats. It must be less than share.session.timeout.ms.", 100, MINUTE_MS },
      FIELD(heartbeat_interval_ms) },
    { { "share.isolation.level", TOPIC_OPTION_STRING, "read_committed", NULL,
        .help = "read_committed delivers transactional records only after their commit, and "
                "read_uncommitted delivers all records." },
      .set = set_isolation, .expected = "read_uncommitted or read_committed" },
    { { "share.ordering", TOPIC_OPTION_STRING, "none", NULL,
        .help = "With key, a record is delivered only after all earlier records with its key in the "
                "partition have finished. With none, records are delivered in any order." },
      .set = set_ordering, .expected = "none or key" },
    { { LOCK_LIMIT, TOPIC_OPTION_INT, "2000", "group.share.partition.max.record.locks",
        "Records of one partition that members can hold at a time. If it is not set, each member can hold that many.", 1, 65536 },
      FIELD(max_record_locks) },
    { { DURABLE_LOCKS, TOPIC_OPTION_BOOLEAN, "false", NULL,
        .help = "Whether locks are replicated, so that they survive a change of leader and a lost connection. "
                "The records of a member that crashes then wait until their locks expire." },
      FIELD(has_durable_locks) },
    { { LOCK_DURATION, TOPIC_OPTION_INT, "30000", "group.share.record.lock.duration.ms",
        "How long a member holds a record before it is delivered again, unless the member renews the lock. "
        "If it is not set, a member that is connected and has missed no heartbeats keeps it for five to ten minutes.",
        SECOND_MS, INT64_C(12) * HOUR_MS },
      FIELD(record_lock_duration_ms) },
    { { "share.renew.acknowledge.enable", TOPIC_OPTION_BOOLEAN, "true", NULL,
        .help = "Whether members can renew their locks." },
      FIELD(is_renew_enabled) },
    { { "share.retry.backoff.max.ms", TOPIC_OPTION_INT, "900000", NULL,
        "Longest wait before a retry. It must be at least share.retry.backoff.ms.", 0, INT64_C(7) * DAY_MS },
      FIELD(retry_backoff_max_ms) },
    { { BACKOFF, TOPIC_OPTION_INT, "1000", NULL,
        "How long a record waits after its first failed delivery. 0 retries at once. With a dead-letter topic "
        "and no set delivery limit, the default is 10000.", 0, INT64_C(7) * DAY_MS },
      FIELD(retry_backoff_ms) },
    { { "share.retry.backoff.multiplier", TOPIC_OPTION_DOUBLE, "2", NULL,
        .help = "Factor by which the wait grows with each further failed delivery." },
      .set = set_multiplier, .expected = "a number from 1 to 100" },
    { { "share.session.timeout.ms", TOPIC_OPTION_INT, "45000", "group.share.session.timeout.ms",
        "How long a member stays in the group without a heartbeat.", SECOND_MS, HOUR_MS },
      FIELD(session_timeout_ms) },
    { { "streams.acceptable.recovery.lag", TOPIC_OPTION_LONG, "10000", "group.streams.acceptable.recovery.lag",
        "Changelog records that a warm-up task may still lack when the active task moves to it.", 0, INT64_MAX },
      FIELD(streams.acceptable_lag) },
    { { "streams.assignment.interval.ms", TOPIC_OPTION_INT, "1000", "group.streams.assignment.interval.ms",
        "Shortest time between two assignments of a streams group.", 0, MINUTE_MS },
      FIELD(streams.assignment_interval_ms) },
    { { "streams.assignor.name", TOPIC_OPTION_STRING, STREAMS_ASSIGNOR, NULL,
        .help = "The task assignor. Only sticky exists." },
      .set = check_assignor, .expected = STREAMS_ASSIGNOR },
    { { "streams.heartbeat.interval.ms", TOPIC_OPTION_INT, "5000", "group.streams.heartbeat.interval.ms",
        "How often members of a streams group send heartbeats while no task moves. If it is not set, they "
        "send at least three in each session timeout.", 100, MINUTE_MS },
      FIELD(streams.heartbeat_interval_ms) },
    { { "streams.initial.rebalance.delay.ms", TOPIC_OPTION_INT, "3000", "group.streams.initial.rebalance.delay.ms",
        "How long an empty streams group waits for further members, so that tasks return to their local "
        "state. A group without an existing changelog does not wait.", 0, HOUR_MS },
      FIELD(streams.initial_delay_ms) },
    { { "streams.num.standby.replicas", TOPIC_OPTION_INT, "0", "group.streams.num.standby.replicas",
        "Standby copies of each stateful task. The application's own num.standby.replicas is ignored.", 0, LIMIT_STREAMS_STANDBYS },
      FIELD(streams.standbys) },
    { { "streams.num.warmup.replicas", TOPIC_OPTION_INT, "2", "group.streams.num.warmup.replicas",
        "Tasks of the group that warm up at a time. With 0, a task moves at once and pauses until its "
        "state is restored.", 0, 1000 },
      FIELD(streams.warmups) },
    { { "streams.rack.aware.assignment.tags", TOPIC_OPTION_STRING, "", "group.streams.rack.aware.assignment.tags",
        .help = "Client tags in which the copies of a task should differ. If it is empty, they differ in "
                "the rack id." },
      .set = set_tags, .expected = "at most 8 names, separated by commas" },
    { { "streams.session.timeout.ms", TOPIC_OPTION_INT, "45000", "group.streams.session.timeout.ms",
        "How long a member of a streams group keeps its tasks without a heartbeat.", SECOND_MS, HOUR_MS },
      FIELD(streams.session_timeout_ms) },
    { { "streams.task.offset.interval.ms", TOPIC_OPTION_INT, "60000", "group.streams.task.offset.interval.ms",
        "How often members report the changelog offsets of their tasks while no task warms up.", 100, HOUR_MS },
      FIELD(streams.task_offset_interval_ms) },
};
/* clang-format on */

enum { ROWS = sizeof rows / sizeof *rows };

static const struct row *row_of(const struct group_option *option)
{
    return (const struct row *)option; /* its first member */
}

size_t group_options_count(void)
{
    return ROWS;
}

const struct group_option *group_option(size_t i)
{
    ASSERT(i < ROWS);
    return &rows[i].option;
}

const struct group_option *group_option_find(struct slice name)
{
    for (size_t i = 0; i < ROWS; i++)
        if (slice_equal_text(name, rows[i].option.name)) return &rows[i].option;
    return NULL;
}

/* Integers and booleans are spelled as in topic settings. */
static enum status parse_plain(const struct group_option *o, struct slice input,
                               struct topic_value *out, struct err *err)
{
    struct topic_option plain = { .name = o->name, .type = o->type, .min = o->min, .max = o->max };
    enum status s = topic_value_parse(&plain, input, out, err);
    if (s != STATUS_OK || strcmp(o->name, DELIVERY_LIMIT) != 0 || strcmp(out->text, "0") != 0)
        return s;
    err_set(err, "Invalid value '0' for %s: expected at least 1, or -1 for no limit.", o->name);
    return STATUS_INVALID;
}

enum status group_value_parse(const struct group_option *option, struct slice input,
                              struct topic_value *out, struct err *err)
{
    const struct row *row = row_of(option);
    struct group_config scratch;
    if (row->set == NULL) return parse_plain(option, input, out, err);
    while (input.n > 0 && input.at[0] <= ' ') input = slice_of(input.at + 1, input.n - 1);
    while (input.n > 0 && input.at[input.n - 1] <= ' ') input.n--;
    if (!slice_is_null(input) && input.n <= LIMIT_TOPIC_NAME &&
        slice_to_text(input, out->text, sizeof out->text) && strlen(out->text) == input.n &&
        row->set(&scratch, out->text))
        return STATUS_OK;
    err_set(err, "Invalid value for %s: expected %s.", option->name, row->expected);
    return STATUS_INVALID;
}

/* ---- what is in force ---- */

struct group_config group_config_default(void)
{
    struct group_config c = { 0 };
    for (size_t i = 0; i < ROWS; i++)
        group_config_apply(&c, slice_of_text(rows[i].option.name),
                           slice_of_text(rows[i].option.preset));
    c.consumer_session_timeout_ms = c.consumer_heartbeat_interval_ms = 0;
    c.streams.session_timeout_ms = c.streams.heartbeat_interval_ms = 0;
    c.is_delivery_limit_set = c.is_lock_duration_set = c.is_lock_limit_set = false;
    c.is_offset_reset_set = c.is_backoff_set = false;
    c.is_count_on_close_set = false;
    return c;
}

void group_config_apply(struct group_config *c, struct slice name, struct slice value)
{
    const struct group_option *option = group_option_find(name);
    struct topic_value parsed;
    if (option == NULL || group_value_parse(option, value, &parsed, NULL) != STATUS_OK) return;
    const struct row *row = row_of(option);
    c->is_delivery_limit_set |= slice_equal_text(name, DELIVERY_LIMIT);
    c->is_lock_duration_set |= slice_equal_text(name, LOCK_DURATION);
    c->is_lock_limit_set |= slice_equal_text(name, LOCK_LIMIT);
    c->is_offset_reset_set |= slice_equal_text(name, OFFSET_RESET);
    c->is_backoff_set |= slice_equal_text(name, BACKOFF);
    c->is_count_on_close_set |= slice_equal_text(name, COUNT_ON_CLOSE);
    if (row->set != NULL) {
        row->set(c, parsed.text);
    } else if (option->type == TOPIC_OPTION_BOOLEAN) {
        bool flag = strcmp(parsed.text, "true") == 0;
        memcpy((char *)c + row->position, &flag, sizeof flag);
    } else {
        int64_t number = strtoll(parsed.text, NULL, 10);
        memcpy((char *)c + row->position, &number, sizeof number);
    }
    if (!c->is_delivery_limit_set)
        c->delivery_count_limit = c->dead_letter_topic[0] != '\0' ? GROUP_DEAD_LETTER_ATTEMPTS : -1;
    /* The default attempts then span 150 seconds, which outlasts a database's failover. */
    bool has_default_limit = !c->is_delivery_limit_set && c->delivery_count_limit > 0;
    if (!c->is_backoff_set) c->retry_backoff_ms = has_default_limit ? 10 * SECOND_MS : SECOND_MS;
}

static enum status check_heartbeat(const char *prefix, int64_t interval_ms, int64_t timeout_ms,
                                   struct err *err)
{
    if (timeout_ms == 0 || interval_ms < timeout_ms) return STATUS_OK;
    err_set(err,
            "%s.session.timeout.ms (%" PRId64
            ") must be greater than %s.heartbeat.interval.ms (%" PRId64 ").",
            prefix, timeout_ms, prefix, interval_ms);
    return STATUS_INVALID;
}

enum status group_config_check(const struct group_config *c, struct err *err)
{
    if (c->is_backoff_set && c->retry_backoff_ms > c->retry_backoff_max_ms) {
        err_set(err,
                "share.retry.backoff.ms (%" PRId64
                ") must not exceed share.retry.backoff.max.ms (%" PRId64 ").",
                c->retry_backoff_ms, c->retry_backoff_max_ms);
        return STATUS_INVALID;
    }
    enum status s = check_heartbeat("share", c->heartbeat_interval_ms, c->session_timeout_ms, err);
    if (s != STATUS_OK) return s;
    s = check_heartbeat("streams", c->streams.heartbeat_interval_ms, c->streams.session_timeout_ms,
                        err);
    if (s != STATUS_OK) return s;
    return check_heartbeat("consumer", c->consumer_heartbeat_interval_ms,
                           c->consumer_session_timeout_ms, err);
}

int64_t group_config_backoff_ms(const struct group_config *c, int32_t attempt)
{
    double backoff_ms = (double)c->retry_backoff_ms, max_ms = (double)c->retry_backoff_max_ms;
    if (c->retry_backoff_ms == 0) return 0;
    /* By squaring, because without a delivery limit `attempt` reaches 32,767. */
    double factor = c->retry_backoff_multiplier;
    for (int32_t exponent = attempt - 1; exponent > 0 && backoff_ms < max_ms; exponent /= 2) {
        if (exponent % 2 == 1) backoff_ms *= factor;
        if (factor < max_ms) factor *= factor;
    }
    return backoff_ms < max_ms ? (int64_t)backoff_ms : c->retry_backoff_max_ms;
}

int64_t group_lag_limit_ms(const struct group_config *c, int64_t default_ms,
                           const struct topic_config *topic)
{
    int64_t limit_ms = c->lag_limit_ms != 0 ? c->lag_limit_ms : default_ms;
    int64_t expiry_ms = topic_config_expiry_ms(topic);
    int64_t cap_ms = expiry_ms / 5 * 4; /* which leaves time to act */
    return expiry_ms >= 0 && cap_ms < limit_ms ? cap_ms : limit_ms;
}
