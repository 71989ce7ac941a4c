/* One HTTP request whose whole response is kept in memory. It blocks, so it runs in a job or in the
 * CLI. It follows no redirect, and allows only the protocol that its URL names, HTTP or HTTPS. */
#ifndef FLOTILLA_CURL_DOWNLOAD_H
#define FLOTILLA_CURL_DOWNLOAD_H

#include "common/curl/libcurl.h"

struct download_request {
    struct libcurl_transfer transfer;
    const char *proxy;          /* empty for none; NULL obeys the environment's variables */
    const char *credentials;    /* USER:PASSWORD, Bearer TOKEN, or NULL */
    const char *method, *body;  /* NULL for GET */
    struct curl_slist *headers; /* may be NULL */
    bool keeps_dot_segments;    /* /./ and /../ in the path are sent as they are */
    long timeout_ms;
    long connect_timeout_ms; /* 0: only timeout_ms applies */
    size_t bytes_max;
};

/* Zero it. It keeps its connection from one request to the next, and one thread uses it at a time. */
struct download {
    long status;        /* 0 if there is no complete response */
    struct slice body;  /* valid until the next request */
    CURLcode code;      /* CURLE_WRITE_ERROR: too large. CURLE_FAILED_INIT: libcurl is missing. */
    struct err failure; /* explains status 0, and names no host or file */
    struct err detail;  /* the same, but it may name them */
    /* private */
    struct libcurl lib;
    CURL *curl;
    uint8_t *room;
    size_t room_bytes;
};

/* Returns whether there is a complete response, with any status. */
bool download_run(struct download *d, const struct download_request *request);
/* Closes the connection, which can block. The results stay. */
void download_disconnect(struct download *d);
/* Also wipes the body. */
void download_close(struct download *d);

/* Whether they are one line in one of the two forms. */
bool download_credentials_are_valid(struct slice credentials);
/* To append to an error about this status: what to do about a redirect, or "". */
const char *download_redirect_advice(long status);

#endif
