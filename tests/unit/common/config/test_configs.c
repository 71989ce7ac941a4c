#include <stdio.h>

#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>

/* The files in configs/, read from the project's folder, where tests run. */

enum { FILES_MAX = 32 };

static char *read_file(const char *path)
{
    FILE *f = fopen(path, "rb");
    assert_non_null(f);
    char *text = calloc(1, CONFIG_FILE_BYTES_MAX);
    assert_true(fread(text, 1, CONFIG_FILE_BYTES_MAX - 1, f) > 0);
    fclose(f);
    return text;
}

static const char *reference_path(enum config_program program)
{
    return program == CONFIG_BROKER ? "configs/reference-broker.yaml"
                                    : "configs/reference-controller.yaml";
}

static void update_reference(enum config_program program, const char *text)
{
    FILE *f = fopen(reference_path(program), "wb");
    assert_non_null(f);
    fputs(text, f);
    assert_int_equal(fclose(f), 0);
}

TEST(the_references_are_what_the_table_says)
{
    for (int program = 0; program < CONFIG_PROGRAMS; program++) {
        char *expected = config_reference(program);
        if (getenv("UPDATE_REFERENCE") != NULL) update_reference(program, expected);
        char *text = read_file(reference_path(program));
        assert_string_equal(text, expected); /* UPDATE_REFERENCE=1 writes them anew */
        free(text);
        free(expected);
    }
}

TEST(a_reference_loads_as_the_defaults)
{
    struct config *c[2];
    for (int program = 0; program < CONFIG_PROGRAMS; program++) {
        char *text = read_file(reference_path(program));
        c[0] = loaded(program, NULL, NO_ENVIRONMENT, NO_SETS);
        c[1] = loaded(program, text, NO_ENVIRONMENT, NO_SETS);
        if (program == CONFIG_BROKER)
            assert_memory_equal(config_broker(c[0]), config_broker(c[1]),
                                sizeof(struct config_broker));
        else
            assert_memory_equal(config_controller(c[0]), config_controller(c[1]),
                                sizeof(struct config_controller));
        char *printed = config_print(c[1]);
        assert_null(strstr(printed, "# default")); /* so it has every option */
        free(printed);
        config_free(c[0]);
        config_free(c[1]);
        free(text);
    }
}

/* What docker-compose.yml says in the environment. */
static const char *const compose[] = {
    "FLOTILLA_NODE_ID=1",
    "FLOTILLA_INSECURE=true",
    "FLOTILLA_CONTROLLERS=1@controller1:9190,2@controller2:9190,3@controller3:9190",
    "FLOTILLA_LISTENERS__CONTROL__ADVERTISED=broker1:9093",
    "FLOTILLA_LISTENERS__INTERNAL__ADVERTISED=broker1:9092",
    "FLOTILLA_LISTENERS__EXTERNAL__ADVERTISED=localhost:19092",
    NULL,
};

static struct config *loaded_from(const char *path)
{
    bool is_container = strstr(path, "container") != NULL;
    enum config_program program =
        strstr(path, "broker") != NULL ? CONFIG_BROKER : CONFIG_CONTROLLER;
    char *text = read_file(path);
    struct config *c = loaded(program, text, is_container ? compose : NO_ENVIRONMENT, NO_SETS);
    free(text);
    return c;
}

TEST(every_file_loads)
{
    DIR *folder = opendir("configs");
    size_t files = 0;
    assert_non_null(folder);
    for (struct dirent *e = readdir(folder); e != NULL; e = readdir(folder)) {
        char path[300];
        if (strstr(e->d_name, ".yaml") == NULL) continue;
        snprintf(path, sizeof path, "configs/%s", e->d_name);
        config_free(loaded_from(path));
        files++;
    }
    closedir(folder);
    assert_in_range(files, 10, FILES_MAX);
}

struct socket_list {
    struct config_address of[40];
    char data[8][CONFIG_TEXT_SIZE];
    size_t count, data_count;
};

static void add_broker(struct socket_list *all, const struct config_broker *b)
{
    for (size_t i = 0; i < b->listeners.count; i++)
        all->of[all->count++] = b->listeners.item[i].bind;
    all->of[all->count++] = b->http;
    memcpy(all->data[all->data_count++], b->data, sizeof b->data);
}

static void add_controller(struct socket_list *all, const struct config_controller *k)
{
    all->of[all->count++] = k->listen;
    all->of[all->count++] = k->http;
    memcpy(all->data[all->data_count++], k->data, sizeof k->data);
}

static void add_all(struct socket_list *all, const char *const *controllers,
                    const char *const *brokers)
{
    for (; *controllers != NULL; controllers++) {
        struct config *c = loaded_from(*controllers);
        add_controller(all, config_controller(c));
        config_free(c);
    }
    for (; *brokers != NULL; brokers++) {
        struct config *c = loaded_from(*brokers);
        add_broker(all, config_broker(c));
        config_free(c);
    }
}

TEST(three_and_three_and_the_defaults_run_side_by_side)
{
    static const char *const controllers[] = { "configs/controller1.yaml",
                                               "configs/controller2.yaml",
                                               "configs/controller3.yaml",
                                               "configs/reference-controller.yaml", NULL };
    static const char *const brokers[] = { "configs/broker1.yaml", "configs/broker2.yaml",
                                           "configs/broker3.yaml", "configs/reference-broker.yaml",
                                           NULL };
    struct socket_list *all = calloc(1, sizeof *all);
    add_all(all, controllers, brokers);
    assert_int_equal(all->count, 4 * 2 + 4 * 3);
    for (size_t i = 0; i < all->count; i++) {
        assert_true(all->of[i].port < 32768); /* below what Linux gives to outgoing connections */
        for (size_t j = i + 1; j < all->count; j++)
            assert_false(config_address_collides(&all->of[i], &all->of[j]));
    }
    for (size_t i = 0; i < all->data_count; i++)
        for (size_t j = i + 1; j < all->data_count; j++)
            assert_string_not_equal(all->data[i], all->data[j]);
    free(all);
}

TEST(the_three_know_each_other)
{
    static const char *const files[] = { "configs/controller1.yaml", "configs/controller2.yaml",
                                         "configs/controller3.yaml" };
    struct config *first = loaded_from(files[0]);
    const struct config_controllers *list = &config_controller(first)->controllers;
    for (size_t i = 0; i < 3; i++) {
        struct config *c = loaded_from(files[i]);
        const struct config_controller *k = config_controller(c);
        assert_int_equal(k->node_id, i + 1);
        assert_memory_equal(&k->controllers, list, sizeof *list);
        assert_true(config_address_equal(&k->listen, &list->item[i].address));
        char path[40];
        snprintf(path, sizeof path, "configs/broker%zu.yaml", i + 1);
        struct config *b = loaded_from(path);
        assert_int_equal(config_broker(b)->node_id, i + 1);
        assert_memory_equal(&config_broker(b)->controllers, list, sizeof *list);
        config_free(b);
        config_free(c);
    }
    config_free(first);
}
