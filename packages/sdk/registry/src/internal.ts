// `@millrace/registry/internal` exports what Millrace's other packages need. It may change in any version.
export { nestingDepth } from '@millrace/schema-model'
export { avroTypes } from './avro-types.ts'
export { PayloadError } from './errors.ts'
export { jsonOfRecord } from './json-schema/language.ts'
export { parseWithNonFinite } from './json-schema/non-finite.ts'
export { ProtobufCompiler } from './protobuf-compiler.ts'
export { indexesOf, indexesOfRecord, messageAt, messageFinder, parseFile as parseProtobuf } from './protobuf-files.ts'
export type { MessageFinder, ProtobufFile } from './protobuf-files.ts'
export { JSON_MESSAGES as protobufJson } from './protobuf-well-known.ts'
export {
  framed,
  readMessageIndexes,
  schemaKeyOf,
  writeMessageIndexes,
  writePrefix,
  PREFIX_BYTES,
  SCHEMA_HEADERS,
} from './wire-format.ts'
export type { SchemaKey } from './wire-format.ts'
export { loadInspector } from './schema-inspector.ts'
export type { SchemaInspector } from './schema-inspector.ts'
export type { Schema } from './schemas.ts'
export { hasFields, parseValue, valueText } from './values/record-value.ts'
export { shownNamesOf } from './values/shown-names.ts'
export { expectedSubject, noSchemaReason, type SubjectRule, unregisteredReason } from './subject-rules.ts'
