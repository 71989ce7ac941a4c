#include "controller/cli/commands/cluster/deployment.h"

#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "common/config/list.h"

enum {
    KAFKA_PORT = 9092,
    CONTROL_PORT = 9093,
    CONTROLLER_PORT = 9190,
    BROKER_HTTP_PORT = 9644,
    CONTROLLER_HTTP_PORT = 9645,
};

static struct config_address address_of(const char *host, uint16_t port)
{
    struct config_address address = { .port = port };
    snprintf(address.host, sizeof address.host, "%s", host);
    return address;
}

/* ---- arguments ---- */

static bool parse_host(struct slice text, struct config_address *out)
{
    char with_port[LIMIT_ADDRESS];
    const char *why = NULL;
    if (text.n == 0 || text.n >= sizeof out->host) return false;
    bool needs_brackets = text.at[0] != '[' && memchr(text.at, ':', text.n) != NULL;
    snprintf(with_port, sizeof with_port, needs_brackets ? "[%.*s]:1" : "%.*s:1", (int)text.n,
             (const char *)text.at);
    return config_address_parse(slice_of_text(with_port), out, &why) &&
           !config_address_is_wildcard(out);
}

static bool parse_machine(const char *text, struct arena *arena, struct deployment_machine *out)
{
    struct slice list = slice_of_text(text), item;
    struct config_address address;
    *out = (struct deployment_machine){ 0 };
    while (config_list_next(&list, &item)) {
        if (out->hosts_n == CERT_HOSTS_MAX || !parse_host(item, &address)) return false;
        out->hosts[out->hosts_n++] = arena_text(arena, slice_of_text(address.host));
    }
    return out->hosts_n > 0;
}

static bool check_reachable(const struct deployment *d, size_t machine, struct err *err)
{
    struct config_address own = address_of(d->machines[machine].hosts[0], 1);
    if (d->machines_n > 1 && config_address_is_loopback(&own)) {
        err_set(err, "the other machines cannot reach %s, which is a loopback address", own.host);
        return false;
    }
    for (size_t i = 0; i < machine; i++) {
        struct config_address other = address_of(d->machines[i].hosts[0], 1);
        if (!config_address_equal(&own, &other)) continue;
        err_set(err, "%s is given twice; for several brokers on it, use --brokers-per-machine",
                own.host);
        return false;
    }
    return true;
}

static bool parse_machines(const struct args *args, struct arena *arena, struct deployment *d,
                           struct err *err)
{
    d->machines_n = args->positionals_n - 1;
    d->machines = arena_alloc(arena, d->machines_n * sizeof *d->machines);
    ASSERT(d->machines != NULL);
    for (size_t i = 0; i < d->machines_n; i++) {
        const char *text = args_positional(args, i + 1);
        if (!parse_machine(text, arena, &d->machines[i])) {
            err_set(err,
                    "'%s' is not a machine; give up to %d of its host names or addresses without "
                    "ports, as in node1.example or node1.example,10.0.0.1",
                    text, CERT_HOSTS_MAX);
            return false;
        }
        if (!check_reachable(d, i, err)) return false;
    }
    return true;
}

static bool is_printable_ascii(const char *text)
{
    while (*text >= ' ' && *text <= '~') text++;
    return *text == '\0';
}

bool deployment_rack_is_valid(const char *rack)
{
    return strlen(rack) <= UINT8_MAX && is_printable_ascii(rack) && strchr(rack, '\'') == NULL;
}

static bool parse_racks(const struct args *args, struct deployment *d, struct err *err)
{
    if (!args_has(args, "rack")) return true;
    for (size_t i = 0; i < d->machines_n; i++) {
        const char *rack = args_repeated(args, "rack", i);
        if (rack == NULL || args_repeated(args, "rack", d->machines_n) != NULL) {
            err_set(err, "--rack must be given once for each of the %zu machines, in their order",
                    d->machines_n);
            return false;
        }
        if (!deployment_rack_is_valid(rack)) {
            err_set(err, "--rack: use up to 255 printable ASCII characters, and no apostrophe");
            return false;
        }
        d->machines[i].rack = rack;
    }
    return true;
}

