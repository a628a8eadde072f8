// Drives the routes of a schema registry with franz-go's package sr, and panics at a wrong answer.
// Usage: registry_sr ROUND URL...
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"

	"github.com/twmb/franz-go/pkg/sr"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func equal(found, wanted any) {
	if !reflect.DeepEqual(found, wanted) {
		panic(fmt.Sprintf("found %#v, wanted %#v", found, wanted))
	}
}

func main() {
	ctx := context.Background()
	client := must(sr.NewClient(sr.URLs(os.Args[2:]...)))
	equal(len(must(client.SupportedTypes(ctx))), 3)
	for _, format := range []struct {
		kind              sr.SchemaType
		name, part, whole string
	}{
		{sr.TypeAvro, "Part", `{"type":"fixed","name":"Part","size":4}`, `{"type":"array","items":"Part"}`},
		{sr.TypeJSON, "part.json", `{"type":"string"}`, `{"items":{"$ref":"part.json"}}`},
		{sr.TypeProtobuf, "part.proto", `syntax = "proto3"; message Part {}`, `syntax = "proto3"; import "part.proto"; message Whole { Part part = 1; }`},
	} {
		subject := fmt.Sprintf("go/%s-%s", os.Args[1], format.kind)
		part := must(client.CreateSchema(ctx, subject+"-part", sr.Schema{Schema: format.part, Type: format.kind}))
		schema := sr.Schema{Schema: format.whole, Type: format.kind,
			References: []sr.SchemaReference{{Name: format.name, Subject: part.Subject, Version: part.Version}}}
		whole := must(client.CreateSchema(ctx, subject, schema))
		equal(must(client.LookupSchema(ctx, subject, schema)).ID, whole.ID)
		equal(must(client.SchemaByID(ctx, whole.ID)).References, schema.References)
		equal(must(client.SchemaByVersion(ctx, subject, -1)).Type, format.kind)
		equal(must(client.SchemaReferences(ctx, part.Subject, 1))[0].ID, whole.ID)
		equal(must(client.CheckCompatibility(ctx, subject, -1, schema)).Is, true)
		equal(client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}, subject)[0].Err, nil)
		equal(client.Compatibility(ctx, subject)[0].Level, sr.CompatFull)
		equal(client.SetMode(ctx, sr.ModeReadOnly, subject)[0].Mode, sr.ModeReadOnly)
		equal(client.ResetMode(ctx, subject)[0].Err, nil)
		var refusal *sr.ResponseError
		_, err := client.DeleteSubject(ctx, part.Subject, sr.SoftDelete)
		equal(errors.As(err, &refusal) && refusal.ErrorCode == 42206, true)
		equal(must(client.DeleteSubject(ctx, subject, sr.SoftDelete)), []int{1})
		equal(must(client.DeleteSubject(ctx, subject, sr.HardDelete)), []int{1})
	}
}
