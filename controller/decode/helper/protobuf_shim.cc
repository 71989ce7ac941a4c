#include "controller/decode/helper/protobuf_shim.hpp"

#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <unistd.h>

#include <set>

#include "controller/decode/helper/protobuf_json.hpp"

namespace
{

int no_memory_status;

constexpr char no_editions[] = "Protobuf editions are not supported, only proto2 and proto3";

std::string replace_all(const std::string &text, std::string_view old, std::string_view with)
{
    std::string out;
    size_t from = 0;
    for (size_t at; (at = text.find(old, from)) != text.npos; from = at + old.size())
        out.append(text, from, at - from).append(with);
    return out.append(text, from);
}

// The parser recurses without a limit, and needs memory in the square of the depth.
bool is_shallow(protobuf_shim *s, const std::string &source)
{
    pb::io::ArrayInputStream input(source.data(), source.size());
    pb::io::Tokenizer tokens(&input, s);
    for (int depth = 0; tokens.Next();) {
        depth += (tokens.current().text == "{") - (depth > 0 && tokens.current().text == "}");
        if (depth > s->depth_max)
            return s->fail("it nests deeper than " + std::to_string(s->depth_max) + " levels");
    }
    return true;
}

bool has_edition(protobuf_shim *s, const std::string &source)
{
    pb::io::ArrayInputStream input(source.data(), source.size());
    pb::io::Tokenizer tokens(&input, s);
    return tokens.Next() && tokens.current().text == "edition";
}

bool parse(protobuf_shim *s, std::string source, pb::FileDescriptorProto *file)
{
    // libprotobuf 3.21 rejects these as values of options, which play no part in decoding.
    // It accepts them as defaults, which a second space keeps from being replaced.
    for (const char *value : { "default=-inf", "default = -inf" })
        source = replace_all(source, value, "default =  -inf");
    for (const char *value : { "=-inf", "= -inf", "=-nan", "= -nan" })
        source = replace_all(source, value, "= inf");
    if (has_edition(s, source)) return s->fail(no_editions);
    // Later parsers reject this option, which Confluent's clients and our own printer write.
    const bool hides_option = PROTOBUF_USES_ABSEIL && source.find("option map_entry") != source.npos;
    if (hides_option)
        source = replace_all(source, "option map_entry", "option " + protobuf_hidden_name("map_entry"));
    pb::io::ArrayInputStream input(source.data(), source.size());
    pb::io::Tokenizer tokens(&input, s);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(s);
    file->Clear();
    if (!is_shallow(s, source) || !parser.Parse(&tokens, file)) return false;
    if (hides_option) protobuf_names_restore(file);
    return true;
}

// Escapes could change a valid file, as in "reserved -5 to-1", so they are the second attempt.
bool parse_any_package(protobuf_shim *s, const std::string &source, pb::FileDescriptorProto *file)
{
    if (parse(s, source, file)) return true;
    s->text.clear();
    if (!parse(s, protobuf_escaped_text(source), file)) return false;
    protobuf_names_restore(file);
    return true;
}

std::string missing_imports(const pb::FileDescriptor *file)
{
    std::string names;
    for (int i = 0; i < file->dependency_count(); i++)
        if (file->pool()->FindFileByName(file->dependency(i)->name()) == nullptr)
            names += (names.empty() ? "; no reference or file was given for " : ", ") +
                     name_of(file->dependency(i));
    return names;
}

// A field whose type is a placeholder would be shown as empty.
bool has_all_types(protobuf_shim *s, const pb::Descriptor *type)
{
    for (int i = 0; i < type->field_count(); i++) {
        const pb::Descriptor *inner = type->field(i)->message_type();
        if (inner != nullptr && inner->is_placeholder())
            return s->fail("the type " + full_name_of(inner) + " is not defined" +
                           missing_imports(type->file()));
    }
    for (int i = 0; i < type->nested_type_count(); i++)
        if (!has_all_types(s, type->nested_type(i))) return false;
    return true;
}

std::string folded(const std::string &name)
{
    std::string result = replace_all(name, "_", "");
    for (char &c : result) c = tolower(static_cast<unsigned char>(c));
    return result;
}

bool is_declared_entry(const pb::DescriptorProto &type)
{
    for (const pb::UninterpretedOption &option : type.options().uninterpreted_option())
        if (option.name_size() == 1 && option.name(0).name_part() == "map_entry") return true;
    return false;
}

// The entry type of a map must be named after its field.
void append_number(pb::DescriptorProto *type, pb::FieldDescriptorProto *field)
{
    const std::string number = std::to_string(field->number()), suffix = "Entry";
    const std::string type_name = field->type_name().substr(field->type_name().rfind('.') + 1);
    field->mutable_name()->append(number);
    if (!ends_with(type_name, suffix)) return;
    for (pb::DescriptorProto &inner : *type->mutable_nested_type()) {
        if (inner.name() != type_name || !(inner.options().map_entry() || is_declared_entry(inner)))
            continue;
        inner.mutable_name()->insert(type_name.size() - suffix.size(), number);
        field->set_type_name(inner.name());
    }
}

// libprotobuf 3.21 rejects proto3 fields whose names differ only in underscores or case, such as id
// and _id. So each field keeps its name in json_name, and gets another one where they collide.
void separate_field_names(pb::DescriptorProto *type)
{
    std::set<std::string> written, taken;
    for (pb::FieldDescriptorProto &field : *type->mutable_field()) {
        field.set_json_name(field.name());
        if (!written.insert(field.name()).second) continue; // a true duplicate stays an error
        while (!taken.insert(folded(field.name())).second) append_number(type, &field);
    }
}

// No other option changes how a field is read or written, and newer versions allow more values. A
// type that has only a name yet may be a message, which must not be packed.
void keep_only_packing(pb::FieldDescriptorProto *field)
{
    pb::FieldOptions options = field->options();
    for (const pb::UninterpretedOption &option : field->options().uninterpreted_option())
        if (option.name_size() == 1 && option.name(0).name_part() == "packed")
            options.set_packed(option.identifier_value() == "true");
    const bool is_packable = field->label() == field->LABEL_REPEATED && field->has_type() &&
        pb::FieldDescriptor::IsTypePackable(static_cast<pb::FieldDescriptor::Type>(field->type()));
    field->clear_options();
    if (options.has_packed() && (is_packable || !options.packed()))
        field->mutable_options()->set_packed(options.packed());
}

void prepare(protobuf_shim *s, const std::string &prefix, pb::DescriptorProto *type)
{
    for (pb::FieldDescriptorProto &field : *type->mutable_field()) {
        if (field.has_json_name())
            s->json_names[prefix + type->name() + " " + field.json_name()] = field.number();
        if (!s->keeps_options) keep_only_packing(&field);
    }
    separate_field_names(type);
    if (is_declared_entry(*type)) s->declared_entries.insert(prefix + type->name());
    for (pb::DescriptorProto &inner : *type->mutable_nested_type())
        prepare(s, prefix + type->name() + ".", &inner);
}

bool build(protobuf_shim *s, const std::string &name, pb::FileDescriptorProto *file);

// An import that is not known becomes a placeholder, which serves if it only defines options.
bool build_import(protobuf_shim *s, const std::string &name)
{
    pb::FileDescriptorProto file;
    if (s->pool.FindFileByName(name) != nullptr) return true;
    if (const pb::FileDescriptor *own =
            pb::DescriptorPool::generated_pool()->FindFileByName(name)) {
        own->CopyTo(&file);
        return build(s, name, &file);
    }
    const char *source = s->builtin(name.c_str());
    return source == nullptr || (parse(s, source, &file) && build(s, name, &file));
}

bool build(protobuf_shim *s, const std::string &name, pb::FileDescriptorProto *file)
{
    for (const std::string &import : file->dependency())
        if (!build_import(s, import)) return false;
    file->set_name(name);
    for (pb::DescriptorProto &type : *file->mutable_message_type())
        prepare(s, file->package().empty() ? "" : file->package() + ".", &type);
    s->last = s->pool.FindFileByName(name);
    if (s->last == nullptr) s->last = s->pool.BuildFileCollectingErrors(*file, s);
    if (s->last == nullptr) return false;
    for (int i = 0; i < s->last->message_type_count(); i++)
        if (!has_all_types(s, s->last->message_type(i))) return false;
    return true;
}

// Which of the entry types of map fields count towards a message index. The format counts the
// messages that the schema declares, but some serializers count in their compiled descriptor.
enum class counted_entries { declared, all, none };

bool is_counted(const protobuf_shim *s, const pb::Descriptor *type, counted_entries counted)
{
    if (!type->options().map_entry() || counted == counted_entries::all) return true;
    return counted == counted_entries::declared && s->declares(type);
}

const pb::Descriptor *find_type(const protobuf_shim *s, const int32_t *indexes, size_t indexes_n,
                                counted_entries counted)
{
    if (indexes[0] < 0 || indexes[0] >= s->last->message_type_count()) return nullptr;
    const pb::Descriptor *type = s->last->message_type(indexes[0]);
    for (size_t level = 1; type != nullptr && level < indexes_n; level++) {
        const pb::Descriptor *outer = type;
        type = nullptr;
        for (int i = 0, index = 0; type == nullptr && i < outer->nested_type_count(); i++)
            if (is_counted(s, outer->nested_type(i), counted) && index++ == indexes[level])
                type = outer->nested_type(i);
    }
    return type != nullptr && !type->options().map_entry() ? type : nullptr;
}

protobuf_json decode_as(protobuf_shim *s, const pb::Descriptor *type, const void *payload, size_t n)
{
    std::unique_ptr<pb::Message> message(s->factory.GetPrototype(type)->New());
    if (!message->ParseFromArray(payload, n))
        return { "", "the record is not a valid " + protobuf_written_text(full_name_of(type)) };
    protobuf_json json = protobuf_json_of(*message, &s->factory, s->depth_max);
    if (!json.problem.empty()) json.problem.insert(0, "the record cannot be shown as JSON: ");
    return json;
}

} // namespace

