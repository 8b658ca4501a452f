// franz-go's client of the registry. lib/cases/schema_drivers.py describes the requests.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"
)

type request struct {
	Do, Topic, Subject, Schema, Message, Mode string
	Type                                      sr.SchemaType
	Level                                     sr.CompatibilityLevel
	Imports                                   []struct{ Name, Schema string }
	Value                                     json.RawMessage
	Normalize, Permanent                      bool
	ID, Version                               int
	Offset                                    int64
}

var (
	registry *sr.Client
	kafka    []kgo.Opt
	header   sr.ConfluentHeader
)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func schemaOf(ctx context.Context, r request) sr.Schema {
	schema := sr.Schema{Schema: r.Schema, Type: r.Type}
	for _, each := range r.Imports {
		made := must(registry.CreateSchema(ctx, each.Name, sr.Schema{Schema: each.Schema, Type: r.Type}))
		schema.References = append(schema.References,
			sr.SchemaReference{Name: each.Name, Subject: each.Name, Version: made.Version})
	}
	return schema
}

func write(ctx context.Context, r request) any {
	subject, schema, asking := r.Topic+"-value", schemaOf(ctx, r), ctx
	if r.Normalize {
		asking = sr.WithParams(ctx, sr.Normalize)
	}
	var found sr.SubjectSchema
	switch r.Mode {
	case "register":
		found = must(registry.CreateSchema(asking, subject, schema))
	case "lookup":
		found = must(registry.LookupSchema(asking, subject, schema))
	default:
		found = must(registry.SchemaByVersion(ctx, subject, -1))
		schema = found.Schema
	}
	index, payload := encode(ctx, schema, r.Message, r.Value)
	data := append(must(header.AppendEncode(nil, found.ID, index)), payload...)
	client := must(kgo.NewClient(kafka...))
	defer client.Close()
	record := must(client.ProduceSync(ctx, &kgo.Record{Topic: r.Topic, Value: data}).First())
	return map[string]any{"id": found.ID, "offset": record.Offset}
}

func read(ctx context.Context, r request) any {
	from := map[string]map[int32]kgo.Offset{r.Topic: {0: kgo.NewOffset().At(r.Offset)}}
	client := must(kgo.NewClient(append(kafka, kgo.ConsumePartitions(from))...))
	defer client.Close()
	fetches := client.PollRecords(ctx, 1)
	check(fetches.Err())
	id, rest, err := header.DecodeID(fetches.Records()[0].Value)
	check(err)
	return decode(ctx, must(registry.SchemaByID(ctx, id)), rest)
}

func perform(ctx context.Context, r request) any {
	switch r.Do {
	case "write":
		return write(ctx, r)
	case "read":
		return read(ctx, r)
	case "compatible":
		return must(registry.CheckCompatibility(ctx, r.Subject, -1, schemaOf(ctx, r))).Is
	case "level":
		check(registry.SetCompatibility(ctx, sr.SetCompatibility{Level: r.Level}, r.Subject)[0].Err)
		found := registry.Compatibility(ctx, r.Subject)[0]
		return must(found.Level, found.Err)
	case "mode":
		var mode sr.Mode
		check(mode.UnmarshalText([]byte(r.Mode)))
		check(registry.SetMode(ctx, mode, r.Subject)[0].Err)
		found := registry.Mode(ctx, r.Subject)[0]
		return must(found.Mode, found.Err)
	case "subjects":
		return must(registry.Subjects(ctx))
	case "versions":
		return must(registry.SubjectVersions(ctx, r.Subject))
	case "uses":
		uses := [][]any{}
		for _, each := range must(registry.SchemaUsagesByID(ctx, r.ID)) {
			uses = append(uses, []any{each.Subject, each.Version})
		}
		return uses
	case "delete_version":
		check(registry.DeleteSchema(ctx, r.Subject, r.Version, sr.DeleteHow(r.Permanent)))
		return nil
	case "delete_subject":
		return must(registry.DeleteSubject(ctx, r.Subject, sr.DeleteHow(r.Permanent)))
	}
	panic("unknown request " + r.Do)
}

func answer(r request) (out map[string]any) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	defer func() {
		failure := recover()
		if failure == nil {
			return
		}
		out = map[string]any{"error": fmt.Sprint(failure)}
		err, _ := failure.(error)
		var refusal *sr.ResponseError
		var ofKafka *kerr.Error
		if errors.As(err, &refusal) {
			out["status"], out["code"] = refusal.StatusCode, refusal.ErrorCode
		} else if errors.As(err, &ofKafka) {
			out["code"] = ofKafka.Code
		}
	}()
	return map[string]any{"result": perform(ctx, r)}
}

func main() {
	options := []sr.ClientOpt{sr.URLs(os.Args[1])}
	kafka = []kgo.Opt{kgo.SeedBrokers(strings.Split(os.Args[2], ",")...)}
	if len(os.Args) > 3 {
		trust := &tls.Config{RootCAs: x509.NewCertPool()}
		trust.RootCAs.AppendCertsFromPEM(must(os.ReadFile(os.Args[5])))
		options = append(options, sr.DialTLSConfig(trust.Clone()), sr.BasicAuth(os.Args[3], os.Args[4]))
		login := scram.Auth{User: os.Args[3], Pass: os.Args[4]}
		kafka = append(kafka, kgo.DialTLSConfig(trust), kgo.SASL(login.AsSha512Mechanism()))
	}
	registry = must(sr.NewClient(options...))
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var r request
		check(input.Decode(&r))
		check(json.NewEncoder(os.Stdout).Encode(answer(r)))
	}
}
