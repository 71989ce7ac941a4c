/* check -- judges histories: faults_check [--json] FILE...
 * All files together are one history (tests/lib/c/history.h). Exit: 0 right, 1 wrong, 2 no history. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "tests/lib/c/history_check.h"

static void say(void *arg, enum history_fault kind, const char *text)
{
    fprintf(stderr, "%s: %s\n", history_fault_word(kind), text);
}

static bool add_file(struct history *h, const char *path)
{
    char why[200] = "";
    FILE *file = fopen(path, "r");
    if (file == NULL) {
        fprintf(stderr, "check: %s: %s\n", path, strerror(errno));
        return false;
    }
    bool is_fine = history_add(h, file, why, sizeof why);
    if (!is_fine) fprintf(stderr, "check: %s: %s\n", path, why);
    fclose(file);
    return is_fine;
}

static void print_json(const struct history_verdict *v, bool is_right)
{
    printf("{\"right\": %s, \"acked\": %zu, \"unknown\": %zu, \"refused\": %zu, \"read\": %zu",
           is_right ? "true" : "false", v->acked, v->unknown, v->refused, v->read);
    for (size_t i = 0; i < HISTORY_FAULT_KINDS; i++)
        printf(", \"%s\": %zu", history_fault_word((enum history_fault)i), v->counts[i]);
    printf("}\n");
}

static void print_text(const struct history_verdict *v, bool is_right)
{
    printf("%zu acknowledged, %zu unknown, %zu refused, %zu read: %s\n", v->acked, v->unknown,
           v->refused, v->read, is_right ? "right" : "WRONG");
    for (size_t i = 0; i < HISTORY_FAULT_KINDS; i++) {
        enum history_fault kind = (enum history_fault)i;
        if (v->counts[i] > 0)
            printf("%8zu %-10s %s\n", v->counts[i], history_fault_word(kind),
                   history_fault_meaning(kind));
    }
}

int main(int argc, char **argv)
{
    bool is_json = argc > 1 && strcmp(argv[1], "--json") == 0;
    int first = is_json ? 2 : 1;
    if (first >= argc) {
        fprintf(stderr, "usage: %s [--json] FILE...\n", argv[0]);
        return 2;
    }
    struct history h;
    history_init(&h);
    bool is_fine = true;
    for (int i = first; i < argc && is_fine; i++) is_fine = add_file(&h, argv[i]);
    int code = 2;
    if (is_fine) {
        struct history_verdict verdict;
        bool is_right = history_check(&h, &verdict, say, NULL);
        (is_json ? print_json : print_text)(&verdict, is_right);
        code = is_right ? 0 : 1;
    }
    history_close(&h);
    return code;
}
