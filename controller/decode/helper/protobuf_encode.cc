#include "controller/decode/helper/protobuf_encode.h"

#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/util/field_mask_util.h>
#include <google/protobuf/util/time_util.h>

#include <charconv>

#include "controller/decode/helper/protobuf_json.hpp"
#include "controller/decode/helper/protobuf_shim.hpp"

namespace
{

using Field = pb::FieldDescriptor;
using Type = pb::Descriptor;
using pb::util::TimeUtil;

constexpr size_t NANOS_DIGITS = 9;
constexpr const char *DIGITS = "0123456789";

std::string text_of(const json_node *node)
{
    return { node->text, node->text_bytes };
}

// Maps are sorted, so that equal keys of records have equal bytes and reach the same partition.
std::string serialize(const pb::Message &m)
{
    std::string bytes;
    {
        pb::io::StringOutputStream stream(&bytes);
        pb::io::CodedOutputStream coded(&stream);
        coded.SetSerializationDeterministic(true);
        (void)m.SerializePartialToCodedStream(&coded);
    }
    return bytes;
}

std::string camel_case(const std::string &name)
{
    std::string result;
    for (size_t i = 0; i < name.size(); i++)
        if (name[i] != '_') result += i > 0 && name[i - 1] == '_' ? toupper(name[i]) : name[i];
    return result;
}

bool is_null_enum(const Field *f)
{
    return f->enum_type() != nullptr && f->enum_type()->full_name() == "google.protobuf.NullValue";
}

// For any other field, null means that it is not set.
bool takes_null(const Field *f)
{
    const Type *type = f->message_type();
    return !f->is_repeated() &&
           (is_null_enum(f) || (type != nullptr && type->well_known_type() == Type::WELLKNOWNTYPE_VALUE));
}

bool parse_timestamp(const std::string &text, pb::Timestamp *out)
{
    size_t point = text.find('.');
    if (point != text.npos && text.find_first_not_of(DIGITS, point + 1) > point + 1 + NANOS_DIGITS)
        return false;
    return text.find('\0') == text.npos && TimeUtil::FromString(text, out);
}

// TimeUtil accepts malformed durations, such as 1.-5s.
bool parse_duration(const std::string &text, pb::Duration *out)
{
    if (!ends_with(text, "s")) return false;
    const int sign = text[0] == '-' ? -1 : 1;
    std::string whole = text.substr(sign < 0, text.size() - 1 - (sign < 0)), fraction;
    if (size_t point = whole.find('.'); point != whole.npos) {
        fraction = whole.substr(point + 1);
        whole.resize(point);
    }
    int64_t seconds = 0;
    if ((whole + fraction).find_first_not_of(DIGITS) != text.npos || fraction.size() > NANOS_DIGITS ||
        std::from_chars(whole.data(), whole.data() + whole.size(), seconds).ec != std::errc() ||
        seconds > TimeUtil::kDurationMaxSeconds)
        return false;
    fraction.resize(NANOS_DIGITS, '0');
    out->set_seconds(sign * seconds);
    out->set_nanos(sign * std::stoi(fraction));
    return true;
}

bool parse_field_mask(const std::string &text, pb::FieldMask *out)
{
    return pb::util::FieldMaskUtil::FromJsonString(text, out);
}

// Sets a singular field or appends to a repeated one, and is true.
#define PUT(Kind, value)                                                                           \
    (f->is_repeated() ? m->GetReflection()->Add##Kind(m, f, value)                                 \
                      : m->GetReflection()->Set##Kind(m, f, value),                                \
     true)

struct encoder {
    protobuf_shim *shim;
    struct err *error;
    int depth_left;

    bool expected(const json_node *node, const std::string &wanted)
    {
        return json_node_fail_expected(node, wanted.c_str(), error);
    }

