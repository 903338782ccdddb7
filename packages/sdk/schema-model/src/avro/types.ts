/** The properties of a schema that do not affect Avro's encoding, such as `logicalType`. */
export type Extras = Readonly<Record<string, unknown>>

const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const
type PrimitiveName = (typeof PRIMITIVES)[number]

export function isPrimitive(name: string): name is PrimitiveName {
  return (PRIMITIVES as readonly string[]).includes(name)
}

export interface PrimitiveType {
  readonly type: PrimitiveName
  readonly extras: Extras
}

export interface ArrayType {
  readonly type: 'array'
  readonly items: AvroType
  readonly extras: Extras
}

export interface MapType {
  readonly type: 'map'
  readonly values: AvroType
  readonly extras: Extras
}

export interface UnionType {
  readonly type: 'union'
  readonly branches: readonly AvroType[]
}

export interface Name {
  readonly name: string
  /** The namespace, or an empty string if the name has none. */
  readonly namespace: string
}

interface NamedType extends Name {
  readonly doc: string | null
  readonly aliases: readonly Name[]
  readonly extras: Extras
}

export interface EnumType extends NamedType {
  readonly type: 'enum'
  readonly symbols: readonly string[]
  readonly default: string | null
}

export interface FixedType extends NamedType {
  readonly type: 'fixed'
  readonly size: number
}

export interface RecordType extends NamedType {
  readonly type: 'record' | 'error'
  /**
   * The fields. They are added after the record's name is registered, because a field may refer to the record itself.
   */
  readonly fields: Field[]
}

export interface Field {
  readonly name: string
  readonly type: AvroType
  readonly doc: string | null
  /** The default value, or undefined if there is none. Null is a valid default. */
  readonly default: unknown
  readonly order: string
  readonly aliases: readonly string[]
  readonly extras: Extras
}

export type AvroType = PrimitiveType | ArrayType | MapType | UnionType | EnumType | FixedType | RecordType

export function isNamed(type: AvroType): type is EnumType | FixedType | RecordType {
  return 'name' in type
}

export function fullName({ name, namespace }: Name): string {
  return namespace === '' ? name : `${namespace}.${name}`
}
