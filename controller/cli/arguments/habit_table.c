#include "controller/cli/arguments/habit_table.h"

#include <stddef.h>

#define ANY ".*"
#define NUMBER "[0-9]+"
#define HOST "([^:,]+)"
#define RECORDS "consume produce"
#define RESET "group/reset"
#define TOPIC_VIEWS "topic/list topic/describe"
#define ACLS "acl/add acl/delete acl/list"

/* Only the leading members of a row are positional. */
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"

/* clang-format off */
const struct habit_synonym habit_groups[] = {
    { "topics", "topic" },         { "groups", "group" },           { "brokers", "broker" },
    { "partitions", "partition" }, { "acls", "acl" },               { "users", "user" },
    { "context", "profile" },      { "profiles", "profile" },       { "consumer-groups", "group" },
    { "transactions", "transaction" },
    { 0 },
};

const struct habit_synonym habit_verbs[] = {
    { "ls", "list" }, { "rm", "delete" }, { "info", "describe" }, { 0 },
};

const struct habit_command habit_commands[] = {
    /* rpk and nats */
    { "topic produce", NULL, "produce" },
    { "topic consume", NULL, "consume" },
    { "topic trim-prefix", NULL, "topic/trim" },
    { "topic purge", NULL, "topic/trim", "?--to=end" },
    { "topic alter-config", NULL, "topic/config" },
    { "topic add-partitions", NULL, NULL,
      "give the new total instead: flotilla topic grow TOPIC PARTITIONS", HABIT_REFUSED },
    { "group seek", NULL, RESET, "?--all-topics", .scope = "seek" },
    { "group offset-delete", NULL, "group/delete-offsets" },
    { "cluster health", NULL, "cluster/status", "?--check" },
    { "cluster info", NULL, "cluster/status" },
    { "cluster metadata", NULL, "cluster/status" },
    { "cluster logdirs describe", NULL, "cluster/disk" },
    { "cluster logdirs", NULL, "cluster/disk" },
    { "cluster loggers", NULL, "cluster/log-level" },
    { "cluster balance", NULL, "cluster/rebalance" },
    { "acl create", NULL, "acl/add" },
    { "security acl create", NULL, "acl/add" },
    { "security acl list", NULL, "acl/list" },
    { "security acl delete", NULL, "acl/delete" },
    { "security user create", NULL, "user/create" },
    { "security user list", NULL, "user/list" },
    { "security user delete", NULL, "user/delete" },
    { "status", NULL, "cluster/status" },
    { "pub", NULL, "produce" },
    { "sub", NULL, "consume", "?--follow" },

    /* Kafka's scripts */
    { "topic", "--list", "topic/list" },
    { "topic", "--describe", "topic/describe" },
    { "topic", "--create", "topic/create" },
    { "topic", "--delete", "topic/delete" },
    { "topic", "--alter", "topic/grow" },
    { "group", "--list", "group/list" },
    { "group", "--describe", "group/describe" },
    { "group", "--delete", "group/delete" },
    { "group", "--delete-offsets", "group/delete-offsets" },
    { "group", "--reset-offsets", RESET, "?--dry-run" },
    { "acl", "--list", "acl/list" },
    { "acl", "--add", "acl/add" },
    { "acl", "--remove", "acl/delete" },
    { "configs", "--describe", "topic/config", NULL, HABIT_ACCEPTED, "show-configs" },
    { "configs", "--alter", "topic/config", NULL, HABIT_ACCEPTED, "alter-configs" },
    { "console-producer", NULL, "produce" },
    { "console-consumer", NULL, "consume", "?--from=end ?--follow" },
    { "get-offsets", NULL, "topic/offsets" },
    { "log-dirs", "--describe", "cluster/disk" },
    { "delete-records", NULL, NULL, "use flotilla topic trim TOPIC --partition N --to OFFSET",
      HABIT_REFUSED },
    { "leader-election", NULL, NULL, "use flotilla partition elect TOPIC-PARTITION", HABIT_REFUSED },
    { "reassign-partitions", NULL, NULL,
      "see a plan with flotilla cluster rebalance --dry-run, or move one partition with flotilla "
      "partition reassign TOPIC-PARTITION --brokers LIST", HABIT_REFUSED },

    /* kcat */
    { "", "-L", "topic/describe", NULL, HABIT_ACCEPTED, "kcat" },
    { "", "-Q", "topic/offsets", NULL, HABIT_ACCEPTED, "kcat" },
    { "", "-P", "produce", NULL, HABIT_ACCEPTED, "kcat" },
    { "", "-G", "consume", "?--from=end ?--follow", HABIT_ACCEPTED, "kcat" },
    { "", "-C", "consume", "?--follow", HABIT_ACCEPTED, "kcat" },
    { "", "-t", "consume", "?--follow", HABIT_SUGGESTED, "kcat" },
    { 0 },
};