    bool symbol(pb::Message *m, const Field *f, const json_node *node)
    {
        const pb::EnumDescriptor *type = f->enum_type();
        const bool is_open = compat::is_proto3(f->file());
        const pb::EnumValueDescriptor *named = type->FindValueByName(text_of(node));
        const auto renamed = shim->renamed_values.find(name_of(type) + "." + text_of(node));
        if (named == nullptr && renamed != shim->renamed_values.end())
            named = type->FindValueByName(renamed->second);
        int64_t number = 0;
        if (node->kind == JSON_NODE_NULL && is_null_enum(f)) named = type->value(0);
        if (named != nullptr) return PUT(Enum, named);
        if (json_node_signed(node, 4, &number, nullptr) &&
            (is_open || type->FindValueByNumber(number) != nullptr))
            return PUT(EnumValue, number);
        std::string wanted = "one of " + name_of(type->value(0));
        for (int i = 1; i < type->value_count(); i++) wanted += ", " + name_of(type->value(i));
        return expected(node, wanted);
    }

    bool string(pb::Message *m, const Field *f, const json_node *node)
    {
        std::string text = text_of(node), bytes;
        if (node->kind != JSON_NODE_STRING) return expected(node, "a string");
        if (f->type() != Field::TYPE_BYTES) return PUT(String, text);
        if (text.find('\0') == text.npos &&
            (compat::Base64Unescape(text, &bytes) || compat::WebSafeBase64Unescape(text, &bytes)))
            return PUT(String, bytes);
        return expected(node, "bytes in base64");
    }

    bool boolean(pb::Message *m, const Field *f, const json_node *node)
    {
        const std::string text = text_of(node); // the key of a map is a string
        if (text != "true" && text != "false") return expected(node, "true or false");
        return PUT(Bool, text == "true");
    }

    bool value(pb::Message *m, const Field *f, const json_node *node)
    {
        const pb::Reflection *r = m->GetReflection();
        int64_t i = 0;
        uint64_t u = 0;
        double d = 0;
        switch (f->cpp_type()) {
        case Field::CPPTYPE_INT32: return json_node_signed(node, 4, &i, error) && PUT(Int32, i);
        case Field::CPPTYPE_INT64: return json_node_signed(node, 8, &i, error) && PUT(Int64, i);
        case Field::CPPTYPE_UINT32: return json_node_unsigned(node, 4, &u, error) && PUT(UInt32, u);
        case Field::CPPTYPE_UINT64: return json_node_unsigned(node, 8, &u, error) && PUT(UInt64, u);
        case Field::CPPTYPE_FLOAT: return json_node_float(node, 4, &d, error) && PUT(Float, d);
        case Field::CPPTYPE_DOUBLE: return json_node_float(node, 8, &d, error) && PUT(Double, d);
        case Field::CPPTYPE_BOOL: return boolean(m, f, node);
        case Field::CPPTYPE_ENUM: return symbol(m, f, node);
        case Field::CPPTYPE_STRING: return string(m, f, node);
        default:
            return message(f->is_repeated() ? r->AddMessage(m, f, &shim->factory)
                                            : r->MutableMessage(m, f, &shim->factory),
                           node);
        }
    }

    bool map(pb::Message *m, const Field *f, const json_node *node)
    {
        if (node->kind != JSON_NODE_OBJECT) return expected(node, "an object");
        depth_left--; // an entry is a message on the wire
        for (const json_node *member = node->first; member != nullptr; member = member->next) {
            pb::Message *entry = m->GetReflection()->AddMessage(m, f, &shim->factory);
            json_node key = *member;
            key.kind = JSON_NODE_STRING;
            key.source = key.text = member->name;
            key.source_bytes = key.text_bytes = member->name_bytes;
            if (!value(entry, f->message_type()->map_key(), &key) ||
                !value(entry, f->message_type()->map_value(), member))
                return false;
        }
        depth_left++;
        return true;
    }

    bool field(pb::Message *m, const Field *f, const json_node *node)
    {
        if (f->is_map()) return map(m, f, node);
        if (!f->is_repeated()) return value(m, f, node);
        if (node->kind != JSON_NODE_ARRAY) return expected(node, "an array");
        for (const json_node *item = node->first; item != nullptr; item = item->next)
            if (!value(m, f, item)) return false;
        return true;
    }

    // The shim keeps the name that the schema wrote in json_name.
    std::string written_name(const Field *f)
    {
        return std::string(f->file()->pool() == &shim->pool ? f->json_name() : f->name());
    }

