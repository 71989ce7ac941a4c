#include "controller/decode/helper/protobuf_json.hpp"

#include <google/protobuf/unknown_field_set.h>
#include <google/protobuf/util/field_mask_util.h>
#include <google/protobuf/util/time_util.h>
#include <google/protobuf/wire_format.h>

#include <cmath>
#include <map>

#include "common/base/json_escape.h"
#include "controller/decode/helper/protobuf_compat.hpp"
#include "controller/decode/helper/protobuf_names.hpp"

namespace
{

using Field = pb::FieldDescriptor;
using pb::util::TimeUtil;

constexpr int SINGULAR = -1; // instead of the index of an element
constexpr int NANOS_MAX = 999999999;

// A proto2 string may hold any bytes. Those that are not UTF-8 become U+FFFD.
std::string json_string(const std::string &text)
{
    std::string out = "\"";
    auto put = [](void *to, const void *bytes, size_t n) {
        static_cast<std::string *>(to)->append(static_cast<const char *>(bytes), n);
    };
    json_escape(text.data(), text.size(), JSON_ESCAPE_RECORD, put, &out);
    return out + '"';
}

std::string real(double value, const std::string &digits)
{
    if (std::isfinite(value)) return digits;
    return json_string(std::isnan(value) ? "NaN" : value < 0 ? "-Infinity" : "Infinity");
}

std::string symbol(const pb::EnumDescriptor *type, int number)
{
    if (type->full_name() == "google.protobuf.NullValue") return "null";
    const pb::EnumValueDescriptor *known = type->FindValueByNumber(number);
    if (known == nullptr || type->is_placeholder()) return std::to_string(number);
    return json_string(protobuf_written_text(name_of(known)));
}

std::string scalar(const pb::Message &m, const Field *f, int index)
{
    const pb::Reflection *r = m.GetReflection();
#define GET(Type) (index == SINGULAR ? r->Get##Type(m, f) : r->GetRepeated##Type(m, f, index))
    switch (f->cpp_type()) {
    case Field::CPPTYPE_INT32: return std::to_string(GET(Int32));
    case Field::CPPTYPE_UINT32: return std::to_string(GET(UInt32));
    case Field::CPPTYPE_INT64: return json_string(std::to_string(GET(Int64)));
    case Field::CPPTYPE_UINT64: return json_string(std::to_string(GET(UInt64)));
    case Field::CPPTYPE_FLOAT: return real(GET(Float), compat::SimpleFtoa(GET(Float)));
    case Field::CPPTYPE_DOUBLE: return real(GET(Double), compat::SimpleDtoa(GET(Double)));
    case Field::CPPTYPE_BOOL: return GET(Bool) ? "true" : "false";
    case Field::CPPTYPE_ENUM: return symbol(f->enum_type(), GET(EnumValue));
    default:
        return json_string(f->type() == Field::TYPE_BYTES ? compat::Base64Escape(GET(String))
                                                          : GET(String));
    }
#undef GET
}

// The text of a Timestamp, a Duration or a FieldMask. Empty if its value is outside the type's range.
template <typename Type>
std::string special_text(const pb::Message &m, bool (*to_text)(const Type &, std::string *))
{
    Type value;
    std::string text;
    return value.ParseFromString(m.SerializeAsString()) && to_text(value, &text) ? json_string(text)
                                                                                 : "";
}

bool timestamp_text(const pb::Timestamp &t, std::string *out)
{
    if (t.seconds() < TimeUtil::kTimestampMinSeconds ||
        t.seconds() > TimeUtil::kTimestampMaxSeconds || t.nanos() < 0 || t.nanos() > NANOS_MAX)
        return false;
    *out = TimeUtil::ToString(t);
    return true;
}

bool duration_text(const pb::Duration &d, std::string *out)
{
    if (d.seconds() < TimeUtil::kDurationMinSeconds ||
        d.seconds() > TimeUtil::kDurationMaxSeconds ||
        d.nanos() < (d.seconds() > 0 ? 0 : -NANOS_MAX) ||
        d.nanos() > (d.seconds() < 0 ? 0 : NANOS_MAX))
        return false;
    *out = TimeUtil::ToString(d);
    return true;
}

// The fields that are set, and in proto3 also those whose absence means their default.
std::vector<const Field *> shown_fields(const pb::Message &m)
{
    const pb::Descriptor *type = m.GetDescriptor();
    std::vector<const Field *> fields;
    if (!compat::is_proto3(type->file())) {
        m.GetReflection()->ListFields(m, &fields);
        return fields;
    }
    for (int i = 0; i < type->field_count(); i++)
        if (!type->field(i)->has_presence() || m.GetReflection()->HasField(m, type->field(i)))
            fields.push_back(type->field(i));
    return fields;
}

struct printer : protobuf_json {
    pb::MessageFactory *factory = nullptr;
    const pb::DescriptorPool *pool = nullptr;
    int depth_left = 0;

    void separate()
    {
        if (text.back() != '{' && text.back() != '[') text += ',';
    }

    void name(const std::string &quoted_name)
    {
        separate();
        text += quoted_name + ':';
    }

    void value(const pb::Message &m, const Field *f, int index)
    {
        const pb::Reflection *r = m.GetReflection();
        if (f->cpp_type() != Field::CPPTYPE_MESSAGE)
            text += scalar(m, f, index);
        else
            message(index == SINGULAR ? r->GetMessage(m, f, factory)
                                      : r->GetRepeatedMessage(m, f, index));
    }