void protobuf_shim_exit_without_memory(int status)
{
    no_memory_status = status;
    std::set_new_handler([] { _exit(no_memory_status); });
}

protobuf_shim *protobuf_shim_new(const char *(*builtin)(const char *name), int depth_max)
{
    auto *s = new protobuf_shim;
    s->builtin = builtin;
    s->depth_max = depth_max;
    s->pool.AllowUnknownDependencies();
    return s;
}

void protobuf_shim_free(protobuf_shim *s)
{
    delete s;
}

bool protobuf_shim_add(protobuf_shim *s, const char *name, const void *text, size_t n)
{
    pb::FileDescriptorProto file;
    s->text.clear();
    std::string source(static_cast<const char *>(text), n), serialized;
    s->is_descriptor = compat::Base64Unescape(source, &serialized) && file.ParseFromString(serialized);
    if (protobuf_has_escape(s->is_descriptor ? serialized : source))
        return s->fail("it has a name that Flotilla reserves");
    if (!s->is_descriptor && !parse_any_package(s, source, &file)) return false;
    if (file.syntax() == "editions") return s->fail(no_editions);
    file.clear_source_code_info();
    if (s->keeps_options) s->written = file;
    if (s->pool.FindFileByName(name) == nullptr)
        protobuf_names_escape(&file, s->pool, &s->renamed_values);
    return build(s, name, &file);
}

