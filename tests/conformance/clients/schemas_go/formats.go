// franz-go leaves the payload to other libraries. Imported schemas come from the registry.
package main

import (
	"context"
	"encoding/json"
	"math"

	"github.com/bufbuild/protocompile"
	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

func imported(ctx context.Context, reference sr.SchemaReference) string {
	return must(registry.SchemaTextByVersion(ctx, reference.Subject, reference.Version))
}

func parseAvro(ctx context.Context, schema sr.Schema) avro.Schema {
	var names avro.SchemaCache
	for _, reference := range schema.References {
		must(avro.ParseWithCache(imported(ctx, reference), "", &names))
	}
	return must(avro.ParseWithCache(schema.Schema, "", &names))
}

func parseProtobuf(ctx context.Context, schema sr.Schema) protoreflect.FileDescriptor {
	sources := map[string]string{"main.proto": schema.Schema}
	for _, reference := range schema.References {
		sources[reference.Name] = imported(ctx, reference)
	}
	resolver := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(sources)}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(resolver)}
	return must(compiler.Compile(ctx, "main.proto"))[0]
}

// find returns the message of that name, and its index as the records carry it.
func find(among protoreflect.MessageDescriptors, name string) (protoreflect.MessageDescriptor, []int) {
	for i := range among.Len() {
		if string(among.Get(i).FullName()) == name {
			return among.Get(i), []int{i}
		}
		if found, index := find(among.Get(i).Messages(), name); found != nil {
			return found, append([]int{i}, index...)
		}
	}
	return nil, nil
}

// withIntegers turns whole numbers, which encoding/json reads as floats, into integers.
func withIntegers(value any) any {
	switch v := value.(type) {
	case float64:
		if v == math.Trunc(v) {
			return int(v)
		}
	case []any:
		for i := range v {
			v[i] = withIntegers(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = withIntegers(v[key])
		}
	}
	return value
}

func encode(ctx context.Context, schema sr.Schema, name string, text []byte) ([]int, []byte) {
	switch schema.Type {
	case sr.TypeAvro:
		var value any
		check(json.Unmarshal(text, &value))
		return nil, must(avro.Marshal(parseAvro(ctx, schema), withIntegers(value)))
	case sr.TypeProtobuf:
		kind, index := find(parseProtobuf(ctx, schema).Messages(), name)
		message := dynamicpb.NewMessage(kind)
		check(protojson.Unmarshal(text, message))
		return index, must(proto.Marshal(message))
	}
	return nil, text
}

func decode(ctx context.Context, schema sr.Schema, data []byte) any {
	switch schema.Type {
	case sr.TypeAvro:
		var value any
		check(avro.Unmarshal(parseAvro(ctx, schema), data, &value))
		return value
	case sr.TypeProtobuf:
		index, payload, err := header.DecodeIndex(data, 0)
		check(err)
		kind := parseProtobuf(ctx, schema).Messages().Get(index[0])
		for _, i := range index[1:] {
			kind = kind.Messages().Get(i)
		}
		message := dynamicpb.NewMessage(kind)
		check(proto.Unmarshal(payload, message))
		return json.RawMessage(must(protojson.Marshal(message)))
	}
	return json.RawMessage(data)
}
