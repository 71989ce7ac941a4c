#include "broker/sqs/sqs_policy.h"

#include "broker/sqs/sqs_json.h"
#include "common/base/limits.h"

static bool allows(const json_t *statement)
{
    return slice_equal_text(sqs_json_slice(json_object_get(statement, "Effect")), "Allow");
}

/* NULL, or why the policy is refused. */
static const char *fault_of(const json_t *policy)
{
    static const char restricts[] =
        "Flotilla enforces no policy, so each statement must have the Effect Allow. Restrict access "
        "with `flotilla acl add`";
    const json_t *statements = json_object_get(policy, "Statement");
    if (json_is_object(statements)) return allows(statements) ? NULL : restricts;
    if (!json_is_array(statements)) return "It must be a JSON object with a Statement";
    for (size_t i = 0; i < json_array_size(statements); i++)
        if (!allows(json_array_get(statements, i))) return restricts;
    return NULL;
}

bool sqs_policy_parse(struct slice text, enum sqs_service service, const char **out,
                      struct sqs_error *e)
{
    static_assert(LIMIT_LONG_SETTING_BYTES == 32000, "the message names the limit");
    const char *fault = "It can have at most 32000 bytes";
    *out = text.n > 0 ? (const char *)text.at : NULL;
    if (text.n == 0) return true;
    if (text.n <= LIMIT_LONG_SETTING_BYTES) {
        json_t *policy = json_loadb(*out, text.n, JSON_REJECT_DUPLICATES, NULL);
        fault = fault_of(policy);
        json_decref(policy);
    }
    if (fault == NULL) return true;
    return service == SERVICE_SNS ? sns_fail(e, "Policy Error: %s.", fault)
                                  : sqs_fail(e, SQS_INVALID_ATTRIBUTE_VALUE,
                                             "Invalid value for the parameter Policy. %s.", fault);
}
