/** Properties of a schema that Avro gives no meaning, such as `logicalType`. */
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
  /** Empty for names without one. */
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
  /** Filled after the record is known by its name, because fields may have the record itself as their type. */
  readonly fields: Field[]
}

export interface Field {
  readonly name: string
  readonly type: AvroType
  readonly doc: string | null
  /** Undefined without one, because null is a default. */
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
