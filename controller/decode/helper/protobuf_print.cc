// Prints a schema as a .proto file. libprotobuf's DebugString does not serve: its output may change
// with the library's version, and it cannot print an option whose definition is missing.
#include <google/protobuf/text_format.h>

#include <algorithm>

#include "controller/decode/helper/protobuf_schema.h"
#include "controller/decode/helper/protobuf_shim.hpp"

namespace
{

using FieldProto = pb::FieldDescriptorProto;
using Message = pb::DescriptorProto;
using std::string;
using std::to_string;
using strings = std::vector<string>;

constexpr int debug_redact_number = 16; // an option of fields that libprotobuf 3.21 does not know

string literal(const string &text)
{
    return '"' + compat::CEscape(text) + '"';
}

string join(const strings &parts, const char *separator)
{
    string result;
    for (size_t i = 0; i < parts.size(); i++) result += (i > 0 ? separator : "") + parts[i];
    return result;
}

string default_json_name(const string &name)
{
    string result;
    for (size_t i = 0; i < name.size(); i++)
        if (name[i] != '_') result += i > 0 && name[i - 1] == '_' ? toupper(name[i]) : name[i];
    return result;
}

// Undoes separate_field_names of protobuf_shim.cc.
void restore_names(const Message &written, const string &scope, Message *built)
{
    const string prefix = scope + written.name() + ".";
    std::map<string, string> type_names;
    built->set_name(written.name());
    for (int i = 0; i < written.nested_type_size(); i++) {
        type_names[prefix + built->nested_type(i).name()] = prefix + written.nested_type(i).name();
        restore_names(written.nested_type(i), prefix, built->mutable_nested_type(i));
    }
    for (int i = 0; i < written.field_size(); i++) {
        const FieldProto &from = written.field(i);
        FieldProto *field = built->mutable_field(i);
        field->set_name(from.name());
        field->set_json_name(from.json_name().empty() ? default_json_name(from.name())
                                                      : from.json_name());
        if (type_names.count(field->type_name()) > 0)
            field->set_type_name(type_names[field->type_name()]);
    }
}

// ---- options ----

string value_of(const pb::UninterpretedOption &option)
{
    if (option.has_positive_int_value()) return to_string(option.positive_int_value());
    if (option.has_negative_int_value()) return to_string(option.negative_int_value());
    if (option.has_double_value()) return compat::SimpleDtoa(option.double_value());
    if (option.has_string_value()) return literal(option.string_value());
    if (option.has_aggregate_value()) return "{ " + option.aggregate_value() + " }";
    return option.identifier_value();
}

string text_of(const pb::UninterpretedOption &option)
{
    strings parts;
    for (const auto &part : option.name()) {
        if (protobuf_is_hidden(part.name_part()))
            parts.push_back(protobuf_written_text(part.name_part()));
        else
            parts.push_back(part.is_extension() ? "(" + part.name_part() + ")" : part.name_part());
    }
    return join(parts, ".") + " = " + value_of(option);
}

string text_of(const pb::Message &options, const pb::FieldDescriptor *field, int index)
{
    if (field->number() == pb::FileOptions::kUninterpretedOptionFieldNumber &&
        !field->is_extension()) {
        pb::UninterpretedOption option;
        (void)option.ParsePartialFromString(options.GetReflection()
                                                ->GetRepeatedMessage(options, field, index)
                                                .SerializePartialAsString());
        return text_of(option);
    }
    pb::TextFormat::Printer printer;
    string value;
    printer.SetSingleLineMode(true);
    printer.SetHideUnknownFields(true);
    printer.PrintFieldValueToString(options, field, index, &value);
    return (field->is_extension() ? "(" + full_name_of(field) + ")" : name_of(field)) + " = " +
           (field->message_type() != nullptr ? "{ " + value + "}" : value);
}

// Custom options are unknown fields until they are parsed with the schema's own pool.
strings options_of(protobuf_shim *s, const pb::Message &built)
{
    strings result;
    if (built.ByteSizeLong() == 0) return result;
    const pb::Descriptor *type = s->pool.FindMessageTypeByName(built.GetTypeName());
    bool is_builtin =
        type != nullptr && type->file()->name() == built.GetDescriptor()->file()->name();
    std::unique_ptr<pb::Message> options(is_builtin ? s->factory.GetPrototype(type)->New()
                                                    : built.New());
    (void)options->ParsePartialFromString(built.SerializePartialAsString());
    std::vector<const pb::FieldDescriptor *> fields;
    options->GetReflection()->ListFields(*options, &fields);
    for (const pb::FieldDescriptor *field : fields) {
        if (!field->is_extension() && !protobuf_is_known_option(name_of(field))) continue;
        if (!field->is_repeated()) result.push_back(text_of(*options, field, -1));
        for (int i = 0;
             field->is_repeated() && i < options->GetReflection()->FieldSize(*options, field); i++)
            result.push_back(text_of(*options, field, i));
    }
    return result;
}

// Confluent's registry knows no extension but its own when it reads a descriptor.
bool is_lost_from_descriptor(const string &option)
{
    for (const char *name : { "lazy ", "unverified_lazy ", "weak ", "message_set_wire_format ",
                              "php_generic_services " })
        if (starts_with(option, name)) return true;
    return option[0] == '(' && !starts_with(option, "(confluent.");
}

string bracketed(const strings &options)
{
    return options.empty() ? "" : " [" + join(options, ", ") + "]";
}

string range(int first, int last)
{
    return to_string(first) + (last > first ? " to " + to_string(last) : "");
}

string type_of(const FieldProto &field)
{
    return field.has_type_name()
               ? field.type_name()
               : string(pb::FieldDescriptor::TypeName(pb::FieldDescriptor::Type(field.type())));
}

// ---- declarations ----

// The messages that a file or a message declares. A map or a group prints its own.
struct scope {
    string prefix;
    std::map<string, const Message *> unprinted;
    bool spells_entries = false;

