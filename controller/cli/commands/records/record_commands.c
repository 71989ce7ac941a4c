#include "controller/cli/commands/records/record_commands.h"

#include "common/base/assert.h"
#include "controller/cli/arguments/start_at.h"
#include "controller/cli/client/brokers.h"
#include "controller/cli/client/topic_set.h"
#include "controller/cli/commands/records/record_printer.h"
#include "controller/cli/commands/records/staged_options.h"
#include "controller/cli/records/partitioner.h"

struct slice record_key_separator(struct cli *cli)
{
    const char *text = args_text(cli->args, "key", NULL);
    if (text == NULL) return SLICE_NULL;
    uint8_t *bytes = arena_alloc(&cli->arena, strlen(text) + 1);
    ASSERT(bytes != NULL);
    return slice_of(bytes, separator_unescape(text, bytes));
}

const char *record_format_option(struct cli *cli)
{
    const char *text = args_text(cli->args, "format", NULL);
    if (text == NULL || strcmp(text, "table") == 0) return NULL;
    if (strcmp(text, "json") != 0) return text;
    cli->is_json = true;
    return NULL;
}

static const struct option produce_options[] = {
    { .name = "partition",
      .letter = 'p',
      .kind = OPTION_NUMBER,
      .value = "N",
      .min = 0,
      .max = LIMIT_PARTITIONS_PER_TOPIC,
      .help = "write all records to this partition. Default: choose by key, and send each batch of "
              "records without a key to the next partition" },
    { .name = "key",
      .letter = 'k',
      .kind = OPTION_TEXT,
      .value = "SEPARATOR",
      .help = "split each line into key and value at the first SEPARATOR, which may contain the "
              "escapes \\t, \\r, \\0, \\\\ and \\xNN. A line without it gets no key and causes "
              "a warning. To give the key itself, use --fixed-key" },
    { .name = "fixed-key",
      .kind = OPTION_TEXT,
      .value = "KEY",
      .help = "the key of every record that has none of its own" },
    { .name = "compression",
      .kind = OPTION_CHOICE,
      .value = "CODEC",
      .choices = "none|gzip|snappy|lz4|zstd",
      .help = "compress batches with gzip, snappy, lz4 or zstd. Default: none" },
    { .name = "header",
      .letter = 'H',
      .kind = OPTION_TEXT,
      .value = "NAME=VALUE",
      .is_repeatable = 1,
      .help = "add a header to every record; NAME:VALUE works too. Can be repeated" },
    { .name = "format",
      .kind = OPTION_TEXT,
      .value = "FORMAT",
      .help = "the layout of each line, as in '%k,%v', with the fields %k key, %v value, %p "
              "partition and %d timestamp in milliseconds. json means -o json" },
    { .name = "input",
      .kind = OPTION_CHOICE,
      .value = "FORM",
      .choices = "lines|json",
      .help = "with json, each line is an object as consume -o json prints it, with or without "
              "--decode. Its key, value, headers and timestamp are used. Default: lines" },
    { .name = "keep-partitions",
      .kind = OPTION_FLAG,
      .help =
          "with --input json, write each line that came from this topic to its original partition" },
    { .name = "encode",
      .kind = OPTION_FLAG,
      .help =
          "read values as JSON, and encode them with the latest schema of the subject TOPIC-value; "
          "also keys, if TOPIC-key exists. With --input json, write an edited value_decoded or "
          "key_decoded instead of the line's bytes" },
    { .name = "value-schema",
      .kind = OPTION_TEXT,
      .value = "SCHEMA",
      .help =
          "encode values with this schema of the registry: latest, an id, SUBJECT or SUBJECT:VERSION" },
    { .name = "key-schema", .kind = OPTION_TEXT, .value = "SCHEMA", .help = "the same for keys" },
    { .name = "value-format",
      .kind = OPTION_CHOICE,
      .value = "FORMAT",
      .choices = FORMAT_PLAIN_CHOICES "|" FORMAT_SCHEMA_CHOICES,
      .help =
          "encode values in this format, from the text that consume --decode prints. Default: text" },
    { .name = "key-format",
      .kind = OPTION_CHOICE,
      .value = "FORMAT",
      .choices = FORMAT_PLAIN_CHOICES "|" FORMAT_SCHEMA_CHOICES,
      .help = "the same for keys" },
    SCHEMA_FILE_OPTIONS,
    REGISTRY_OPTIONS,
    { .name = "raw",
      .kind = OPTION_FLAG,
      .help = "keep carriage returns and byte order marks, and do not convert UTF-16 to UTF-8" },
    STAGED_DELAY_OPTION("for a staging topic: deliver the records this long after they are "
                        "written, as in 90s or 2d"),
    { .name = "at",
      .kind = OPTION_TEXT,
      .value = "TIME",
      .help = "for a staging topic: deliver the records at this time, as in 2027-01-31T12:00:00Z "
              "or @MILLISECONDS since 1970" },
    { .name = "half",
      .kind = OPTION_TEXT,
      .value = "GROUP",
      .help = "for a staging topic: hold the records until they are committed. GROUP names the "
              "producers, and appears in check requests" },
    BROKERS_OPTIONS,
    { 0 },
};

