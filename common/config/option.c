#include "common/config/option.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"

/* ---- the table ------------------------------------------------------------------------------ */

#define SIZE_OF(type, field) sizeof(((struct type *)0)->field)
#define OF_BROKER(field)                                                                           \
    .at = { offsetof(struct config_broker, field), CONFIG_ABSENT },                                \
    .size_bytes = SIZE_OF(config_broker, field)
#define OF_CONTROLLER(field)                                                                       \
    .at = { CONFIG_ABSENT, offsetof(struct config_controller, field) },                            \
    .size_bytes = SIZE_OF(config_controller, field)
#define OF_BOTH(field)                                                                             \
    .at = { offsetof(struct config_broker, field), offsetof(struct config_controller, field) },    \
    .size_bytes = SIZE_OF(config_broker, field)
#define OF_LISTENER(field)                                                                         \
    .at = { offsetof(struct config_listener, field), CONFIG_ABSENT },                              \
    .size_bytes = SIZE_OF(config_listener, field)

#define SECONDS(n) ((int64_t)(n) * 1000)
#define MINUTES(n) (60 * SECONDS(n))
#define DAYS(n) (24 * 60 * MINUTES(n))

static const char *const level_names[] = { "debug", "info", "warn", "error", NULL };
static const char *const sync_names[] = { "auto", "file", "filesystem", NULL };
static const char *const kind_names[] = { "kafka", "control", NULL };

static_assert(TRACE_ERROR == 3, "level_names follows enum trace_level");
static_assert(sizeof(enum trace_level) == sizeof(int), "enums are filled in as int");
static_assert(offsetof(struct config_broker, node_id) == 0 && CONFIG_BROKER == 0,
              "the order of .at is that of enum config_program");