static bool parse_allow(const struct args *args, struct arena *arena, struct deployment *d,
                        struct err *err)
{
    const char *text, *why = NULL;
    d->allow = arena_alloc(arena, CONFIG_NETWORKS_MAX * sizeof *d->allow);
    ASSERT(d->allow != NULL);
    for (size_t i = 0; (text = args_repeated(args, "allow", i)) != NULL; i++) {
        struct slice list = slice_of_text(text), item;
        while (config_list_next(&list, &item)) {
            if (d->allow_n == CONFIG_NETWORKS_MAX) {
                err_set(err, "--allow: give at most %d networks", CONFIG_NETWORKS_MAX);
                return false;
            }
            if (!config_network_parse(item, &d->allow[d->allow_n++], &why)) {
                err_set(err, "--allow: '%.*s' is not a network such as 10.0.0.0/24: %s",
                        (int)item.n, (const char *)item.at, why);
                return false;
            }
        }
    }
    return true;
}

bool deployment_check_allow(const struct deployment *d, struct err *err)
{
    if (d->allow_n > 0 || d->machines_n == d->controllers_n) return true;
    err_set(err,
            "%s runs no controller, so the controllers would reject it; give its network with "
            "--allow, as in --allow 10.0.0.0/24",
            d->machines[d->controllers_n].hosts[0]);
    return false;
}

static bool parse_quorum(const struct args *args, struct deployment *d, struct err *err)
{
    d->controllers_n = (size_t)args_number(args, "quorum", d->machines_n < 3 ? 1 : 3);
    if (d->controllers_n % 2 == 1 && d->controllers_n <= d->machines_n) return true;
    err_set(err, "--quorum must be 1, 3 or 5, and at most the number of machines (%zu)",
            d->machines_n);
    return false;
}

static bool check_slots(const struct deployment *d, struct err *err)
{
    if (d->slots_n > 1 && d->machines_n > DEPLOYMENT_SLOT_STEP)
        err_set(err, "--brokers-per-machine: the node ids suffice for %d machines",
                DEPLOYMENT_SLOT_STEP);
    else if (d->slots_n * d->machines_n > LIMIT_BROKERS)
        err_set(err, "that makes %zu brokers, and a cluster has at most %d",
                d->slots_n * d->machines_n, LIMIT_BROKERS);
    else
        return true;
    return false;
}

bool deployment_parse(const struct args *args, struct arena *arena, struct deployment *out,
                      struct err *err)
{
    *out = (struct deployment){ .slots_n = (size_t)args_number(args, "brokers-per-machine", 1) };
    return parse_machines(args, arena, out, err) && parse_quorum(args, out, err) &&
           parse_racks(args, out, err) && parse_allow(args, arena, out, err) &&
           check_slots(out, err);
}

bool deployment_are_siblings(const char *a, const char *b)
{
    static const char digits[] = "0123456789";
    size_t at = 0;
    while (a[at] != '\0' && a[at] == b[at]) at++;
    while (at > 0 && strchr(digits, a[at - 1]) != NULL) at--;
    size_t a_n = strspn(a + at, digits), b_n = strspn(b + at, digits);
    return a_n > 0 && b_n > 0 && strcmp(a + at + a_n, b + at + b_n) == 0 && strcmp(a, b) != 0;
}

/* ---- nodes ---- */

struct deployment_node deployment_controller(size_t machine)
{
    return (struct deployment_node){ .machine = machine,
                                     .node_id = (int32_t)machine + 1,
                                     .name = "controller" };
}

struct deployment_node deployment_broker(size_t machine, size_t slot)
{
    struct deployment_node node = { .is_broker = true,
                                    .machine = machine,
                                    .slot = slot,
                                    .node_id = (int32_t)(machine + 1 + slot * DEPLOYMENT_SLOT_STEP),
                                    .name = "broker" };
    if (slot > 0) snprintf(node.name, sizeof node.name, "broker-%d", (int)node.node_id);
    return node;
}

static uint16_t port_of(const struct deployment_node *node, size_t first_port)
{
    return (uint16_t)(first_port + node->slot * DEPLOYMENT_SLOT_STEP);
}

/* ---- configuration files ---- */

static void add_address(struct text *text, const char *key, const char *host, uint16_t port)
{
    char formatted[LIMIT_ADDRESS];
    struct config_address address = address_of(host, port);
    text_add(text, "%s: \"%s\"\n", key, config_address_text(&address, formatted));
}

/* "::" also accepts IPv4, but a machine may have IPv6 turned off. */
static const char *wildcard_of(const struct deployment_machine *machine)
{
    for (size_t i = 0; i < machine->hosts_n; i++)
        if (strchr(machine->hosts[i], ':') != NULL) return "::";
    return "0.0.0.0";
}