    const Field *find_field(const Type *type, const std::string &name)
    {
        if (name.size() > 2 && name.front() == '[' && name.back() == ']') {
            const Field *f = shim->pool.FindExtensionByName(name.substr(1, name.size() - 2));
            return f != nullptr && f->containing_type() == type ? f : nullptr;
        }
        for (int i = 0; i < type->field_count(); i++)
            if (written_name(type->field(i)) == name) return type->field(i);
        const auto own = shim->json_names.find(full_name_of(type) + " " + name);
        if (own != shim->json_names.end()) return type->FindFieldByNumber(own->second);
        for (int i = 0; i < type->field_count(); i++)
            if (camel_case(written_name(type->field(i))) == name) return type->field(i);
        return nullptr;
    }

    bool member(pb::Message *m, const json_node *node, std::set<const Field *> *seen)
    {
        const std::string name(node->name, node->name_bytes);
        const Field *f = find_field(m->GetDescriptor(), name);
        if (name == "@unknown_bytes")
            return json_node_fail(node, error,
                                  "the original has fields that its schema lacks, and a copy would "
                                  "lose them; remove this member to accept that");
        if (f == nullptr)
            return json_node_fail(node, error, "%s has no such field",
                                  full_name_of(m->GetDescriptor()).c_str());
        if (!seen->insert(f).second) return json_node_fail(node, error, "it occurs twice");
        if (node->kind == JSON_NODE_NULL && !takes_null(f)) return true;
        const pb::OneofDescriptor *oneof = f->real_containing_oneof();
        if (oneof != nullptr && m->GetReflection()->HasOneof(*m, oneof))
            return json_node_fail(node, error, "another field of the oneof %s is set already",
                                  name_of(oneof).c_str());
        return field(m, f, node);
    }

    bool members(pb::Message *m, const json_node *node, const json_node *skipped = nullptr)
    {
        std::set<const Field *> seen;
        if (node->kind != JSON_NODE_OBJECT) return expected(node, "an object");
        for (const json_node *child = node->first; child != nullptr; child = child->next)
            if (child != skipped && !member(m, child, &seen)) return false;
        for (int i = 0; i < m->GetDescriptor()->field_count(); i++) {
            const Field *f = m->GetDescriptor()->field(i);
            if (f->is_required() && !m->GetReflection()->HasField(*m, f))
                return json_node_fail_missing(node, written_name(f).c_str(), error);
        }
        return true;
    }

    bool any(pb::Message *m, const json_node *node)
    {
        const json_node *tag = json_node_member(node, "@type");
        const json_node *wrapped = json_node_member(node, "value");
        if (node->kind == JSON_NODE_OBJECT && node->children_n == 0) return true;
        if (tag == nullptr) return expected(node, "an object with \"@type\"");
        const Type *type = protobuf_type_of_url(&shim->pool, text_of(tag));
        if (type == nullptr) return expected(tag, "a type that the schema defines or imports");
        std::unique_ptr<pb::Message> inner(shim->factory.GetPrototype(type)->New());
        const bool is_wrapped = protobuf_has_special_form(type);
        if (is_wrapped && (wrapped == nullptr || node->children_n != 2))
            return expected(node, "an object of \"@type\" and \"value\"");
        if (!(is_wrapped ? message(inner.get(), wrapped) : members(inner.get(), node, tag)))
            return false;
        m->GetReflection()->SetString(m, m->GetDescriptor()->field(1), serialize(*inner));
        return string(m, m->GetDescriptor()->field(0), tag);
    }

    // A value outside the type's range is printed by its fields.
    template <typename Known>
    bool from_text(pb::Message *m, const json_node *node,
                   bool (*parse)(const std::string &, Known *), const char *wanted)
    {
        Known known;
        if (node->kind == JSON_NODE_OBJECT) return members(m, node);
        return (node->kind == JSON_NODE_STRING && parse(text_of(node), &known) &&
                m->ParseFromString(known.SerializeAsString())) ||
               expected(node, wanted);
    }

