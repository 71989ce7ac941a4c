#include "controller/decode/helper/protobuf_shim.h"

#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/stubs/strutil.h>
#include <google/protobuf/util/json_util.h>
#include <unistd.h>

namespace pb = google::protobuf;

struct protobuf_shim final : pb::io::ErrorCollector, pb::DescriptorPool::ErrorCollector {
    const char *(*builtin)(const char *name) = nullptr;
    int depth_max = 0;
    pb::DescriptorPool pool;
    pb::DynamicMessageFactory factory{ &pool };
    const pb::FileDescriptor *last = nullptr;
    std::string text;

    // Keeps the first reason.
    bool fail(const std::string &reason)
    {
        if (text.empty()) text = reason;
        return false;
    }

    void AddError(int line, int column, const std::string &message) override
    {
        fail("line " + std::to_string(line + 1) + ": " + message);
    }

    void AddError(const std::string &file, const std::string &element, const pb::Message *,
                  ErrorLocation, const std::string &message) override
    {
        fail(message);
    }
};

namespace
{

int no_memory_status;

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

bool parse(protobuf_shim *s, const std::string &source, pb::FileDescriptorProto *file)
{
    std::string serialized;
    if (pb::Base64Unescape(source, &serialized) && file->ParseFromString(serialized)) return true;
    pb::io::ArrayInputStream input(source.data(), source.size());
    pb::io::Tokenizer tokens(&input, s);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(s);
    file->Clear();
    return is_shallow(s, source) && parser.Parse(&tokens, file);
}

// A field whose type is a placeholder would be shown as empty.
bool has_all_types(protobuf_shim *s, const pb::Descriptor *type)
{
    for (int i = 0; i < type->field_count(); i++) {
        const pb::Descriptor *inner = type->field(i)->message_type();
        if (inner != nullptr && inner->is_placeholder())
            return s->fail("the type " + inner->full_name() + " is not defined");
    }
    for (int i = 0; i < type->nested_type_count(); i++)
        if (!has_all_types(s, type->nested_type(i))) return false;
    return true;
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
    s->last = s->pool.FindFileByName(name);
    if (s->last == nullptr) s->last = s->pool.BuildFileCollectingErrors(*file, s);
    if (s->last == nullptr) return false;
    for (int i = 0; i < s->last->message_type_count(); i++)
        if (!has_all_types(s, s->last->message_type(i))) return false;
    return true;
}

// Some serializers count the entry types that map fields imply, and others do not. An entry type is
// never a record's type, so an index that leads to one was counted without them.
const pb::Descriptor *nested_type(const pb::Descriptor *outer, int index)
{
    if (index < 0 || index >= outer->nested_type_count()) return nullptr;
    if (!outer->nested_type(index)->options().map_entry()) return outer->nested_type(index);
    for (int i = 0; i < outer->nested_type_count(); i++)
        if (!outer->nested_type(i)->options().map_entry() && index-- == 0)
            return outer->nested_type(i);
    return nullptr;
}

bool print(protobuf_shim *s, pb::Message *message)
{
    pb::util::JsonPrintOptions options;
    options.preserve_proto_field_names = true;
    // In proto2, a field that is not set differs from one that has its default value.
    options.always_print_primitive_fields = s->last->syntax() == pb::FileDescriptor::SYNTAX_PROTO3;
    size_t unknown_bytes = message->ByteSizeLong();
    message->DiscardUnknownFields();
    unknown_bytes -= message->ByteSizeLong();
    auto status = pb::util::MessageToJsonString(*message, &s->text, options);
    if (!status.ok()) {
        s->text = "the record cannot be shown as JSON: " + std::string(status.message());
        return false;
    }
    if (unknown_bytes > 0 && !s->text.empty() && s->text.back() == '}')
        s->text.insert(s->text.size() - 1,
                       std::string(s->text == "{}" ? "" : ",") +
                           "\"@unknown_bytes\":" + std::to_string(unknown_bytes));
    return true;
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
    return parse(s, std::string(static_cast<const char *>(text), n), &file) &&
           build(s, name, &file);
}

bool protobuf_shim_decode(protobuf_shim *s, const int32_t *indexes, size_t indexes_n,
                          const void *payload, size_t n)
{
    const pb::Descriptor *type = nullptr;
    s->text.clear();
    if (indexes[0] >= 0 && indexes[0] < s->last->message_type_count())
        type = s->last->message_type(indexes[0]);
    for (size_t i = 1; type != nullptr && i < indexes_n; i++) type = nested_type(type, indexes[i]);
    if (type == nullptr) return s->fail("it has no message with the record's message indexes");
    std::unique_ptr<pb::Message> message(s->factory.GetPrototype(type)->New());
    if (!message->ParseFromArray(payload, n))
        return s->fail("the record is not a valid " + type->full_name());
    return print(s, message.get());
}

const char *protobuf_shim_text(const protobuf_shim *s)
{
    return s->text.c_str();
}
