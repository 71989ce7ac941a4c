/* Keeps web pages from using the HTTP API through their visitors' browsers. Any thread may call it. */
#ifndef FLOTILLA_BROKER_GATEWAY_WEB_GUARD_H
#define FLOTILLA_BROKER_GATEWAY_WEB_GUARD_H

#include "broker/gateway/exchange.h"
#include "common/config/config.h"

/* Why the request is forbidden, or NULL. */
const char *web_guard_objection(const struct config_broker *config, const struct exchange *x);

#endif