/* What Kafka has too goes by Kafka's name, what is ours by a short one. */
const struct config_option config_options[] = {
    { "node_id", CONFIG_INT, 0, INT32_MAX, .preset = "1", OF_BOTH(node_id),
      .help =
          "Who this process is: unique among the brokers, and among the controllers. Never give "
          "the id of a process whose data folder still exists to another one." },
    { "data", CONFIG_TEXT, 1, CONFIG_TEXT_SIZE - 1,
      .preset_help = "./flotilla-data/broker-<node_id>", OF_BROKER(data),
      .help = "The data folder, made when it is missing. One process at a time has it locked." },
    { "data", CONFIG_TEXT, 1, CONFIG_TEXT_SIZE - 1,
      .preset_help = "./flotilla-data/controller-<node_id>", OF_CONTROLLER(data),
      .help = "The data folder, made when it is missing. One process at a time has it locked." },
    { "rack", CONFIG_TEXT, 0, 255, .preset = "", OF_BROKER(rack),
      .help = "Which rack, room or zone this broker fails with. Replicas of a partition go to "
              "different racks first; consumers that name the same one (client.rack) read here. "
              "Empty: none." },

    { "listeners.*.kind", CONFIG_ENUM, .names = kind_names, .preset = "kafka", OF_LISTENER(kind),
      .help =
          "Who connects here: Kafka clients, or controllers and other brokers. A broker has one "
          "control listener and at least one for kafka." },
    { "listeners.*.bind", CONFIG_ADDRESS, OF_LISTENER(bind),
      .help = "Where this listener listens. [::]:9092 takes IPv6 and IPv4." },
    { "listeners.*.advertised", CONFIG_ADDRESS, .preset_help = "the same as bind",
      OF_LISTENER(advertised),
      .help = "What those who come through this listener are told to connect to." },

    { "listen", CONFIG_ADDRESS, .preset = CONFIG_DEFAULT_CONTROLLER_ADDRESS, OF_CONTROLLER(listen),
      .help = "Where this controller listens for brokers, other controllers, the flotilla command "
              "and Kafka's admin tools." },
    { "advertised", CONFIG_ADDRESS, .preset_help = "this node's entry in controllers",
      OF_CONTROLLER(advertised),
      .help =
          "How others reach this controller. Needed only by a newcomer, which is not in its own "
          "list of controllers." },
    { "controllers", CONFIG_CONTROLLERS, .preset = CONFIG_DEFAULT_CONTROLLER_ADDRESS,
      OF_BROKER(controllers),
      .help = "All controllers, 1, 3 or 5. Names are resolved anew at every connection. With the "
              "node id in front (1@host:port) the one that answers must have it." },
    { "controllers", CONFIG_CONTROLLERS, .with_node_id = true,
      .preset_help = "this controller alone", OF_CONTROLLER(controllers),
      .help = "All controllers, 1, 3 or 5, this one among them; the same list for each. A new "
              "cluster is born when all of them are there; later it only says where to look, "
              "so who moves one changes its address in all files and restarts them." },
    { "allow", CONFIG_NETWORKS, .preset = "", OF_BOTH(allow),
      .help = "From where, beside loopback and the addresses of configured controllers, calls are "
              "taken: from processes of the cluster, whose node id, role and cluster are checked "
              "as well, and by controllers from the flotilla command." },
    { "insecure", CONFIG_BOOL, .preset = "false", OF_BOTH(insecure),
      .help = "Listen beyond loopback although nothing is encrypted and nobody is asked who they "
              "are. Whoever reaches the port can read, write and delete." },
    { "http", CONFIG_ADDRESS, .preset = CONFIG_DEFAULT_BROKER_HTTP, OF_BROKER(http),
      .help = "Where /metrics, /healthz and /readyz are served." },
    { "http", CONFIG_ADDRESS, .preset = CONFIG_DEFAULT_CONTROLLER_HTTP, OF_CONTROLLER(http),
      .help = "Where /metrics, /healthz and /readyz are served." },
    { "log_level", CONFIG_ENUM, .names = level_names, .preset = "info", OF_BOTH(log_level),
      .help = "The least important line that still goes to stderr." },

    { "sync", CONFIG_ENUM, .names = sync_names, .preset = "auto", OF_BOTH(sync),
      .help = "How many files are made durable at once: file syncs each, filesystem syncs them "
              "together, auto does the latter where the file system reports its errors." },
    { "election_timeout", CONFIG_DURATION, 300, MINUTES(1), .preset = "750ms",
      OF_BOTH(election_timeout_ms),
      .help = "How long a leader may be silent before others elect a new one. The same in all "
              "processes." },
    { "memory", CONFIG_BYTES, MIB(16), (int64_t)1 << 40, .preset = "256MiB", OF_BOTH(memory_bytes),
      .help = "Bytes of requests and answers held at one time. At the limit sockets are not read "
              "until some have left; it is no cap on the process." },
    { "low_disk", CONFIG_BYTES, MIB(1), (int64_t)1 << 50, .preset = "256MiB",
      OF_BROKER(low_disk_bytes),
      .help =
          "With less free space than this on the data folder's disk a broker hands its partitions over to others. Those without a majority that has room refuse writes; reads, deletes and votes go on." },
    { "max.connections", CONFIG_INT, 16, 1000000, .preset = "10000", OF_BOTH(max_connections),
      .help = "Connections at one time at each listener. One more is closed at once." },
    { "command_timeout", CONFIG_DURATION, SECONDS(1), MINUTES(10), .preset = "30s",
      OF_CONTROLLER(command_timeout_ms),
      .help = "How long a broker may take to start or stop a partition before the command is sent "
              "again." },
    { "broker.session.timeout.ms", CONFIG_DURATION, SECONDS(1), MINUTES(10), .plain_ms = true,
      .preset = "9s", OF_CONTROLLER(broker_session_timeout_ms),
      .help = "How long a broker may be silent before the controllers take it for gone." },
    { "replace_after", CONFIG_DURATION, 0, DAYS(365), .preset = "10m",
      OF_CONTROLLER(replace_after_ms),
      .help =
          "How long a replica whose log is lost or damaged, and a broker that came back with an "
          "empty data folder, wait for a person; then they are made anew from the others, if a "
          "majority of each partition is well without them. Counted by the leading controller "
          "from when it first saw it, anew by each new leader. 0: never." },
    { "erase_grace", CONFIG_DURATION, 0, DAYS(365), .preset = "1m", OF_BROKER(erase_grace_ms),
      .help = "How long the files of a deleted topic stay in the trash folder before they are "
              "removed." },

    { "auto.create.topics.enable", CONFIG_BOOL, .preset = "true", OF_BROKER(auto_create_topics),
      .help = "Create a topic when a client that allows it asks for one that does not exist." },
    { "num.partitions", CONFIG_INT, 1, LIMIT_PARTITIONS_PER_TOPIC, .preset = "1",
      OF_BOTH(default_partitions),
      .help = "Partitions of a topic that is created without a number: by brokers for topics that "
              "they create themselves, by controllers for requests that leave it open." },
    { "default.replication.factor", CONFIG_INT, 1, LIMIT_REPLICATION, .or_minus_one = true,
      .preset = "-1", OF_BOTH(default_replication),
      .help = "Replicas of a topic that is created without a number. -1: 3, or 1 with fewer than 3 "
              "brokers, raised as brokers join. 2 and 4 stand still sooner than 1 and 3 do." },
    { "message.max.bytes", CONFIG_BYTES, KIB(1), LIMIT_BATCH_BYTES, .preset = "1048588",
      OF_BROKER(message_max_bytes), .help = "The largest record batch that is taken." },
    { "log.segment.bytes", CONFIG_BYTES, MIB(1), INT32_MAX, .preset = "1GiB",
      OF_BROKER(segment_bytes), .help = "Size at which a partition begins its next file." },
    { "log.roll.ms", CONFIG_DURATION, 1, DAYS(36500), .plain_ms = true, .preset = "7d",
      OF_BROKER(segment_ms), .help = "Age at which a partition begins its next file." },
    { "log.retention.ms", CONFIG_DURATION, 1, DAYS(36500), .or_minus_one = true, .plain_ms = true,
      .preset = "7d", OF_BROKER(retention_ms),
      .help = "Age at which records may be deleted, whole files at a time. -1: never." },
    { "log.retention.bytes", CONFIG_BYTES, 1, INT64_MAX, .or_minus_one = true, .preset = "-1",
      OF_BROKER(retention_bytes),
      .help = "Size of a partition above which its oldest files are deleted. -1: no limit." },
    { "log.retention.check.interval.ms", CONFIG_DURATION, 100, DAYS(1), .plain_ms = true,
      .preset = "5m", OF_BROKER(retention_check_ms),
      .help = "How often a partition looks for files to delete." },
    { "log.cleaner.backoff.ms", CONFIG_DURATION, 1, DAYS(1), .plain_ms = true, .preset = "15s",
      OF_BROKER(compaction_look_ms),
      .help = "How often a broker looks for partitions to compact, where a topic's cleanup.policy "
              "says so." },
    { "scrub_every", CONFIG_DURATION, 0, DAYS(365), .preset = "7d", OF_BOTH(scrub_every_ms),
      .help = "In this time all that lies on disk is read once, at most 5 MB a second, so that "
              "damage is found before a reader needs those bytes. 0: never." },

    { "offsets.topic.num.partitions", CONFIG_INT, 1, LIMIT_PARTITIONS_PER_TOPIC, .preset = "50",
      OF_BROKER(offsets_partitions),
      .help = "Partitions of __consumer_offsets, which is made with the first consumer group: over "
              "so many leaders the consumer groups can be spread. It cannot be changed later." },
    { "offsets.topic.replication.factor", CONFIG_INT, 1, LIMIT_REPLICATION, .or_minus_one = true,
      .preset = "-1", OF_BROKER(offsets_replication),
      .help = "Replicas of __consumer_offsets, as default.replication.factor." },
    { "offsets.retention.minutes", CONFIG_INT, 1, INT32_MAX, .preset = "10080",
      OF_BROKER(offsets_retention_minutes),
      .help = "How long committed offsets are kept after the last member of their consumer group "
              "has left, or, without members, after their commit." },
    { "group.min.session.timeout.ms", CONFIG_DURATION, 1, DAYS(1), .plain_ms = true, .preset = "6s",
      OF_BROKER(group_session_min_ms),
      .help = "The shortest session.timeout.ms that a member of a consumer group may have: who is "
              "silent for so long is taken for dead, and the others get its partitions." },
    { "group.max.session.timeout.ms", CONFIG_DURATION, 1, DAYS(1), .plain_ms = true,
      .preset = "30m", OF_BROKER(group_session_max_ms),
      .help = "The longest session.timeout.ms that a member of a consumer group may have." },
    { "group.consumer.session.timeout.ms", CONFIG_DURATION, 1, DAYS(1), .plain_ms = true,
      .preset = "45s", OF_BROKER(group_consumer_session_ms),
      .help = "The same for members that speak the protocol of KIP-848 (group.protocol=consumer), "
              "who cannot ask for one. They are told to be heard every 5 s, or three times as "
              "often as this." },
    { "group.max.size", CONFIG_INT, 1, INT32_MAX, .preset = "10000", OF_BROKER(group_members_max),
      .help = "Members that one consumer group may have. The next one is turned away." },
};

