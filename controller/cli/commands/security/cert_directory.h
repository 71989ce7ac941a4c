/* The files that `flotilla cert init` and `flotilla cert issue` write:
 *
 *   ca.pem, ca-key.pem     the CA; ca.pem may be a bundle
 *   broker-1/, controller-1/, admin/, admin-NAME/, user-NAME/
 *       ca.pem             a copy of the bundle
 *       cert.pem, key.pem
 *       previous-cert.pem  after a renewal
 *       previous/FINGERPRINT.pem  every certificate that a renewal has replaced
 *       tls.yaml           of a node: the lines for its configuration file
 *
 * Keys get mode 0600. A file is replaced by renaming, because a running node may be reading it. */
#ifndef FLOTILLA_CLI_CERT_DIRECTORY_H
#define FLOTILLA_CLI_CERT_DIRECTORY_H

#include "common/tls/issue.h"

#define CERT_CA_FILE "ca.pem"
#define CERT_CA_KEY_FILE "ca-key.pem"
#define CERT_PREVIOUS_FILE "previous-cert.pem"
#define CERT_ARCHIVE "previous"

enum { CERT_HOSTS_MAX = 36, CERT_PATH_SIZE = 4096, CA_DAYS = 3650 };

struct cert_directory {
    struct env *env;
    const char *path;
    const char *install_path; /* of a node's files on that node; NULL = where they are written */
};

/* One node, administrator or user. */
struct cert_entry {
    struct secure_peer identity;
    const char *hosts[CERT_HOSTS_MAX];
    size_t hosts_n;
    bool is_current; /* its existing certificate has all of the hosts, and stays */
    char name[96];   /* of its directory */
};

/* Sets entry->name; `kind` is "broker", "controller", "admin" or "user". */
void cert_entry_name(struct cert_entry *entry, const char *kind);

bool cert_directory_has(const struct cert_directory *d, const char *name);
enum status cert_directory_create_ca(const struct cert_directory *d, int64_t valid_ms,
                                     struct err *err);
struct tls_ca *cert_directory_open_ca(const struct cert_directory *d, struct err *err);
enum status cert_directory_write_entry(const struct cert_directory *d,
                                       const struct cert_entry *entry,
                                       const struct tls_issued *issued, struct err *err);

#endif