static const char *controller_address(const struct deployment *d, size_t machine,
                                      char out[LIMIT_ADDRESS])
{
    struct config_address address = address_of(d->machines[machine].hosts[0], CONTROLLER_PORT);
    return config_address_text(&address, out);
}

static void add_head(struct text *text, const struct deployment_node *node)
{
    text_add(text,
             "# Written by flotilla cluster init. man flotilla-%s lists the options.\n"
             "node_id: %d\n"
             "data: /var/lib/flotilla/%s\n",
             node->is_broker ? "broker" : "controller", (int)node->node_id, node->name);
}

static void add_peers(struct text *text, const struct deployment *d)
{
    char address[LIMIT_ADDRESS], network[CONFIG_NETWORK_TEXT_SIZE];
    text_add(text, "controllers: [");
    for (size_t i = 0; i < d->controllers_n; i++)
        text_add(text, "%s\"%zu@%s\"", i > 0 ? ", " : "", i + 1, controller_address(d, i, address));
    text_add(text, "]\n# Other nodes and the flotilla command may also connect from here.\n"
                   "allow: [");
    for (size_t i = 0; i < d->allow_n; i++)
        text_add(text, "%s\"%s\"", i > 0 ? ", " : "", config_network_text(&d->allow[i], network));
    text_add(text, "]\n");
}

static void add_security(struct text *text, const char *name)
{
    text_add(text,
             "tls:\n"
             "  ca: /etc/flotilla/tls/%s/ca.pem\n"
             "  cert: /etc/flotilla/tls/%s/cert.pem\n"
             "  key: /etc/flotilla/tls/%s/key.pem\n"
             "audit_file: /var/log/flotilla/%s-audit.log\n"
             "http_tls: true\n"
             "http_token_file: /etc/flotilla/metrics-token\n",
             name, name, name, name);
}

static char *controller_yaml(const struct deployment *d, const struct deployment_node *node)
{
    ASSERT(node->machine < d->controllers_n);
    const char *wildcard = wildcard_of(&d->machines[node->machine]);
    struct text text = { 0 };
    add_head(&text, node);
    add_address(&text, "listen", wildcard, CONTROLLER_PORT);
    add_address(&text, "http", wildcard, CONTROLLER_HTTP_PORT);
    add_peers(&text, d);
    add_security(&text, node->name);
    if (d->has_notify_file) text_put(&text, "notify.file: /etc/flotilla/notify.yaml\n");
    return text_take(&text);
}

static char *broker_yaml(const struct deployment *d, const struct deployment_node *node)
{
    const struct deployment_machine *m = &d->machines[node->machine];
    struct text text = { 0 };
    add_head(&text, node);
    if (m->rack != NULL) text_add(&text, "rack: '%s'\n", m->rack);
    text_add(&text, "listeners:\n  kafka:\n");
    add_address(&text, "    bind", wildcard_of(m), port_of(node, KAFKA_PORT));
    add_address(&text, "    advertised", m->hosts[0], port_of(node, KAFKA_PORT));
    text_add(&text, "    authentication: [mtls, SCRAM-SHA-256, SCRAM-SHA-512]\n"
                    "  control:\n    kind: control\n");
    add_address(&text, "    bind", wildcard_of(m), port_of(node, CONTROL_PORT));
    add_address(&text, "    advertised", m->hosts[0], port_of(node, CONTROL_PORT));
    add_address(&text, "http", wildcard_of(m), port_of(node, BROKER_HTTP_PORT));
    add_peers(&text, d);
    add_security(&text, node->name);
    return text_take(&text);
}

char *deployment_node_yaml(const struct deployment *d, const struct deployment_node *node)
{
    return node->is_broker ? broker_yaml(d, node) : controller_yaml(d, node);
}

char *deployment_controller_addresses(const struct deployment *d)
{
    char address[LIMIT_ADDRESS];
    struct text text = { 0 };
    for (size_t i = 0; i < d->controllers_n; i++)
        text_add(&text, "%s%s", i > 0 ? "," : "", controller_address(d, i, address));
    return text_take(&text);
}

const char *deployment_console_address(const struct deployment *d, char out[LIMIT_ADDRESS])
{
    struct config_address address = address_of(d->machines[0].hosts[0], CONTROLLER_HTTP_PORT);
    return config_address_text(&address, out);
}
