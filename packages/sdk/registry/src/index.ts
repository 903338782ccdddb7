export { avroTypes } from './avro-types.ts'
export type { AvroTypes } from './avro-types.ts'
export { RegistryError, SchemaError } from './errors.ts'
export { parseExactly } from './exact-json.ts'
export type { AvroSchema, AvroValue, JsonValue } from './inferred-types.ts'
export type { AvroOptions } from './avro.ts'
export { indexesOf, messageAt, messageFinder, parseFile as parseProtobuf } from './protobuf-files.ts'
export type { MessageFinder, ProtobufFile } from './protobuf-files.ts'
export type { ProtobufOptions } from './protobuf.ts'
export { JSON_MESSAGES as protobufJson } from './protobuf-well-known.ts'
export { RegistryAdmin } from './registry-admin.ts'
export type {
  CompatibilityLevel,
  CompatibilityOptions,
  DeleteOptions,
  RegisteredSchema,
  SchemaToRegister,
  SchemaWarning,
} from './registry-admin.ts'
export type { RegistryAuth, RegistryConnection } from './registry-access.ts'
/** @deprecated Use `RegistryConnection`. */
export type { RegistryConnection as ConnectionOptions } from './registry-access.ts'
export { registryOptions } from './registry-options.ts'
export type { SchemaFormatOptions, SubjectNameStrategy } from './schema-format.ts'
export { SchemaRegistry, schemaRegistry } from './schema-registry.ts'
export type { JsonTextOptions, SchemaRegistryOptions } from './arguments.ts'
export type { Schema, SchemaReference, SchemaType } from './schemas.ts'
export {
  framed,
  readMessageIndexes,
  schemaIdOf,
  schemaKeyOf,
  writeMessageIndexes,
  writePrefix,
  PREFIX_BYTES,
  SCHEMA_HEADERS,
} from './wire-format.ts'
export type { SchemaKey } from './wire-format.ts'
export { Decimal } from './values/decimal.ts'
export { Instant } from './values/instant.ts'
export { hasFields, parseValue, valueText } from './values/record-value.ts'
export type { RecordFields, RecordValue, ValueTextOptions } from './values/record-value.ts'
export { shownNamesOf } from './values/shown-names.ts'
export { typeScriptOf } from './typescript/source.ts'
export type { SubjectSchema } from './typescript/source.ts'
