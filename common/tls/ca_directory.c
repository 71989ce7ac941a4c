#include "common/tls/ca_directory.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "common/tls/pem.h"

struct listing {
    struct env *env;
    const char *path;
    bool (*is_wanted)(const char *name);
    STACK_OF(X509) * certificates;
};

static bool is_hashed(const char *name)
{
    return strspn(name, "0123456789abcdef") == 8 && fnmatch(".[0-9]", name + 8, 0) == 0;
}

static bool is_pem(const char *name)
{
    return fnmatch("*.pem", name, 0) == 0 || fnmatch("*.crt", name, 0) == 0;
}

static void add_file(void *arg, const char *name, bool is_folder)
{
    struct listing *l = arg;
    char path[PATH_MAX];
    struct err ignored;
    if (is_folder || !l->is_wanted(name) ||
        snprintf(path, sizeof path, "%s/%s", l->path, name) >= (int)sizeof path)
        return;
    STACK_OF(X509) *found = pem_read_certificates(l->env, path, &ignored);
    ASSERT(found == NULL || X509_add_certs(l->certificates, found,
                                           X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_NO_DUP) == 1);
    pem_free_certificates(found);
}

bool ca_directory_read(struct env *env, const char *path, struct small_file *pem, struct err *err)
{
    struct listing l = { env, path, is_hashed, sk_X509_new_null() };
    enum status s = env_path_list(env, path, add_file, &l);
    l.is_wanted = is_pem;
    if (s == STATUS_OK && sk_X509_num(l.certificates) == 0)
        s = env_path_list(env, path, add_file, &l);
    bool ok = s == STATUS_OK && sk_X509_num(l.certificates) > 0;
    if (ok)
        *pem = pem_certificates_text(NULL, l.certificates);
    else if (s == STATUS_OK)
        err_set(err, "the directory %s has no readable certificate in a .pem or .crt file", path);
    else
        env_failure_explain(env, s, path, err);
    pem_free_certificates(l.certificates);
    return ok;
}
