#include "controller/notify/sender.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/cloud/cloud.h"
#include "common/config/url.h"

static void on_result(struct http_call *call, const struct http_call_result *result)
{
    struct sender *s = CONTAINER_OF(call, struct sender, call);
    s->is_delivered = result->status / 100 == 2;
    s->is_rate_limited = result->status == 429;
    if (result->status != 0)
        snprintf(s->outcome, sizeof s->outcome, "HTTP %d", (int)result->status);
    else
        snprintf(s->outcome, sizeof s->outcome, "%s", result->cause);
    s->cb(s);
}

void sender_start(struct sender *s, struct env *env, const struct receiver *r,
                  const struct notify_message *m)
{
    ASSERT(!sender_is_running(s));
    struct notify_rendered rendered = { 0 };
    bool is_valid = m == NULL || notify_render(r, m, &rendered, NULL);
    ASSERT(is_valid); /* the receiver was rendered when its file was read */
    struct http_call_request request = {
        .method = m != NULL ? "POST" : "GET",
        .url = r->url,
        .headers = { "User-Agent: Flotilla", m != NULL ? "Content-Type: application/json" : NULL,
                     rendered.header },
        .body = rendered.body,
        .proxy = config_url_proxy_for(r->url, r->proxy),
        .cas = r->cas,
    };
    s->call.cb = on_result;
    env->cloud->http.start(&env->cloud->http, &s->call, &request);
    notify_rendered_close(&rendered);
}

bool sender_is_running(const struct sender *s)
{
    return s->call.backend != NULL;
}

void sender_cancel(struct sender *s, struct env *env)
{
    if (sender_is_running(s)) env->cloud->http.cancel(&s->call);
}