    bool special_form(pb::Message *m, const json_node *node)
    {
        static const int fields_of_value[] = { 1, 4, 2, 3, 6, 5 }; // by enum json_node_kind
        const Type *type = m->GetDescriptor();
        switch (type->well_known_type()) {
        case Type::WELLKNOWNTYPE_ANY: return any(m, node);
        case Type::WELLKNOWNTYPE_TIMESTAMP:
            return from_text(m, node, parse_timestamp, "a time such as \"2026-01-31T12:00:00Z\"");
        case Type::WELLKNOWNTYPE_DURATION:
            return from_text(m, node, parse_duration, "a duration such as \"1.5s\"");
        case Type::WELLKNOWNTYPE_FIELDMASK:
            return from_text(m, node, parse_field_mask, "paths such as \"user.firstName,photo\"");
        case Type::WELLKNOWNTYPE_VALUE:
            return field(m, type->FindFieldByNumber(fields_of_value[node->kind]), node);
        default: return field(m, type->field(0), node); // a wrapper, a Struct or a ListValue
        }
    }

    bool message(pb::Message *m, const json_node *node)
    {
        if (depth_left-- <= 0) return json_node_fail(node, error, "it nests too deeply");
        const bool is_encoded =
            protobuf_has_special_form(m->GetDescriptor()) ? special_form(m, node) : members(m, node);
        depth_left++;
        return is_encoded;
    }
};

#undef PUT

void collect_messages(const Type *type, int depth_left, std::vector<const Type *> *out)
{
    if (type->options().map_entry() || depth_left == 0) return;
    out->push_back(type);
    for (int i = 0; i < type->nested_type_count(); i++)
        collect_messages(type->nested_type(i), depth_left - 1, out);
}

// Null unless exactly one message has that name.
const Type *find_message(const std::vector<const Type *> &all, const std::string &name)
{
    std::vector<const Type *> found;
    for (const Type *type : all) {
        if (type->full_name() == name) return type;
        if (ends_with(full_name_of(type), "." + name)) found.push_back(type);
    }
    return found.size() == 1 ? found[0] : nullptr;
}

size_t find_indexes(const protobuf_shim *s, const Type *type, int32_t *indexes)
{
    const Type *outer = type->containing_type();
    const size_t level = outer != nullptr ? find_indexes(s, outer, indexes) : 0;
    indexes[level] = type->index();
    for (int i = 0; outer != nullptr && i < type->index(); i++)
        indexes[level] -= !s->declares(outer->nested_type(i));
    return level + 1;
}

} // namespace

size_t protobuf_select(protobuf_shim *s, const char *name, protobuf_default otherwise,
                       int32_t *indexes, struct err *err)
{
    std::vector<const Type *> all;
    std::string names;
    for (int i = 0; i < s->last->message_type_count(); i++)
        collect_messages(s->last->message_type(i), s->depth_max, &all);
    const bool has_default =
        !all.empty() && (otherwise == PROTOBUF_DEFAULT_FIRST || s->last->message_type_count() == 1);
    const std::string wanted = protobuf_escaped_text(name + (name[0] == '.'));
    s->type = name[0] == '\0' && has_default ? all[0] : find_message(all, wanted);
    if (s->type != nullptr) return find_indexes(s, s->type, indexes);
    for (const Type *type : all) names += (names.empty() ? "" : ", ") + full_name_of(type);
    names = protobuf_written_text(names);
    if (all.empty())
        err_set(err, "it defines no message");
    else if (name[0] == '\0')
        err_set(err, "it has several messages; give --value-type or --key-type one of %s", names.c_str());
    else
        err_set(err, "%.100s does not identify one of its messages: %s", name, names.c_str());
    return 0;
}

const void *protobuf_encode(protobuf_shim *s, const json_node *value, size_t *size_bytes,
                            struct err *err)
{
    std::unique_ptr<pb::Message> message(s->factory.GetPrototype(s->type)->New());
    if (!encoder{ s, err, s->depth_max }.message(message.get(), value)) return nullptr;
    s->text = serialize(*message);
    *size_bytes = s->text.size();
    return s->text.data();
}