bool protobuf_shim_decode(protobuf_shim *s, const int32_t *indexes, size_t indexes_n,
                          const void *payload, size_t n)
{
    protobuf_json best = { "", "it has no message with the record's message indexes" };
    s->type = nullptr;
    // A later way of counting wins only if the payload fits its message, and not the earlier one.
    for (auto counted :
         { counted_entries::declared, counted_entries::all, counted_entries::none }) {
        const pb::Descriptor *type = find_type(s, indexes, indexes_n, counted);
        if (type == nullptr || type == s->type) continue;
        protobuf_json json = decode_as(s, type, payload, n);
        bool fits = json.problem.empty() && json.unknown_bytes == 0;
        if (s->type != nullptr && !fits) continue;
        s->type = type;
        best = std::move(json);
        if (fits) break;
    }
    s->text = best.problem.empty() ? std::move(best.text) : best.problem;
    return best.problem.empty();
}

bool protobuf_shim_decode_selected(protobuf_shim *s, const void *payload, size_t n)
{
    protobuf_json json = decode_as(s, s->type, payload, n);
    s->text = json.problem.empty() ? std::move(json.text) : json.problem;
    return json.problem.empty();
}

const char *protobuf_shim_type(const protobuf_shim *s)
{
    s->type_name = protobuf_written_text(full_name_of(s->type));
    return s->type_name.c_str();
}

const char *protobuf_shim_text(const protobuf_shim *s)
{
    return s->text.c_str();
}
