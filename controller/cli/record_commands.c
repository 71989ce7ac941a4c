#include "controller/cli/record_commands.h"

#include "common/base/assert.h"
#include "controller/cli/brokers.h"
#include "controller/cli/partitioner.h"
#include "controller/cli/start_at.h"

struct slice record_key_separator(struct cli *cli)
{
    const char *text = args_text(cli->args, "key", NULL);
    if (text == NULL) return SLICE_NULL;
    uint8_t *bytes = arena_alloc(&cli->arena, strlen(text) + 1);
    ASSERT(bytes != NULL);
    return slice_of(bytes, separator_unescape(text, bytes));
}

static const struct option produce_options[] = {
    { .name = "partition",
      .letter = 'p',
      .kind = OPTION_NUMBER,
      .value = "N",
      .min = 0,
      .max = LIMIT_PARTITIONS_PER_TOPIC,
      .help = "write all to this partition. Default: by key, and without keys in turn" },
    { .name = "key",
      .letter = 'k',
      .kind = OPTION_TEXT,
      .value = "SEPARATOR",
      .help = "what stands before SEPARATOR in a line is its key" },
    { .name = "raw",
      .kind = OPTION_FLAG,
      .help =
          "keep carriage returns and byte order marks, and accept input that looks like UTF-16" },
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
      .help = "read this partition. Default: all" },
    { .name = "from",
      .letter = 'f',
      .kind = OPTION_TEXT,
      .value = "WHERE",
      .help = "where to start: " START_AT_HELP },
    { .name = "count",
      .letter = 'n',
      .kind = OPTION_NUMBER,
      .value = "N",
      .min = 1,
      .max = INT64_MAX,
      .help = "end after so many records" },
    { .name = "follow",
      .letter = 'F',
      .kind = OPTION_FLAG,
      .help = "go on with what is written later" },
    { .name = "key",
      .letter = 'k',
      .kind = OPTION_TEXT,
      .value = "SEPARATOR",
      .help = "print keys, too, with SEPARATOR behind them" },
    BROKERS_OPTIONS,
    { 0 },
};

const struct command record_commands[] = {
    { .name = "produce",
      .positionals = "TOPIC",
      .summary = "Write lines of standard input to a topic",
      .help =
          "Every line is one record. Success means that all of them are synced on a majority of\n"
          "replicas, each once, also when a leader changed on the way.\n",
      .examples = "echo hello | flotilla produce orders\n"
                  "flotilla produce orders --key : < users.txt   # lines such as u17:signed in\n"
                  "flotilla produce orders --partition 0 --bootstrap 127.0.0.1:29091 < lines.txt\n",
      .options = produce_options,
      .run = produce_command_run },
    { .name = "consume",
      .positionals = "TOPIC",
      .summary = "Read a topic's records",
      .help =
          "Prints the values, a line each, and ends at what was the end when it began; --follow\n"
          "goes on. With -o json every line is an object with topic, partition, offset,\n"
          "timestamp_ms, key, value and headers. Compressed batches are opened.\n",
      .examples = "flotilla consume orders\n"
                  "flotilla consume orders --from -10 --partition 0\n"
                  "flotilla consume orders --follow --from end -o json | jq -r .value\n"
                  "flotilla consume orders --from @1767225600000 --count 1 -o json\n",
      .options = consume_options,
      .run = consume_command_run },
    { 0 },
};
