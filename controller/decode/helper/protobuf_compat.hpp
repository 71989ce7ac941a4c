// Hides the differences between versions of libprotobuf. Since version 22 it uses Abseil: its string
// functions have moved there, and later versions return names as string views. Pure.
#ifndef FLOTILLA_DECODE_HELPER_PROTOBUF_COMPAT_HPP
#define FLOTILLA_DECODE_HELPER_PROTOBUF_COMPAT_HPP

#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/stubs/common.h>

#include <string>
#include <string_view>

#define PROTOBUF_USES_ABSEIL (GOOGLE_PROTOBUF_VERSION >= 4022000)

#if PROTOBUF_USES_ABSEIL
#include <absl/strings/escaping.h>
#include <google/protobuf/io/strtod.h>
#else
#include <google/protobuf/stubs/strutil.h>
#endif

// Not an alias, because later versions declare a namespace of this name.
namespace pb
{
using namespace google::protobuf;
}

namespace compat
{

#if PROTOBUF_USES_ABSEIL

using absl::Base64Escape, absl::Base64Unescape, absl::CEscape, absl::WebSafeBase64Unescape;
using pb::io::SimpleDtoa, pb::io::SimpleFtoa;

inline bool is_proto3(const pb::FileDescriptor *file)
{
    pb::FileDescriptorProto heading;
    file->CopyHeadingTo(&heading);
    return heading.syntax() == "proto3";
}

#else

using pb::Base64Unescape, pb::CEscape, pb::SimpleDtoa, pb::SimpleFtoa, pb::WebSafeBase64Unescape;

inline std::string Base64Escape(const std::string &bytes)
{
    std::string text;
    pb::Base64Escape(bytes, &text);
    return text;
}

inline bool is_proto3(const pb::FileDescriptor *file)
{
    return file->syntax() == pb::FileDescriptor::SYNTAX_PROTO3;
}

#endif

} // namespace compat

template <class Descriptor> std::string name_of(const Descriptor *descriptor)
{
    return std::string(descriptor->name());
}

template <class Descriptor> std::string full_name_of(const Descriptor *descriptor)
{
    return std::string(descriptor->full_name());
}

inline bool starts_with(std::string_view text, std::string_view prefix)
{
    return text.substr(0, prefix.size()) == prefix;
}

inline bool ends_with(std::string_view text, std::string_view suffix)
{
    return text.size() >= suffix.size() && text.substr(text.size() - suffix.size()) == suffix;
}

#endif