static const struct option consume_options[] = {
    { .name = "partition",
      .letter = 'p',
      .kind = OPTION_NUMBER,
      .value = "N",
      .min = 0,
      .max = LIMIT_PARTITIONS_PER_TOPIC,
      .help = "read only this partition. Default: all partitions" },
    { .name = "from",
      .letter = 'f',
      .kind = OPTION_TEXT,
      .value = "WHERE",
      .help = "where to start: " START_AT_HELP },
    { .name = "until",
      .kind = OPTION_TEXT,
      .value = "WHERE",
      .help = "stop each partition before this offset, or before its first record at or after "
              "this time. Takes the same values as --from" },
    { .name = "count",
      .letter = 'n',
      .kind = OPTION_NUMBER,
      .value = "N",
      .min = 1,
      .max = INT64_MAX,
      .help = "exit after N records" },
    { .name = "follow",
      .letter = 'F',
      .kind = OPTION_FLAG,
      .help = "keep waiting for new records" },
    { .name = "isolation",
      .kind = OPTION_CHOICE,
      .value = "LEVEL",
      .choices = "committed|uncommitted",
      .help = "committed skips aborted transactions and stops before the first open one; "
              "uncommitted prints all records. Default: committed" },
    { .name = "key",
      .letter = 'k',
      .kind = OPTION_TEXT,
      .value = "SEPARATOR",
      .help = "print the key and SEPARATOR before each value. Escapes such as \\t work as in "
              "produce" },
    { .name = "format",
      .kind = OPTION_TEXT,
      .value = "FORMAT",
      .help = "print each record as in '%p %o %k %v\\n', with the fields %t topic, %p partition, "
              "%o offset, %d timestamp in milliseconds, %k key, %v value, %h headers, and %K and "
              "%V for the sizes of key and value (-1 if null). json means -o json" },
    { .name = "group",
      .letter = 'g',
      .kind = OPTION_TEXT,
      .value = "GROUP",
      .help = "join this consumer group, read the partitions that it assigns from its offsets, "
              "and commit what was printed. --from applies where the group has no offset" },
    { .name = "share",
      .kind = OPTION_TEXT,
      .value = "GROUP",
      .help = "join this share group, and acknowledge each record after it was printed. A new "
              "group starts at the end, unless its share.auto.offset.reset says otherwise. Without "
              "--follow, exit when no record is available" },
    { .name = "ack",
      .kind = OPTION_CHOICE,
      .value = "TYPE",
      .choices = "accept|release|reject",
      .help = "with --share: accept finishes a record, release has it delivered again, and reject "
              "makes it a dead letter. Default: accept" },
    { .name = "grep",
      .kind = OPTION_TEXT,
      .value = "TEXT",
      .is_repeatable = 1,
      .help =
          "print only records whose value contains TEXT, in its bytes or when decoded. The --grep options can be combined and repeated; a record must meet all of them" },
    { .name = "grep-regex",
      .kind = OPTION_TEXT,
      .value = "PATTERN",
      .is_repeatable = 1,
      .help = "print only records whose value contains a match of this RE2 pattern" },
    { .name = "grep-any",
      .kind = OPTION_TEXT,
      .value = "TEXT",
      .is_repeatable = 1,
      .help = "print only records whose key, value or headers contain TEXT, as the console's "
              "search box does" },
    { .name = "grep-any-regex",
      .kind = OPTION_TEXT,
      .value = "PATTERN",
      .is_repeatable = 1,
      .help =
          "print only records whose key, value or headers contain a match of this RE2 pattern" },
    { .name = "grep-key",
      .kind = OPTION_TEXT,
      .value = "KEY",
      .is_repeatable = 1,
      .help =
          "print only records with this key: text, an integer, a UUID, 0x and hex digits, or what --decode prints. Every partition is searched" },
    { .name = "grep-key-regex",
      .kind = OPTION_TEXT,
      .value = "PATTERN",
      .is_repeatable = 1,
      .help = "print only records whose key contains a match of this RE2 pattern" },
    { .name = "grep-header",
      .kind = OPTION_TEXT,
      .value = "HEADER",
      .is_repeatable = 1,
      .help = "print only records with this header: NAME, NAME=VALUE or NAME~PATTERN" },
    { .name = "grep-field",
      .kind = OPTION_TEXT,
      .value = "TEST",
      .is_repeatable = 1,
      .help =
          "print only records whose decoded value has this field, as in customer.id=17, 'total>100' or 'items[0].sku~^A'. The comparisons are =, !=, <, <=, >, >= and ~" },
    { .name = "ignore-case",
      .letter = 'i',
      .kind = OPTION_FLAG,
      .help = "make the --grep options ignore case, except in the names of headers and fields" },
    RECORD_DECODING_OPTIONS,
    TOPIC_SET_REGEX_OPTION,
    BROKERS_OPTIONS,
    { 0 },
};

