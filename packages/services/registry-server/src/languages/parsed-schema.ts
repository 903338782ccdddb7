import type { ResolvedReference } from '@millrace/schema-model'

export { InvalidSchema, type ResolvedReference } from '@millrace/schema-model'

export type SchemaType = 'AVRO' | 'PROTOBUF' | 'JSON'

export interface Language {
  /** Throws `InvalidSchema`, whose message says what is wrong and where. */
  parse(schema: string, references: readonly ResolvedReference[]): ParsedSchema
}

export interface ParsedSchema {
  /** As Confluent's registry stores and returns it. Schemas with the same text have the same id. */
  readonly canonical: string
  /** Equivalent schemas have the same text: `normalize=true`. */
  readonly normalized: string
  /** The text that earlier releases stored for it. It may have lost details, but its id is the one that producers have. */
  legacyText(isNormalized: boolean): string
  /** The record or message that it describes, if it has a name. */
  readonly name: string | null
  /** The fields of that record or message, or the properties of the object. */
  readonly fields: readonly string[]
  /**
   * Why a client with this schema can't read what was written with the other one, which must be of the same language; empty if it can. Throws
   * `InvalidSchema` if the comparison would take too long.
   */
  problems(writer: ParsedSchema): readonly Incompatibility[]
  /**
   * What can go wrong although there are no `problems`, because these follow Confluent's registry where it is lax: a decimal with another scale, for example.
   * Throws as `problems` does.
   */
  warnings(writer: ParsedSchema): readonly Incompatibility[]
  /**
   * The schema in another form, for `format=`: `resolved`, `serialized`, `ignore_extensions`; null if this language doesn't have it. Throws `InvalidSchema`
   * if the types of its references make it too large.
   */
  formatted(format: string): string | null
}

export interface Incompatibility {
  /** As in the responses of Confluent's registry: READER_FIELD_MISSING_DEFAULT_VALUE, FIELD_REMOVED, … */
  readonly type: string
  /** Where: `/fields/1`, `#/properties/age`. */
  readonly path: string
  /** Plain English: which field, and why it can't be read. */
  readonly description: string
}
