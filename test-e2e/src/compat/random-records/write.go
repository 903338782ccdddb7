// Writes values with Confluent's serializers for Go. Each line of standard input has a schema with values, and is answered with their records.
package main

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/big"
	"os"
	"reflect"
	"strconv"
	"time"

	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

type request struct {
	Format, Topic, Schema, Message string
	Values                         []json.RawMessage
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func parsed[T any](text json.RawMessage) (value T) {
	check(json.Unmarshal(text, &value))
	return value
}

func main() {
	client := must(schemaregistry.NewClient(schemaregistry.NewConfig(os.Args[1])))
	files := &descriptorpb.FileDescriptorSet{}
	check(proto.Unmarshal(must(os.ReadFile(os.Args[2])), files))
	for _, one := range files.File {
		if _, err := protoregistry.GlobalFiles.FindFileByPath(one.GetName()); err != nil {
			check(protoregistry.GlobalFiles.RegisterFile(must(protodesc.NewFile(one, protoregistry.GlobalFiles))))
		}
	}
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var asked request
		check(input.Decode(&asked))
		fmt.Println(string(must(json.Marshal(answer(client, asked)))))
	}
}

func answer(client schemaregistry.Client, asked request) (result map[string]any) {
	defer func() {
		if problem := recover(); problem != nil {
			result = map[string]any{"error": fmt.Sprint(problem)}
		}
	}()
	write := writer(client, asked)
	var records []map[string]string
	for _, given := range asked.Values {
		records = append(records, map[string]string{"value": hex.EncodeToString(write(given))})
	}
	return map[string]any{"records": records}
}

// writer registers the schemas of Avro and JSON first, because these serializers would derive them from a struct.
func writer(client schemaregistry.Client, asked request) func(json.RawMessage) []byte {
	register := func(kind string) int {
		return must(client.Register(asked.Topic+"-value", schemaregistry.SchemaInfo{Schema: asked.Schema, SchemaType: kind}, false))
	}
	switch asked.Format {
	case "avro":
		config := avrov2.NewSerializerConfig()
		config.AutoRegisterSchemas, config.UseSchemaID = false, register("AVRO")
		with := must(avrov2.NewSerializer(client, serde.ValueSerde, config))
		return func(given json.RawMessage) []byte {
			value := avroValue(given).(map[string]any)
			return must(with.Serialize(asked.Topic, &value))
		}
	case "json":
		config := jsonschema.NewSerializerConfig()
		config.AutoRegisterSchemas, config.UseSchemaID = false, register("JSON")
		with := must(jsonschema.NewSerializer(client, serde.ValueSerde, config))
		return func(given json.RawMessage) []byte {
			value := json.RawMessage(parsed[string](given))
			return must(with.Serialize(asked.Topic, &value))
		}
	}
	types := dynamicpb.NewTypes(protoregistry.GlobalFiles)
	with := must(protobuf.NewSerializer(client, serde.ValueSerde, protobuf.NewSerializerConfig()))
	return func(given json.RawMessage) []byte {
		message := must(types.FindMessageByURL(asked.Message)).New().Interface()
		check(protojson.UnmarshalOptions{Resolver: types}.Unmarshal(given, message))
		return must(with.Serialize(asked.Topic, message))
	}
}

// avroValue turns a list that begins with a type into the value of Go.
func avroValue(given json.RawMessage) any {
	list := parsed[[]json.RawMessage](given)
	content := list[1]
	whole := func() int64 { return must(strconv.ParseInt(parsed[string](content), 10, 64)) }
	switch parsed[string](list[0]) {
	case "int":
		return int(whole())
	case "long":
		return whole()
	case "float":
		return parsed[float32](content)
	case "bytes":
		return must(hex.DecodeString(parsed[string](content)))
	case "fixed":
		bytes := reflect.ValueOf(must(hex.DecodeString(parsed[string](content))))
		return bytes.Convert(reflect.ArrayOf(bytes.Len(), bytes.Type().Elem())).Interface()
	case "decimal":
		value, _ := new(big.Rat).SetString(parsed[string](content))
		return value
	case "date":
		return time.Unix(whole()*86400, 0).UTC()
	case "time-millis":
		return time.Duration(whole()) * time.Millisecond
	case "timestamp-millis":
		return time.UnixMilli(whole()).UTC()
	case "timestamp-micros":
		return time.UnixMicro(whole()).UTC()
	case "some", "branch":
		return map[string]any{parsed[string](content): avroValue(list[2])}
	case "list":
		parts := []any{}
		for _, part := range parsed[[]json.RawMessage](content) {
			parts = append(parts, avroValue(part))
		}
		return parts
	case "object":
		parts := map[string]any{}
		for name, part := range parsed[map[string]json.RawMessage](content) {
			parts[name] = avroValue(part)
		}
		return parts
	}
	return parsed[any](content)
}