    scope(string name_prefix, const pb::RepeatedPtrField<Message> &messages)
        : prefix(std::move(name_prefix))
    {
        for (const Message &message : messages) unprinted[prefix + message.name()] = &message;
    }

    const Message *take_type_of(const FieldProto &field)
    {
        auto found = unprinted.find(field.type_name());
        if (found == unprinted.end()) return nullptr;
        const Message *type = found->second;
        if (field.type() != FieldProto::TYPE_GROUP && (spells_entries || !type->options().map_entry()))
            return nullptr;
        unprinted.erase(found);
        return type;
    }
};

struct file_printer {
    protobuf_shim *shim;
    protobuf_form form;
    bool is_proto3;
    string out;
    size_t depth = 0;

    bool is_normalized() const
    {
        return form == PROTOBUF_NORMALIZED || form == PROTOBUF_LOOSE_NORMALIZED;
    }

    bool is_loose() const
    {
        return form == PROTOBUF_LOOSE || form == PROTOBUF_LOOSE_NORMALIZED;
    }

    void line(const string &text)
    {
        out += string(2 * depth, ' ') + text + "\n";
    }

    void open(const string &head)
    {
        if (depth == 0) out += "\n";
        line(head + " {");
        depth++;
    }

    void close()
    {
        depth--;
        line("}");
    }

    // Statements whose order has no meaning. A descriptor keeps only that of imports.
    void statements(strings texts)
    {
        if (is_normalized() || depth > 0) std::sort(texts.begin(), texts.end());
        if (depth == 0 && !texts.empty()) out += "\n";
        for (const string &text : texts) line(text + ";");
    }

    // The first `fixed` elements keep their places.
    template <class T>
    std::vector<const T *> ordered(const pb::RepeatedPtrField<T> &list, int fixed = 0) const
    {
        std::multimap<int64_t, const T *> by_number;
        std::vector<const T *> result;
        for (int i = 0; i < list.size(); i++)
            by_number.emplace(is_normalized() && i >= fixed ? list[i].number() : INT64_MIN,
                              &list[i]);
        for (const auto &entry : by_number) result.push_back(entry.second);
        return result;
    }

