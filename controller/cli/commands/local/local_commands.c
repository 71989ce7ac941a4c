#include "controller/cli/commands/local/local_commands.h"

static const struct option dev_options[] = {
    { .name = "port",
      .letter = 'p',
      .kind = OPTION_NUMBER,
      .value = "PORT",
      .min = 0,
      .max = UINT16_MAX,
      .help = "port for Kafka clients; 0 chooses a free one. Default: 9092" },
    { .name = "console-port",
      .kind = OPTION_NUMBER,
      .value = "PORT",
      .min = 1,
      .max = UINT16_MAX,
      .help = "port of the web console. Default: 9645, or a free one if --port is not 9092" },
    { .name = "registry-port",
      .kind = OPTION_NUMBER,
      .value = "PORT",
      .max = UINT16_MAX,
      .help =
          "port of the schema registry. Default: 8081, or a free one if that is taken or --port is not 9092" },
    { .name = "http-port",
      .kind = OPTION_NUMBER,
      .value = "PORT",
      .max = UINT16_MAX,
      .help = "port for REST and SQS clients. Default: 8082, or a free one if that is taken or "
              "--port is not 9092" },
    { .name = "dir",
      .letter = 'd',
      .kind = OPTION_TEXT,
      .value = "DIRECTORY",
      .help = "where the data is kept between runs. Default: ./flotilla-data/dev" },
    { .name = "bind",
      .kind = OPTION_TEXT,
      .value = "IP",
      .help =
          "address for Kafka and HTTP clients, schemas, the console and the metrics. Nothing is encrypted, and "
          "only the console requires a sign-in. "
          "Use 0.0.0.0 in a container. Default: 127.0.0.1" },
    { .name = "advertise",
      .kind = OPTION_TEXT,
      .value = "HOST:PORT",
      .help = "address that clients are told to connect to. Default: --bind, or 127.0.0.1 "
              "for 0.0.0.0, and the port" },
    { .name = "advertise-file",
      .kind = OPTION_TEXT,
      .value = "FILE",
      .help = "wait until FILE has a line with that address. This is for containers whose "
              "published port is known only after they start" },
    { .name = "set",
      .kind = OPTION_TEXT,
      .value = "KEY=VALUE",
      .is_repeatable = true,
      .help = "a broker option; see flotilla-broker --help" },
    { .name = "controller-config",
      .kind = OPTION_TEXT,
      .value = "FILE",
      .help = "a YAML file with further options for the controller, such as "
              "schema_registry.url. Its addresses and data directory are ignored" },
    { 0 },
};

const struct command local_commands[] = {
    { .name = "dev",
      .is_local = true,
      .summary = "Run a controller and a broker in the foreground",
      .help =
          "The cluster needs no configuration, and stops on Ctrl-C. It has one copy of each\n"
          "record, so use it for development and tests. With --verbose, the servers log at\n"
          "level info. With -o json, one object with the addresses is printed when it is ready.\n",
      .examples = "flotilla dev\n"
                  "# a second cluster, for a test\n"
                  "flotilla dev --port 0 --dir /tmp/test-cluster -o json\n",
      .options = dev_options,
      .run = dev_command_run },
    { .name = "complete",
      .is_local = true,
      .positionals = "[WORD...]",
      .summary = "List the completions of a command line, for shells",
      .help =
          "The last word is the one being completed. Each line of the output has a candidate, a\n"
          "tab and a description. The completion scripts for bash, zsh and fish call this.\n"
          "The names of topics and groups come from the cluster that the words or the environment\n"
          "name, if it responds within a second.\n",
      .examples = "flotilla complete -- topic cr\n",
      .run = complete_command_run },
    { 0 },
};
