#include "common/config/kafka_names.h"

#include <ctype.h>
#include <string.h>

#include "common/config/option.h"

const struct config_alias config_aliases[] = {
    { "node.id", "node_id", NULL },
    { "broker.id", "node_id", NULL },
    { "broker.rack", "rack", NULL },
    { "controller.quorum.voters", "controllers", NULL },
    { "controller.quorum.election.timeout.ms", "election_timeout", "ms" },
    { "log.retention.minutes", "log.retention.ms", "m" },
    { "log.retention.hours", "log.retention.ms", "h" },
    { "log.roll.hours", "log.roll.ms", "h" },
};

const size_t config_aliases_count = sizeof config_aliases / sizeof config_aliases[0];

const struct config_alias *config_alias_find(enum config_program program, const char *key)
{
    for (size_t i = 0; i < config_aliases_count; i++) {
        const struct config_alias *alias = &config_aliases[i];
        if (strcmp(alias->key, key) == 0 && config_option_find(program, alias->option_key) != NULL)
            return alias;
    }
    return NULL;
}

bool config_alias_adds_unit(const struct config_alias *alias, struct slice value)
{
    return alias->unit != NULL && value.n > 0 && value.n < 32 && isdigit(value.at[0]) &&
           isdigit(value.at[value.n - 1]);
}

bool config_is_kafka_name(const char *option_key)
{
    static const char *const own_sections[] = { "listeners.",       "tls.",    "oauth.",
                                                "remote.identity.", "mirror.", "http_api." };
    for (size_t i = 0; i < sizeof own_sections / sizeof *own_sections; i++)
        if (strncmp(option_key, own_sections[i], strlen(own_sections[i])) == 0) return false;
    return strchr(option_key, '.') != NULL;
}

struct advice_row {
    const char *key;                          /* a final dot makes it a prefix */
    const char *replacement[CONFIG_PROGRAMS]; /* for a broker, for a controller */
    const char *text;
};

static const char one_directory[] = "it takes one directory";
static const char per_listener[] = "give each listener its tls and authentication";
static const char no_threads[] = "Flotilla sizes its threads and socket buffers itself";
static const char always_majority[] =
    "a write is always acknowledged once a majority of replicas has synced it";
static const char per_topic[] =
    "set it on each topic with flotilla topic config, or for all with flotilla cluster config";
static const char listener_kinds[] = "give each listener a kind, kafka or control";

/* The first row that matches applies. */
static const struct advice_row advice_rows[] = {
    { "log.dirs", { "data", "data" }, one_directory },
    { "log.dir", { "data", "data" }, one_directory },
    { "metadata.log.dir", { "data", "data" }, one_directory },
    { "listeners", { "listeners.<name>.bind", "listen" }, NULL },
    { "port", { "listeners.<name>.bind", "listen" }, NULL },
    { "host.name", { "listeners.<name>.bind", "listen" }, NULL },
    { "advertised.listeners", { "listeners.<name>.advertised", "advertised" }, NULL },
    { "advertised.host.name", { "listeners.<name>.advertised", "advertised" }, NULL },
    { "advertised.port", { "listeners.<name>.advertised", "advertised" }, NULL },
    { "inter.broker.listener.name", { "listeners.<name>.kind", NULL }, listener_kinds },
    { "controller.listener.names", { "listeners.<name>.kind", NULL }, listener_kinds },
    { "controller.quorum.bootstrap.servers", { "controllers", "controllers" }, NULL },
    { "zookeeper.connect", { "controllers", "controllers" }, "Flotilla does not use ZooKeeper" },
    { "queued.max.request.bytes", { "memory", "memory" }, "it also covers responses" },
    { "log.segment.delete.delay.ms", { "erase_grace", NULL }, "it applies to deleted topics" },
    { "process.roles", { 0 }, "the program decides: flotilla-broker or flotilla-controller" },
    { "cluster.id", { 0 }, "the controllers generate the cluster id" },
    { "zookeeper.", { 0 }, "Flotilla does not use ZooKeeper" },
    { "listener.", { 0 }, per_listener },
    { "security.", { 0 }, "tls.cluster secures the links between nodes" },
    { "ssl.", { 0 }, "tls.ca, tls.cert and tls.key name PEM files" },
    { "sasl.oauthbearer.", { 0 }, "use oauth.jwks, oauth.issuer and oauth.audience" },
    { "sasl.", { 0 }, "authentication lists the mechanisms, and flotilla user creates users" },
    { "authorizer.class.name",
      { "authorization", "authorization" },
      "it is off, audit or enforce" },
    { "super.users", { "super_users", "super_users" }, NULL },
    { "num.network.threads", { "io_threads", NULL }, "its default follows the number of cores" },
    { "num.io.threads", { 0 }, no_threads },
    { "num.replica.fetchers", { 0 }, no_threads },
    { "num.recovery.threads.per.data.dir", { 0 }, no_threads },
    { "background.threads", { 0 }, no_threads },
    { "log.cleaner.threads", { 0 }, no_threads },
    { "socket.send.buffer.bytes", { 0 }, no_threads },
    { "socket.receive.buffer.bytes", { 0 }, no_threads },
    { "min.insync.replicas", { 0 }, always_majority },
    { "unclean.leader.election.enable", { 0 }, always_majority },
    { "log.flush.", { 0 }, always_majority },
    { "replica.", { 0 }, "partitions are replicated with Raft" },
    { "transaction.state.log.min.isr", { 0 }, always_majority },
    { "transaction.", { 0 }, "transactions need no tuning, and are always verified" },
    { "log.cleanup.policy", { 0 }, per_topic },
    { "log.cleaner.delete.retention.ms", { 0 }, per_topic },
    { "log.cleaner.min.cleanable.ratio", { 0 }, per_topic },
    { "log.cleaner.min.compaction.lag.ms", { 0 }, per_topic },
    { "log.cleaner.max.compaction.lag.ms", { 0 }, per_topic },
    { "log.message.timestamp.", { 0 }, per_topic },
    { "compression.type", { 0 }, per_topic },
    { "log.cleaner.enable", { 0 }, "compaction is always enabled" },
    { "delete.topic.enable", { 0 }, "topics can always be deleted" },
};

static bool is_essential(const struct advice_row *row)
{
    static const char *const keys[] = { "log.dirs",
                                        "metadata.log.dir",
                                        "listeners",
                                        "advertised.listeners",
                                        "authorizer.class.name",
                                        "controller.quorum.bootstrap.servers" };
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (strcmp(row->key, keys[i]) == 0) return true;
    return row->text == per_topic && strncmp(row->key, "log.", strlen("log.")) == 0;
}

static bool row_matches(const struct advice_row *row, const char *key)
{
    size_t n = strlen(row->key);
    return row->key[n - 1] == '.' ? strncmp(row->key, key, n) == 0 : strcmp(row->key, key) == 0;
}

bool config_kafka_advice(enum config_program program, const char *key,
                         struct config_kafka_advice *out)
{
    for (size_t i = 0; i < sizeof advice_rows / sizeof advice_rows[0]; i++) {
        const struct advice_row *row = &advice_rows[i];
        if (!row_matches(row, key)) continue;
        *out =
            (struct config_kafka_advice){ row->replacement[program], row->text, is_essential(row) };
        return true;
    }
    return false;
}