    // Confluent's registry prints groups last, and the extensions of one message together.
    std::vector<const FieldProto *> ordered_fields(const pb::RepeatedPtrField<FieldProto> &list) const
    {
        std::vector<const FieldProto *> fields = ordered(list);
        if (is_loose())
            std::stable_sort(fields.begin(), fields.end(), [](const FieldProto *a, const FieldProto *b) {
                if (a->extendee() != b->extendee()) return a->extendee() < b->extendee();
                return a->type() != FieldProto::TYPE_GROUP && b->type() == FieldProto::TYPE_GROUP;
            });
        return fields;
    }

    // The first value is the default, but Confluent's normalization sorts it too.
    auto ordered_values(const pb::EnumDescriptorProto &type) const
    {
        auto values = ordered(type.value(), 1);
        if (form == PROTOBUF_LOOSE_NORMALIZED)
            std::sort(values.begin(), values.end(),
                      [](const auto *a, const auto *b) { return a->name() < b->name(); });
        return values;
    }

    strings kept_options(const pb::Message &options) const
    {
        strings kept;
        for (const string &option : options_of(shim, options))
            if (!is_loose() || !shim->is_descriptor || !is_lost_from_descriptor(option))
                kept.push_back(option);
        if (form == PROTOBUF_LOOSE_NORMALIZED) std::sort(kept.begin(), kept.end());
        return kept;
    }

    void print_options(const pb::Message &options)
    {
        for (const string &option : kept_options(options)) line("option " + option + ";");
    }

    strings field_options(const FieldProto &field) const
    {
        strings options = kept_options(field.options());
        pb::UnknownFieldSet unknown; // all options, whichever of them this libprotobuf knows
        (void)unknown.ParseFromString(field.options().SerializePartialAsString());
        for (int i = 0; i < unknown.field_count(); i++)
            if (unknown.field(i).number() == debug_redact_number &&
                unknown.field(i).type() == pb::UnknownField::TYPE_VARINT)
                options.push_back(string("debug_redact = ") +
                                  (unknown.field(i).varint() != 0 ? "true" : "false"));
        string value = field.default_value(); // that of bytes is escaped already
        if (field.type() == FieldProto::TYPE_STRING) value = literal(value);
        if (field.type() == FieldProto::TYPE_BYTES) value = '"' + value + '"';
        if (field.has_default_value()) options.push_back("default = " + value);
        if (!field.has_extendee() && field.json_name() != default_json_name(field.name()))
            options.push_back("json_name = " + literal(field.json_name()));
        return options;
    }

    string label_of(const FieldProto &field) const
    {
        if (field.label() == FieldProto::LABEL_REPEATED) return "repeated ";
        if (field.label() == FieldProto::LABEL_REQUIRED) return "required ";
        return field.proto3_optional() || !(is_proto3 || field.has_oneof_index()) ? "optional "
                                                                                  : "";
    }

    void print_field(const FieldProto &field, scope *in)
    {
        const string tail = " = " + to_string(field.number()) + bracketed(field_options(field));
        const Message *own = in->take_type_of(field);
        if (own == nullptr)
            line(label_of(field) + type_of(field) + " " + field.name() + tail + ";");
        else if (field.type() == FieldProto::TYPE_GROUP)
            print_message(label_of(field) + "group " + own->name() + tail, *own, in->prefix);
        else
            line("map<" + type_of(own->field(0)) + ", " + type_of(own->field(1)) + "> " +
                 field.name() + tail + ";");
    }

    // Oneofs follow the other fields, as in the text that Confluent's Java client sends.
    void print_fields(const Message &message, scope *in)
    {
        std::vector<std::vector<const FieldProto *>> members(message.oneof_decl_size());
        std::vector<int> oneofs;
        for (const FieldProto *field : ordered_fields(message.field())) {
            if (!field->has_oneof_index() || field->proto3_optional()) {
                print_field(*field, in);
                continue;
            }
            if (members[field->oneof_index()].empty()) oneofs.push_back(field->oneof_index());
            members[field->oneof_index()].push_back(field);
        }
        for (int index : oneofs) {
            open("oneof " + message.oneof_decl(index).name());
            print_options(message.oneof_decl(index).options());
            for (const FieldProto *field : members[index]) print_field(*field, in);
            close();
        }
    }