    // If a key repeats, its last entry counts.
    void map(const pb::Message &m, const Field *f)
    {
        std::map<std::string, const pb::Message *> entries;
        for (int i = 0; i < m.GetReflection()->FieldSize(m, f); i++) {
            const pb::Message &entry = m.GetReflection()->GetRepeatedMessage(m, f, i);
            count_unknown(entry);
            entries[scalar(entry, f->message_type()->map_key(), SINGULAR)] = &entry;
        }
        text += '{';
        for (const auto &[key, entry] : entries) {
            name(key[0] == '"' ? key : json_string(key));
            value(*entry, f->message_type()->map_value(), SINGULAR);
        }
        text += '}';
    }

    void field(const pb::Message &m, const Field *f)
    {
        if (f->is_map()) return map(m, f);
        if (!f->is_repeated()) return value(m, f, SINGULAR);
        text += '[';
        for (int i = 0; i < m.GetReflection()->FieldSize(m, f); i++) {
            separate();
            value(m, f, i);
        }
        text += ']';
    }

    void members(const pb::Message &m)
    {
        for (const Field *f : shown_fields(m)) {
            name(json_string(f->is_extension()           ? '[' + protobuf_written_text(full_name_of(f)) + ']'
                             : f->file()->pool() == pool ? std::string(f->json_name())
                                                         : name_of(f)));
            field(m, f);
        }
    }

    std::unique_ptr<pb::Message> unpack(const std::string &url, const std::string &bytes)
    {
        std::string type_name = url.substr(url.rfind('/') + 1);
        const pb::Descriptor *type = protobuf_type_of_url(pool, url);
        if (type == nullptr) {
            problem = "an Any holds the type " + type_name + ", which the schema does not import";
            return nullptr;
        }
        std::unique_ptr<pb::Message> inner(factory->GetPrototype(type)->New());
        if (inner->ParseFromString(bytes)) return inner;
        problem = "an Any does not hold a valid " + type_name;
        return nullptr;
    }

    void any(const pb::Message &m)
    {
        std::string url = m.GetReflection()->GetString(m, m.GetDescriptor()->field(0));
        std::string bytes = m.GetReflection()->GetString(m, m.GetDescriptor()->field(1));
        text += '{';
        if (auto inner = url.empty() && bytes.empty() ? nullptr : unpack(url, bytes)) {
            text += "\"@type\":" + json_string(url);
            if (protobuf_has_special_form(inner->GetDescriptor())) {
                name("\"value\"");
                message(*inner);
            } else {
                count_unknown(*inner);
                members(*inner);
            }
        }
        text += '}';
    }

    // Prints nothing if the value has no special form.
    void special_form(const pb::Message &m)
    {
        switch (m.GetDescriptor()->well_known_type()) {
        case pb::Descriptor::WELLKNOWNTYPE_ANY: any(m); break;
        case pb::Descriptor::WELLKNOWNTYPE_TIMESTAMP:
            text += special_text(m, timestamp_text);
            break;
        case pb::Descriptor::WELLKNOWNTYPE_DURATION: text += special_text(m, duration_text); break;
        case pb::Descriptor::WELLKNOWNTYPE_FIELDMASK:
            text += special_text(m, pb::util::FieldMaskUtil::ToJsonString);
            break;
        case pb::Descriptor::WELLKNOWNTYPE_VALUE:
            if (auto kinds = shown_fields(m); kinds.empty())
                text += "null";
            else if (kinds.size() == 1)
                field(m, kinds[0]);
            break;
        default: field(m, m.GetDescriptor()->field(0)); // a wrapper, a Struct or a ListValue
        }
    }

    void count_unknown(const pb::Message &m)
    {
        unknown_bytes += google::protobuf::internal::WireFormat::ComputeUnknownFieldsSize(
            m.GetReflection()->GetUnknownFields(m));
    }

    void message(const pb::Message &m)
    {
        if (depth_left == 0) problem = "it nests too deeply";
        if (!problem.empty()) return;
        size_t size_before = text.size();
        depth_left--;
        count_unknown(m);
        if (protobuf_has_special_form(m.GetDescriptor())) special_form(m);
        if (text.size() == size_before) {
            text += '{';
            members(m);
            text += '}';
        }
        depth_left++;
    }
};

} // namespace

// A schema may define another message under the name of a well-known type.
bool protobuf_has_special_form(const pb::Descriptor *type)
{
    if (type->well_known_type() == pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED) return false;
    const pb::Descriptor *own =
        pb::DescriptorPool::generated_pool()->FindMessageTypeByName(type->full_name());
    if (own == nullptr || own->field_count() != type->field_count()) return false;
    for (int i = 0; i < own->field_count(); i++) {
        const Field *a = own->field(i), *b = type->field(i);
        if (a->number() != b->number() || a->type() != b->type() ||
            a->is_repeated() != b->is_repeated() || a->is_required() != b->is_required())
            return false;
    }
    return true;
}

const pb::Descriptor *protobuf_type_of_url(const pb::DescriptorPool *pool, const std::string &url)
{
    const std::string name = url.substr(url.rfind('/') + 1);
    const pb::Descriptor *type = pool->FindMessageTypeByName(name);
    return type != nullptr ? type : pb::DescriptorPool::generated_pool()->FindMessageTypeByName(name);
}

protobuf_json protobuf_json_of(const pb::Message &message, pb::MessageFactory *factory,
                               int depth_max)
{
    printer p;
    p.factory = factory;
    p.pool = message.GetDescriptor()->file()->pool();
    p.depth_left = depth_max;
    p.message(message);
    if (p.problem.empty() && p.unknown_bytes > 0 && p.text.back() == '}') {
        p.text.pop_back();
        p.name("\"@unknown_bytes\"");
        p.text += std::to_string(p.unknown_bytes) + '}';
    }
    return { std::move(p.text), p.problem, p.unknown_bytes };
}
