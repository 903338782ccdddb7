// Deprecated exports, kept for backward compatibility. The deprecation tag is repeated for each name, because editors
// recognize it only directly before a name.
export {
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  avroTypes,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  type AvroTypes,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  indexesOf,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  messageAt,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  messageFinder,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  parseProtobuf,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  type MessageFinder,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  type ProtobufFile,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  protobufJson,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  framed,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  readMessageIndexes,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  schemaIdOf,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  schemaKeyOf,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  writeMessageIndexes,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  writePrefix,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  PREFIX_BYTES,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  SCHEMA_HEADERS,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  type SchemaKey,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  hasFields,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  parseValue,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  valueText,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  type ValueTextOptions,
  /** @deprecated This is internal to Millrace, and has moved to `@millrace/registry/internal`. */
  shownNamesOf,
} from './internal.ts'
export type {
  /** @deprecated Use `RegistryConnection`. */
  RegistryConnection as ConnectionOptions,
} from './registry-access.ts'