    void print_enum(const pb::EnumDescriptorProto &type)
    {
        strings reserved;
        open("enum " + type.name());
        print_options(type.options());
        for (const auto &r : type.reserved_range())
            reserved.push_back("reserved " + range(r.start(), r.end()));
        for (const string &name : type.reserved_name())
            reserved.push_back("reserved " + literal(name));
        statements(reserved);
        for (const auto *value : ordered_values(type))
            line(value->name() + " = " + to_string(value->number()) +
                 bracketed(kept_options(value->options())) + ";");
        close();
    }

    template <class Parent>
    void print_types(const Parent &parent, const pb::RepeatedPtrField<Message> &messages, scope *in)
    {
        for (const FieldProto *field : ordered_fields(parent.extension())) {
            open("extend " + field->extendee());
            print_field(*field, in);
            close();
        }
        for (const Message &message : messages)
            if (in->unprinted.count(in->prefix + message.name()) > 0)
                print_message("message " + message.name(), message, in->prefix);
        for (const auto &type : parent.enum_type()) print_enum(type);
    }

    void print_message(const string &head, const Message &message, const string &prefix)
    {
        const auto &nested = message.nested_type();
        scope in(prefix + message.name() + ".", nested);
        strings ranges;
        for (int i = 1; form == PROTOBUF_INDEXED && i < nested.size(); i++)
            in.spells_entries |=
                nested[i - 1].options().map_entry() && !nested[i].options().map_entry();
        open(head);
        print_options(message.options());
        for (const auto &r : message.reserved_range())
            ranges.push_back("reserved " + range(r.start(), std::max(r.end(), 1) - 1));
        for (const string &name : message.reserved_name())
            ranges.push_back("reserved " + literal(name));
        for (const auto &r : message.extension_range())
            ranges.push_back("extensions " + range(r.start(), r.end() - 1));
        statements(ranges);
        print_fields(message, &in);
        print_types(message, nested, &in);
        close();
    }

    void print_service(const pb::ServiceDescriptorProto &service)
    {
        open("service " + service.name());
        print_options(service.options());
        for (const auto &method : service.method()) {
            open("rpc " + method.name() + (method.client_streaming() ? "(stream " : "(") +
                 method.input_type() +
                 (method.server_streaming() ? ") returns (stream " : ") returns (") +
                 method.output_type() + ")");
            print_options(method.options());
            close();
        }
        close();
    }

    void print_file(const pb::FileDescriptorProto &file, const string &prefix)
    {
        scope in(prefix, file.message_type());
        strings imports;
        line(is_proto3 ? "syntax = \"proto3\";" : "syntax = \"proto2\";");
        if (!file.package().empty()) line("package " + file.package() + ";");
        for (const string &name : file.dependency()) imports.push_back("import " + literal(name));
        for (int i : file.public_dependency())
            imports[i] = "import public " + literal(file.dependency(i));
        if (is_loose()) // Confluent's registry prints public imports last
            std::stable_partition(imports.begin(), imports.end(), [](const string &text) {
                return !starts_with(text, "import public ");
            });
        statements(imports);
        print_options(file.options());
        print_types(file, file.message_type(), &in);
        for (const auto &service : file.service()) print_service(service);
    }
};

} // namespace

void protobuf_schema_keep_options(protobuf_shim *s)
{
    s->keeps_options = true;
}

bool protobuf_schema_came_as_descriptor(const protobuf_shim *s)
{
    return s->is_descriptor;
}

const char *protobuf_schema_print(protobuf_shim *s, protobuf_form form)
{
    pb::FileDescriptorProto file;
    s->last->CopyTo(&file);
    file.set_name("default"); // as Confluent's registry names it
    const string prefix = file.package().empty() ? "." : "." + file.package() + ".";
    for (int i = 0; i < file.message_type_size(); i++)
        restore_names(s->written.message_type(i), prefix, file.mutable_message_type(i));
    if (form == PROTOBUF_DESCRIPTOR) {
        protobuf_names_restore(&file);
        s->text = compat::Base64Escape(file.SerializePartialAsString());
    } else {
        file_printer printer{ s, form, file.syntax() == "proto3" };
        printer.print_file(file, prefix);
        s->text = protobuf_written_text(printer.out);
    }
    return s->text.c_str();
}
