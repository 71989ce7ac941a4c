/* links: config env */
/* The input is a properties file as it is on disk. A refusal must have a text, and an accepted file
 * must give settings that fit together as client_properties.h promises. */
#include <stdint.h>

#include "common/base/assert.h"
#include "common/config/client_properties.h"
#include "common/env/small_file.h"

static void check_text(const struct client_properties *p, const char *text)
{
    ASSERT(text == NULL || (text >= p->texts && text + strlen(text) < p->texts + p->texts_bytes));
}

static void check_store(const struct client_properties *p, const struct client_store *store)
{
    ASSERT((store->path != NULL) + (store->pem != NULL) == (store->setting != NULL));
    ASSERT(store->setting == NULL || p->uses_tls);
    check_text(p, store->path);
    check_text(p, store->pem);
    check_text(p, store->password);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct small_file file;
    struct client_properties p;
    struct err err = { "" };
    if (small_file_decode(slice_of(data, size), "input", &file, &err) != STATUS_OK ||
        client_properties_parse(slice_of(file.text, file.size_bytes), &p, &err) != STATUS_OK) {
        ASSERT(err.text[0] != '\0');
    } else {
        ASSERT((p.user != NULL) == (p.mechanism != NULL) &&
               (p.user != NULL) == (p.password != NULL));
        ASSERT((p.certificate.setting != NULL) == (p.key.setting != NULL));
        check_text(&p, p.bootstrap);
        check_text(&p, p.user);
        check_text(&p, p.password);
        check_text(&p, p.token.client_secret);
        ASSERT(p.token.mechanism == NULL || p.mechanism == NULL);
        check_store(&p, &p.trust);
        check_store(&p, &p.certificate);
        check_store(&p, &p.key);
        if (p.mechanism_without_login != NULL)
            (void)client_properties_add_jaas(&p, slice_of(data, size), &err);
        client_properties_close(&p);
    }
    small_file_close(&file);
    return 0;
}