const struct command record_commands[] = {
    { .name = "produce",
      .uses_only_brokers = true,
      .positionals = "TOPIC",
      .summary = "Write lines of standard input to a topic",
      .help =
          "Each line becomes one record, without its line ending (LF or CRLF) and without a leading byte\n"
          "order mark. Exit status 0 means that every record is synced to disk on a majority of replicas,\n"
          "exactly once, even if a leader changed meanwhile.\n",
      .examples = "echo hello | flotilla produce orders\n"
                  "flotilla produce orders --key : < users.txt   # lines such as u17:signed in\n"
                  "echo hello | flotilla produce orders --header source=cli\n"
                  "echo remind | flotilla produce orders.later --delay 15m\n"
                  "flotilla produce orders --input json < exported.jsonl\n"
                  "echo '{\"id\": 1}' | flotilla produce orders --encode\n"
                  "flotilla produce orders --value-schema-file order.proto < orders.jsonl\n"
                  "flotilla produce orders --partition 0 --bootstrap 127.0.0.1:29091 < lines.txt\n",
      .options = produce_options,
      .run = produce_command_run },
    { .name = "consume",
      .uses_only_brokers = true,
      .positionals = "TOPIC...",
      .summary = "Read the records of topics",
      .help =
          "Prints one value per line, with its bytes unchanged, and exits at the end offsets that the\n"
          "partitions had when it started, unless --follow is given. With -o json, each line is an object\n"
          "with topic, partition, offset, timestamp_ms, key, value and headers; bytes that are not UTF-8\n"
          "appear as key_base64 or value_base64. Compressed batches are decompressed. --decode adds\n"
          "value_format, value_decoded and value_type, or value_error, and the same for the key.\n",
      .examples =
          "flotilla consume orders\n"
          "flotilla consume orders --from -10 --partition 0\n"
          "flotilla consume orders --follow --from end -o json | jq -r .value\n"
          "flotilla consume orders --from -15m\n"
          "flotilla consume orders --grep-key 4711 --decode -o json\n"
          "flotilla consume orders --grep timeout -i --from -2h --until -1h\n"
          "flotilla consume orders --grep-field 'total>100' --registry http://localhost:8081\n"
          "flotilla consume orders payments --group audit --follow\n"
          "flotilla consume orders --share workers --follow\n"
          "flotilla consume --regex 'orders-.*' --format '%t %o %v\\n'\n"
          "flotilla consume orders --from @1767225600000 --count 1 -o json\n",
      .options = consume_options,
      .run = consume_command_run },
    { 0 },
};