const struct habit_option habit_options[] = {
    /* Letters that mean something else here. These patterns match no valid value of Flotilla's. */
    { "topic/offsets", "-t", "([^:]+):([0-9]+):([0-9]{13})", "TOPIC=$1 --partition=$2 --at=@$3", HABIT_SUGGESTED },
    { "topic/offsets", "-t", "([^:]+):([0-9]+):-[12]", "TOPIC=$1 --partition=$2", HABIT_SUGGESTED },
    { "group/delete-offsets", "-t", "([^:]+):([0-9]+)", "TOPIC=$1 --partition=$2", HABIT_SUGGESTED },
    { "kcat", "-t", ANY, "TOPIC=$0", HABIT_SUGGESTED },
    { RECORDS " " TOPIC_VIEWS " topic/offsets group/delete-offsets", "-t",
      "([0-9]+[._-])?[A-Za-z_].*", "TOPIC=$0", HABIT_SUGGESTED },
    { "consume", "-c", NUMBER, "--count=$0", HABIT_SUGGESTED },
    { "topic/create", "-c", ".+=.*", "--config=$0", HABIT_SUGGESTED },
    { "topic/describe", "-c", "", "topic/config", HABIT_SUGGESTED },
    { "consume", "-o", "start|oldest|beginning", "--from=beginning", HABIT_SUGGESTED },
    { "consume", "-o", "end|newest", "--from=end", HABIT_SUGGESTED },
    { "consume", "-o", ":end", "!--follow", HABIT_SUGGESTED },
    { "consume", "-o", "stored", "", HABIT_SUGGESTED },
    { "consume", "-o", "-?[0-9]+", "--from=$0", HABIT_SUGGESTED },
    { "consume", "-o", "s?@([0-9]{13})", "--from=@$1", HABIT_SUGGESTED },
    { "consume", "-o", "@([0-9]{10})", "--from=@$1000", HABIT_SUGGESTED },
    { "consume", "-o", "@(-[0-9]+[a-z]+|[0-9]{4}-[0-9-]+(T[0-9:.]+Z)?)", "--from=$1", HABIT_SUGGESTED },
    { "consume", "-o", "e@([0-9]{13})", "--until=@$1 !--follow", HABIT_SUGGESTED },
    { "consume", "-o", ":([0-9]+)", "--until=$1", HABIT_SUGGESTED },
    { "consume", "-o", "([0-9]+):([0-9]+|end)", "--from=$1 --until=$2", HABIT_SUGGESTED },
    { "consume", "-o", "@([0-9]{13}):([0-9]{13})", "--from=@$1 --until=@$2", HABIT_SUGGESTED },
    { "topic/trim", "-o", "end|[0-9]+|@.*", "--to=$0", HABIT_SUGGESTED },
    { "consume", "-f", ".*%.*", "--format=$0", HABIT_SUGGESTED },

    /* These match valid values that are unlikely to be meant in Flotilla's sense. */
    { "produce", "-k --key", "[A-Za-z0-9].*", "--fixed-key=$0", HABIT_AMBIGUOUS },
    { "seek", "--to", "[0-9]{10}", "--to=@$0000", HABIT_AMBIGUOUS },
    { "seek", "--to", "[0-9]{13}", "--to=@$0", HABIT_AMBIGUOUS },

    /* Connecting, and output */
    { NULL, "--bootstrap-server --bootstrap-servers --broker-list --brokers", ANY, "--bootstrap=$0" },
    { "kcat", "-b", HOST, "--bootstrap=$1:9092" },
    { "kcat", "-b", HOST "," HOST, "--bootstrap=$1:9092,$2:9092" },
    { "kcat", "-b", HOST "," HOST "," HOST, "--bootstrap=$1:9092,$2:9092,$3:9092" },
    { NULL, "--consumer.config --producer.config", ANY, "--command-config=$0" },
    { NULL, "--context", ANY, "--profile=$0" },
    { NULL, "--format", ANY, "--output=$0" },
    { NULL, "--no-confirm", NULL, "--yes" },
    { NULL, "-X", "(brokers|bootstrap\\.servers)=(.*)", "--bootstrap=$2" },
    { NULL, "-X --command-property --consumer-property --producer-property", ANY,
      "put client settings in a properties file, and pass --command-config FILE", HABIT_REFUSED },
    { "user/create user/password", "-p --password", ANY,
      "other users can read a command line; send the password to standard input", HABIT_REFUSED },
    { NULL, "--password", ANY,
      "other users can read a command line; use --password-file FILE", HABIT_REFUSED },
    { NULL, "-J", NULL, "--json", HABIT_SUGGESTED }, /* the keys differ from kcat's */
    { NULL, "--dry", NULL, "--dry-run" },
    { "topic/create", "-d --validate-only", NULL, "--dry-run" },
    { "acl/delete", "-d", NULL, "--dry-run" },
    { "topic/config", "-d", NULL, "--dry-run" },

    /* Topics */
    { NULL, "--replication-factor --replicas", ANY, "--replication=$0" },
    { NULL, "--topic-config", ANY, "--config=$0" },
    { "topic/grow", "--partitions", ANY, "PARTITIONS=$0" },
    { "topic/grow", "--config", ANY, "topic/config --set=$0", HABIT_SUGGESTED },
    { "topic/list", "-i --internal", NULL, "" },
    { "topic/list", "--exclude-internal", NULL, "--regex TOPIC=.*" },
    { "topic/list", "-d --detailed", NULL, "topic/describe" },
    { "topic/describe", "-p --print-partitions -s --print-summary", NULL, "" },
    { "topic/describe", "--print-configs", NULL, "topic/config" },
    { "topic/describe", "--under-replicated-partitions", NULL, "--only=under-replicated" },
    { "topic/describe", "--unavailable-partitions", NULL, "--only=leaderless" },
    { "topic/describe", "--under-min-isr-partitions", NULL, "--only=leaderless", HABIT_SUGGESTED },
    { "topic/offsets", "--time", "-1|-2|latest|earliest", "" },
    { "topic/offsets", "--time", NUMBER, "--at=@$0" },
    { "topic/trim", "--offset", "end|[0-9]+|@.*", "--to=$0" },
    { "topic/trim topic/offsets consume", "--partitions", NUMBER, "--partition=$0" },
    { "cluster/disk", "--topics --topic-list", ANY, "TOPIC=$0", .is_list = true },

    /* Settings */
    { "show-configs alter-configs", "--entity-type", "topics", "" },
    { "show-configs alter-configs", "--entity-type", "groups", "group/config" },
    { "show-configs alter-configs", "--entity-type", ANY,
      "use flotilla cluster config for brokers, flotilla quota for quotas, and flotilla user for "
      "passwords", HABIT_REFUSED },
    { "show-configs alter-configs", "--entity-name", ANY, "TOPIC=$0" },
    { "show-configs", "--all", NULL, "" },
    { "alter-configs", "--add-config", "([^=]+)=\\[(.*)]", "--set=$1=$2", .is_list = true },
    { "alter-configs", "--add-config", ANY, "--set=$0", .is_list = true },
    { "alter-configs", "--delete-config", ANY, "--unset=$0", .is_list = true },
    { "topic/config", "-s", ANY, "--set=$0" },
    { "topic/config", "--delete", ANY, "--unset=$0" },

    /* Groups. Rows that repeat an option of Flotilla subject the line to the checks of a reset. */
    { "group/describe", "--members --offsets --state -s --print-summary --print-commits", NULL, "" },
    { "group/describe", "--all-groups", NULL, "group/list", HABIT_SUGGESTED },
    { "group/delete", "--topic", ANY, "group/delete-offsets TOPIC=$0", HABIT_SUGGESTED },
    { RESET " group/delete-offsets", "--topic", "([^:]+):([0-9]+)", "TOPIC=$1 --partition=$2", .is_preview = true },
    { RESET " group/delete-offsets", "--topic", ".*:.*",
      "run the command once for each partition, with --partition N", HABIT_REFUSED },
    { RESET, "--topic", ANY, "TOPIC=$0", .is_preview = true },
    { RESET, "--group", ANY, "GROUP=$0", .is_preview = true },
    { RESET, "--to-earliest", NULL, "--to=beginning", .is_preview = true },
    { RESET, "--to-latest", NULL, "--to=end", .is_preview = true },
    { RESET, "--to-offset", NUMBER, "--to=$0", .is_preview = true },
    { RESET, "--to-datetime", "[0-9]{4}-.*", "--to=$0", .is_preview = true },
    { RESET, "--to-current", NULL, "--shift-by=0", .is_preview = true },
    { RESET, "--by-duration", "P([0-9]+)D(T0H0M0S)?", "--to=-$1d", .is_preview = true },
    { RESET, "--by-duration", "P(0D)?T([0-9]+)H(0M)?(0S)?", "--to=-$2h", .is_preview = true },
    { RESET, "--by-duration", "P(0D)?T(0H)?([0-9]+)M(0S)?", "--to=-$3m", .is_preview = true },
    { RESET, "--by-duration", "P(0D)?T(0H0M)?([0-9]+)S", "--to=-$3s", .is_preview = true },
    { RESET, "--by-duration", ANY, "give the time in one unit, as in --to -90m", HABIT_REFUSED },
    { RESET, "--execute", NULL, "!--dry-run" },
    { RESET, "--export", NULL, "--json", HABIT_SUGGESTED, .is_preview = true },
    { RESET, "--from-file --to-file --to-group", ANY,
      "give exact offsets with --offsets PARTITION=OFFSET,...", HABIT_REFUSED },
    { RESET, "--all-groups", NULL, "run the command once for each group", HABIT_REFUSED },
    { RESET, "--all-topics", NULL, "--all-topics" },
    { RESET, "--shift-by", "\\+?(.*)", "--shift-by=$1" },
    { RESET, "--to", "start", "--to=beginning" },
    { RESET, "--topics", ANY, "TOPIC=$0", .is_list = true },
    { RESET, "--allow-new-topics", NULL, "" },

    /* Records */
    { NULL, "--max-messages --num", ANY, "--count=$0" },
    { "consume", "--offset", "start|oldest", "--from=beginning" },
    { "consume", "--offset", "@(-[0-9]+[a-z]+):end", "--from=$1" },
    { "consume", "--use-schema-registry", NULL, "use --registry URL", HABIT_REFUSED },
    { "kcat", "-s", "(key=|value=)?avro", "use --registry URL instead of -s and -r", HABIT_REFUSED },
    { NULL, "--offset", ANY, "--from=$0" },
    { NULL, "--from-beginning", NULL, "--from=beginning" },
    { NULL, "--to-earliest", NULL, "--to=beginning" },
    { NULL, "--to-latest", NULL, "--to=end" },
    { "consume", "--include --whitelist", ANY, "--regex TOPIC=$0" },
    { "consume", "--isolation-level", "read_(.*)", "--isolation=$1" },
    { "consume", "--read-committed", NULL, "--isolation=committed" },
    { "consume", "--timeout-ms", NUMBER, "!--follow", HABIT_SUGGESTED },
    { "consume", "-G", ANY, "--group=$0" },
    { "consume", "-e", NULL, "!--follow" },
    { "consume", "-C -u", NULL, "" },
    { RECORDS " kcat", "-q", NULL, "" },
    { RECORDS, "-K", ANY, "--key=$0" },
    { RECORDS, "--property --formatter-property --reader-property", "(print|parse)\\.key=true", "?--key=\\t" },
    { RECORDS, "--property --formatter-property --reader-property", "key\\.separator=(.*)", "--key=$1" },
    { "consume", "--property --formatter-property", ANY,
      "choose the fields with --format, as in --format '%d %p %o %h %k %v\\n'", HABIT_REFUSED },
    { "produce", "--property --reader-property", ANY,
      "describe the input with --format, --header or --input json", HABIT_REFUSED },
    { "produce", "-f", ANY, "--format=$0" },
    { "produce", "-z --compression-codec", ANY, "--compression=$0" },
    { "produce", "--acks --request-required-acks", "-1|all", "" },
    { "produce", "-P --sync", NULL, "" },
    { "produce", "-l", ANY, "send the file to standard input: flotilla produce TOPIC < FILE", HABIT_REFUSED },
    { "produce", "-Z", NULL, "write a null value with --input json and {\"key\": \"K\", \"value\": null}", HABIT_REFUSED },

    /* ACLs. A host is only suggested, because --allow-host and --deny-host would mean the same. */
    { ACLS, "--allow-principal --principal", ANY, "PRINCIPAL=$0" },
    { ACLS, "--deny-principal", ANY, "PRINCIPAL=$0 --deny" },
    { ACLS, "--allow-host --deny-host", ANY, "--host=$0", HABIT_SUGGESTED },
    { ACLS, "--resource-pattern-type", "prefixed|PREFIXED", "--prefixed" },
    { ACLS, "--resource-pattern-type", "literal|LITERAL", "" },
    { "acl/add acl/delete", "--operation", ANY, "--operation=$0", .is_list = true },
    { "acl/delete", "--force", NULL, "--yes" },

    /* Kafka's scripts name with options what is an argument here. */
    { NULL, "--topic", ANY, "TOPIC=$0" },
    { NULL, "--group", ANY, "GROUP=$0" },
    { 0 },
};
/* clang-format on */
