// The state behind protobuf_shim.h, for the helper's other C++ files.
#ifndef FLOTILLA_DECODE_HELPER_PROTOBUF_SHIM_HPP
#define FLOTILLA_DECODE_HELPER_PROTOBUF_SHIM_HPP

#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/tokenizer.h>

#include <map>
#include <set>

#include "controller/decode/helper/protobuf_compat.hpp"
#include "controller/decode/helper/protobuf_names.hpp"
#include "controller/decode/helper/protobuf_shim.h"

struct protobuf_shim final : pb::io::ErrorCollector, pb::DescriptorPool::ErrorCollector {
    const char *(*builtin)(const char *name) = nullptr;
    int depth_max = 0;
    pb::DescriptorPool pool;
    pb::DynamicMessageFactory factory{ &pool };
    const pb::FileDescriptor *last = nullptr;
    std::set<std::string> declared_entries; // map entry types that a file's text spells out
    bool is_descriptor = false;             // the last file came in base64, not as text
    const pb::Descriptor *type = nullptr;   // of the last record
    std::string text;
    bool keeps_options = false;
    pb::FileDescriptorProto written; // with keeps_options, the last file before it was prepared
    // The number of each field that has a json_name, by its message's full name, a space and that name.
    std::map<std::string, int> json_names;
    renamed_enum_values renamed_values;
    mutable std::string type_name; // what protobuf_shim_type has returned

    // Whether a nested type counts towards a message index.
    bool declares(const pb::Descriptor *nested) const
    {
        return !nested->options().map_entry() || is_descriptor ||
               declared_entries.count(full_name_of(nested)) > 0;
    }

    // Keeps the first reason.
    bool fail(const std::string &reason)
    {
        if (text.empty()) text = protobuf_written_text(reason);
        return false;
    }

#if PROTOBUF_USES_ABSEIL
    void RecordError(int line, int column, absl::string_view message) override
#else
    void AddError(int line, int column, const std::string &message) override
#endif
    {
        fail("line " + std::to_string(line + 1) + ": " + std::string(message));
    }

#if PROTOBUF_USES_ABSEIL
    void RecordError(absl::string_view file, absl::string_view element, const pb::Message *,
                     ErrorLocation, absl::string_view message) override
#else
    void AddError(const std::string &file, const std::string &element, const pb::Message *,
                  ErrorLocation, const std::string &message) override
#endif
    {
        fail((element == file ? "" : std::string(element) + ": ") + std::string(message));
    }
};

#endif
