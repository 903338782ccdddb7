export { RegistryError, SchemaError } from './errors.ts'
export type { AvroSchema, AvroValue, JsonValue } from './inferred-types.ts'
export type { AvroOptions } from './avro.ts'
export type { ProtobufOptions } from './protobuf.ts'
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
export { registryOptions } from './registry-options.ts'
export type { SchemaFormatOptions, SubjectNameStrategy } from './schema-format.ts'
export { SchemaRegistry, schemaRegistry } from './schema-registry.ts'
export type { JsonTextOptions, SchemaRegistryOptions } from './arguments.ts'
export type { Schema, SchemaReference, SchemaType } from './schemas.ts'
export { Decimal } from './values/decimal.ts'
export { Instant } from './values/instant.ts'
export type { RecordFields, RecordValue } from './values/record-value.ts'
export { typeScriptOf } from './typescript/source.ts'
export type { SubjectSchema } from './typescript/source.ts'
