// The two walks that only tests and fuzz targets need. The program does not compile them.
#pragma once

#include "protocol/codec.h"
#include "protocol/shape.h"
#include "protocol/wire.h"

namespace taffrail::protocol::walks {

// Print.

template <Struct S>
void print_struct(Printer& out, Shape shape, const S& self);

template <class T>
void print_value(Printer& out, Shape shape, const T& v) {
  if constexpr (IsOptional<T>::value) {
    if (!v) return out.null();
    print_value(out, shape, *v);
  } else if constexpr (IsVector<T>::value) {
    out.begin('[');
    for (size_t i = 0; i < v.size(); ++i) {
      out.element();
      const size_t path = out.push_element(i);
      print_value<typename T::value_type>(out, shape, v[i]);
      out.pop(path);
    }
    out.end(']');
  } else if constexpr (Struct<T>) {
    print_struct(out, shape, v);
  } else if constexpr (std::same_as<T, std::string>) {
    out.text(v);
  } else if constexpr (std::same_as<T, Slice>) {
    out.base64(v);
  } else if constexpr (std::same_as<T, Uuid>) {
    out.uuid(v);
  } else if constexpr (std::same_as<T, bool>) {
    out.boolean(v);
  } else if constexpr (std::same_as<T, double>) {
    out.number(v);
  } else if constexpr (Strong<T>) {
    out.number(int64_t{v.value});
  } else {
    out.number(static_cast<int64_t>(v));
  }
}

struct PrintFields {
  Printer& out;
  Shape shape;
  Defaults defaults;

  template <class T>
  [[gnu::noinline]] void operator()(const char* name, const T& field, Spec spec = {}) {
    if (!spec.present(shape.version)) return;
    if (shape.tagged(spec) && defaults.has(field)) return;
    const size_t path = out.push_field(name);
    if constexpr (std::same_as<T, Records>) {
      print_records(name, field);
    } else {
      out.key(name);
      print_value(out, shape, field);
    }
    out.pop(path);
  }

  void print_records(const char* name, const Records& records) {
    if (records.is_null()) {
      out.key(name);
      return out.null();
    }
    out.key(name, "SizeInBytes");
    out.number(static_cast<int64_t>(records.size_bytes()));
    out.key(name, "Hex");
    out.hex(records.flat());
  }
};

template <Struct S>
void print_struct(Printer& out, Shape shape, const S& self) {
  out.begin('{');
  PrintFields walk{out, shape, Defaults::of(self)};
  S::fields(self, walk);
  out.end('}');
  out.unknown(self.unknown_tags);
}

// Generate.

template <Struct S>
void generate_struct(Random& random, Shape shape, S& self);

template <class T>
void generate_value(Random& random, Shape shape, const Spec& spec, T& v) {
  if constexpr (IsOptional<T>::value) {
    v.reset();
    if (shape.version >= spec.null_from && random.chance(1, 3)) return;
    generate_value(random, shape, spec, *(v = typename T::value_type{}));
  } else if constexpr (IsVector<T>::value) {
    v.resize(random.below(4));
    for (size_t i = 0; i < v.size(); ++i) {
      T& elements = v;
      generate_value(random, shape, spec, elements[i]);
    }
  } else if constexpr (Struct<T>) {
    generate_struct(random, shape, v);
  } else if constexpr (std::same_as<T, std::string>) {
    v = random_text(random);
  } else if constexpr (std::same_as<T, Slice>) {
    v = random_slice(random);
  } else if constexpr (std::same_as<T, Records>) {
    v = Records();
    if (shape.version >= spec.null_from && random.chance(1, 4)) return;
    for (uint64_t left = 1 + random.below(3); left > 0; --left) v.add(random_slice(random));
  } else if constexpr (std::same_as<T, Uuid>) {
    v.high = random.next();
    v.low = random.next();
  } else if constexpr (std::same_as<T, bool>) {
    v = random.chance(1, 2);
  } else if constexpr (std::same_as<T, double>) {
    v = static_cast<double>(random.between(-1'000'000, 1'000'000)) / 64;
  } else if constexpr (Strong<T>) {
    generate_value(random, shape, spec, v.value);
  } else if constexpr (std::is_enum_v<T>) {
    v = static_cast<T>(random.next());
  } else {
    v = static_cast<T>(random.next());
  }
}

struct GenerateFields {
  Random& random;
  Shape shape;

  template <class T>
  [[gnu::noinline]] void operator()(const char*, T& field, Spec spec = {}) {
    if (!spec.present(shape.version)) return;
    if (shape.tagged(spec) && random.chance(1, 2)) return;
    generate_value(random, shape, spec, field);
  }
};

template <Struct S>
void generate_struct(Random& random, Shape shape, S& self) {
  GenerateFields walk{random, shape};
  S::fields(self, walk);
  if (shape.flexible) self.unknown_tags = random_tags(random);
}

}  // namespace taffrail::protocol::walks

namespace taffrail::protocol {

template <class M>
Printed print(const M& message, int16_t version) {
  Printer out;
  walks::print_struct(out, walks::shape_of<M>(version), message);
  return out.take();
}

/// A small message with anything in it that `version` can carry, nulls and unknown tags included.
template <class M>
M generate(Random& random, int16_t version) {
  M message;
  walks::generate_struct(random, walks::shape_of<M>(version), message);
  return message;
}

}  // namespace taffrail::protocol
