import type { Reader } from './reader.ts'
import type { Writer } from './writer.ts'

/** Reads and writes one version of a type. Created once per version, so it needs no version checks. */
export interface Codec<T> {
  read(reader: Reader): T
  write(writer: Writer, value: T): void
  /** The minimum encoded size of a value, used to validate array lengths. */
  readonly minBytes: number
}

/** The properties of the version for which a codec is created. */
export interface Binding {
  readonly version: number
  /** Whether the version is flexible: it has compact lengths, and a tag section at the end of every struct. */
  readonly flexible: boolean
  /**
   * Whether the value is the content of a tagged field. In a tagged field, a nullable struct begins with a varint
   * instead of an int8.
   */
  readonly tagged: boolean
}

declare const VALUE: unique symbol

/** Carries the TypeScript type of a declaration; exists only at compile time. */
export interface Typed<T> {
  readonly [VALUE]?: () => T
}

/** The kinds of types, with Kafka's names. */
export type TypeKind =
  | 'bool'
  | 'int8'
  | 'int16'
  | 'int32'
  | 'int64'
  | 'uint16'
  | 'uint32'
  | 'float64'
  | 'uuid'
  | 'string'
  | 'bytes'
  | 'records'
  | 'array'
  | 'struct'

/** The type of a field in all versions. */
export interface Type<T> extends Typed<T> {
  readonly kind: TypeKind
  /** The first version in which null is allowed; null if it is never allowed. */
  readonly nullableSince: number | null
  /** The element type of an array. */
  readonly element: Type<unknown> | null
  /** The fields of a struct, or of the elements of an array of structs. */
  readonly fields: FieldMap | null
  bind(binding: Binding): Codec<T>
}

/** A field of a struct: a type, or a type with a version range. */
export interface Field<T> extends Typed<T> {
  readonly kind: 'field'
  readonly type: Type<T>
  /** The first and last version with this field, both inclusive. */
  readonly min: number
  readonly max: number
  /** The value to decode if the version lacks the field, or if a tagged field was not sent. */
  readonly fallback: T
  readonly tag: number | null
  /** Whether the value is silently dropped when encoding a version that lacks the field. */
  readonly ignorable: boolean
}

/** The declaration of a struct: its fields by name, in wire order. */
export interface FieldMap {
  readonly [name: string]: Type<unknown> | Field<unknown>
}

/** The TypeScript type of a declaration: `type FetchRequest = TypeOf<typeof FetchRequest>`. */
export type TypeOf<D> = D extends Typed<infer T> ? T : never

/** The value of a struct. It always has all declared fields, even those that the message's version lacks. */
export type StructOf<F extends FieldMap> = { readonly [K in keyof F]: TypeOf<F[K]> }
