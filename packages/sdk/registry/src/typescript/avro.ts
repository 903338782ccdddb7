import type { Type, types as Types } from 'avsc'
import { compileAvro } from '../avro.ts'
import { avroTypes } from '../avro-types.ts'
import type { Schema } from '../schemas.ts'
import {
  arrayType,
  type Body,
  type Declaration,
  type Description,
  literal,
  objectBody,
  objectType,
  reference,
  type TypeText,
  unionType,
} from './declarations.ts'

const PLAIN: Readonly<Record<string, TypeText>> = {
  null: 'null',
  boolean: 'boolean',
  int: 'number',
  long: 'number | bigint',
  float: 'number',
  double: 'number',
  string: 'string',
  bytes: 'Buffer',
  fixed: 'Buffer',
  'logical:decimal': 'string',
  'logical:date': 'Date',
  'logical:timestamp-millis': 'Date',
  'logical:timestamp-micros': 'Date',
}

/**
 * Derives TypeScript types from an Avro schema. It works from the compiled avsc types, because only they show which
 * unions wrap their values in a branch name.
 */
export async function describeAvro(schema: Schema): Promise<Description> {
  const { default: avsc } = await import('avsc')
  const declarations = new Map<string, Declaration>()
  const typeOf = (type: Type): TypeText => {
    const typeName = type.typeName.replace(/^abstract:/, '')
    if (typeName === 'array') return arrayType(typeOf((type as Types.ArrayType).itemsType))
    if (typeName === 'map') return `Record<string, ${typeOf((type as Types.MapType).valuesType)}>`
    if (typeName === 'union:unwrapped') return unionType((type as Types.UnwrappedUnionType).types.map(typeOf))
    if (typeName === 'union:wrapped') return unionType((type as Types.WrappedUnionType).types.map(branchOf))
    if (!/^(?:record|error|enum)$/.test(typeName)) return PLAIN[typeName] ?? 'unknown'
    const name = type.name ?? ''
    if (!declarations.has(name)) {
      const { doc } = type as { readonly doc?: string }
      // Register a placeholder first, because a record may refer to itself.
      declarations.set(name, { words: name.split('.'), text: '', doc })
      declarations.set(name, { words: name.split('.'), ...bodyOf(type), doc })
    }
    return reference(name)
  }
  const branchOf = (branch: Type): TypeText =>
    branch.typeName === 'null'
      ? 'null'
      : objectType([{ name: branch.branchName ?? '', type: typeOf(branch) }]).replace(
          /^\{\n {2}([^\n]*)\n\}$/,
          '{ $1 }',
        )
  const bodyOf = (type: Type): Body =>
    type.typeName === 'enum'
      ? { text: unionType((type as Types.EnumType).symbols.map(literal)) }
      : objectBody(
          (type as Types.RecordType).fields.map((field) => ({
            name: field.name,
            type: typeOf(field.type),
            doc: (field as { readonly doc?: string }).doc,
          })),
        )
  return { type: typeOf(compileAvro(avroTypes(avsc, true), schema)), declarations }
}