const size_t config_options_count = sizeof config_options / sizeof config_options[0];

/* ---- looking things up ---------------------------------------------------------------------- */

static const char listener_prefix[] = "listeners.";

bool config_option_is_of(const struct config_option *o, enum config_program program)
{
    return o->at[program] != CONFIG_ABSENT;
}

bool config_option_is_list(const struct config_option *o)
{
    return o->type == CONFIG_CONTROLLERS || o->type == CONFIG_NETWORKS;
}

bool config_option_is_of_listener(const struct config_option *o)
{
    return strncmp(o->key, listener_prefix, sizeof listener_prefix - 1) == 0;
}

/* * in a pattern is one component. */
static bool matches(const char *pattern, const char *key)
{
    for (; *pattern != '\0'; pattern++) {
        size_t n = *pattern == '*' ? strcspn(key, ".") : (size_t)(*pattern == *key);
        if (n == 0) return false;
        key += n;
    }
    return *key == '\0';
}

static size_t dots(const char *text)
{
    size_t n = 0;
    for (; *text != '\0'; text++) n += *text == '.';
    return n;
}

const struct config_option *config_option_find(enum config_program program, const char *key)
{
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        if (config_option_is_of(o, program) && matches(o->key, key)) return o;
    }
    return NULL;
}

bool config_option_is_section(enum config_program program, const char *key)
{
    size_t depth = dots(key);
    if (key[0] == '\0' || key[strlen(key) - 1] == '.') return false;
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        char head[128];
        size_t n = 0, seen = 0;
        if (!config_option_is_of(o, program) || dots(o->key) <= depth) continue;
        for (; o->key[n] != '.' || seen++ < depth; n++) continue;
        snprintf(head, sizeof head, "%.*s", (int)n, o->key);
        if (matches(head, key)) return true;
    }
    return false;
}

