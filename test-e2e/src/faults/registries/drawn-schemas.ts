// Generates numbered schemas of every type. All schemas of one type are distinct but mutually compatible.

export const TYPES = ['AVRO', 'PROTOBUF', 'JSON'] as const
export type SchemaType = (typeof TYPES)[number]

export interface Reference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

export interface SentSchema {
  readonly schemaType: SchemaType
  readonly schema: string
  readonly references: readonly Reference[]
}

/** Returns the name under which a schema is referenced. */
export function referenceName(type: SchemaType, number: number): string {
  return type === 'AVRO' ? `shop.Part${number}` : `part${number}.${type === 'JSON' ? 'json' : 'proto'}`
}

/** A schema to which others refer. */
export function partSchema(schemaType: SchemaType, number: number): SentSchema {
  return { schemaType, schema: PARTS[schemaType](number), references: [] }
}

/** Returns the schema with this number. It references `part`, unless that is null. */
export function drawnSchema(
  schemaType: SchemaType,
  number: number,
  part: { readonly number: number; readonly reference: Reference } | null,
): SentSchema {
  const references = part === null ? [] : [part.reference]
  return { schemaType, schema: WHOLES[schemaType](number, part?.number ?? null), references }
}

const PARTS: Readonly<Record<SchemaType, (number: number) => string>> = {
  AVRO: (number) =>
    JSON.stringify({ type: 'record', name: `Part${number}`, namespace: 'shop', fields: [{ name: 'id', type: 'int' }] }),
  PROTOBUF: (number) => `syntax = "proto3";\npackage shop;\n\nmessage Part${number} {\n  int32 id = 1;\n}\n`,
  JSON: (number) => JSON.stringify({ title: `Part${number}`, type: 'object', properties: { id: { type: 'integer' } } }),
}

const WHOLES: Readonly<Record<SchemaType, (number: number, part: number | null) => string>> = {
  AVRO: (number, part) => {
    const own = { name: `field${number}`, type: 'string', default: '' }
    const other = part === null ? [] : [{ name: 'part', type: `shop.Part${part}` }]
    return JSON.stringify({ type: 'record', name: 'Order', namespace: 'shop', fields: [own, ...other] })
  },
  PROTOBUF: (number, part) => {
    const [file, field] =
      part === null ? ['', ''] : [`import "${referenceName('PROTOBUF', part)}";\n\n`, `  Part${part} part = 2;\n`]
    return `syntax = "proto3";\npackage shop;\n\n${file}message Order {\n  string field${number} = 1;\n${field}}\n`
  },
  JSON: (number, part) => {
    const properties = part === null ? {} : { part: { $ref: referenceName('JSON', part) } }
    return JSON.stringify({ title: `Order${number}`, type: 'object', properties })
  },
}