void config_option_variable(const char *key, char *out, size_t size)
{
    size_t n = (size_t)snprintf(out, size, "FLOTILLA_");
    for (; *key != '\0' && n + 3 < size; key++) {
        out[n++] = *key == '.' ? '_' : (char)toupper((unsigned char)*key);
        if (*key == '.') out[n++] = '_';
    }
    out[n] = '\0';
}

/* ---- did you mean --------------------------------------------------------------------------- */

enum { SUGGEST_KEY_MAX = 64 };

static size_t least(size_t a, size_t b, size_t c)
{
    size_t m = a < b ? a : b;
    return m < c ? m : c;
}

/* People write node.id, node-id and NodeID for node_id. */
static size_t plain_form(const char *key, char out[SUGGEST_KEY_MAX])
{
    size_t n = 0;
    for (; *key != '\0' && n + 1 < SUGGEST_KEY_MAX; key++)
        if (isalnum((unsigned char)*key)) out[n++] = (char)tolower((unsigned char)*key);
    out[n] = '\0';
    return n;
}

/* Edits between two words; neighbours that changed places count once (optimal string alignment). */
static size_t distance(const char *a, size_t a_n, const char *b, size_t b_n)
{
    size_t rows[3][SUGGEST_KEY_MAX + 1];
    size_t *before = rows[0], *last = rows[1], *now = rows[2];
    for (size_t j = 0; j <= b_n; j++) last[j] = before[j] = j;
    for (size_t i = 1; i <= a_n; i++) {
        now[0] = i;
        for (size_t j = 1; j <= b_n; j++) {
            size_t change = last[j - 1] + (a[i - 1] != b[j - 1]);
            now[j] = least(change, last[j] + 1, now[j - 1] + 1);
            bool swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
            if (swapped && before[j - 2] + 1 < now[j]) now[j] = before[j - 2] + 1;
        }
        size_t *spare = before;
        before = last;
        last = now;
        now = spare;
    }
    return last[b_n];
}

/* How far `key` is from an option: from its whole name, or from its last words (partitions for
 * num.partitions), which counts as one edit more. */
static size_t distance_to_option(const char *key, size_t n, const char *option_key)
{
    char whole[SUGGEST_KEY_MAX];
    size_t best = distance(key, n, whole, plain_form(option_key, whole));
    for (const char *dot = strchr(option_key, '.'); dot != NULL; dot = strchr(dot + 1, '.')) {
        size_t d = 1 + distance(key, n, whole, plain_form(dot + 1, whole));
        if (d < best) best = d;
    }
    return best;
}

/* The option's key with the listener's name that `key` has, if it has one. */
static void fill_in_name(const char *option_key, const char *key, char *out, size_t size)
{
    const char *star = strchr(option_key, '*');
    const char *dot = strchr(key, '.');
    if (star == NULL)
        snprintf(out, size, "%s", option_key);
    else if (dot == NULL)
        snprintf(out, size, "%.*s<name>%s", (int)(star - option_key), option_key, star + 1);
    else
        snprintf(out, size, "%.*s%.*s%s", (int)(star - option_key), option_key,
                 (int)strcspn(dot + 1, "."), dot + 1, star + 1);
}

bool config_option_suggest(enum config_program program, const char *key, char *out, size_t size)
{
    char mine[SUGGEST_KEY_MAX];
    char candidate[128];
    size_t n = plain_form(key, mine);
    size_t best = n / 3 + 1; /* a third of it mistyped is still a guess, half is none */
    bool found = false;
    if (n == 0 || n + 1 == SUGGEST_KEY_MAX) return false;
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        if (!config_option_is_of(o, program)) continue;
        fill_in_name(o->key, key, candidate, sizeof candidate);
        size_t d = distance_to_option(mine, n, candidate);
        if (d >= best) continue;
        best = d;
        found = true;
        snprintf(out, size, "%s", candidate);
    }
    return found;
}
