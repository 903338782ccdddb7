import type { Enum, Field, Type } from 'protobufjs'
import type { Library } from '../protobuf-compiler.ts'
import { parseFile } from '../protobuf-files.ts'
import type { Schema } from '../schemas.ts'
import {
  arrayType,
  type Body,
  type Declaration,
  type Description,
  literal,
  objectBody,
  reference,
  type TypeText,
  unionType,
} from './declarations.ts'

const WELL_KNOWN: Readonly<Record<string, TypeText>> = {
  '.google.protobuf.Timestamp': 'Date',
  '.google.protobuf.Struct': 'Record<string, unknown>',
  '.google.protobuf.ListValue': 'unknown[]',
  '.google.protobuf.Value': 'unknown',
}

function scalarType(type: string): TypeText {
  if (type === 'string') return 'string'
  if (type === 'bool') return 'boolean'
  if (type === 'bytes') return 'Buffer'
  return type.endsWith('64') ? 'number | bigint' : 'number'
}

/**
 * Derives TypeScript types from a .proto file. The value type is the union of the messages that no other message uses.
 */
export async function describeProtobuf(schema: Schema): Promise<Description> {
  const { default: protobuf } = await import('protobufjs')
  const file = parseFile(protobuf, schema)
  const messages = file.messages.map(({ name }) => file.root.lookupType(file.prefix + name))
  const declarations = new Map<string, Declaration>()
  const { messageType } = describer(protobuf, declarations)
  const references = messages.map((message) => ({ message, type: messageType(message) }))
  const used = [...declarations].flatMap(([key, { text }]) =>
    references.filter(({ message, type }) => message.fullName !== key && text.includes(type)),
  )
  const outer = references.filter((candidate) => !used.includes(candidate))
  return {
    type: unionType((outer.length === 0 ? references.slice(0, 1) : outer).map(({ type }) => type)),
    declarations,
  }
}

function describer(
  protobuf: Library,
  declarations: Map<string, Declaration>,
): { readonly messageType: (message: Type) => TypeText } {
  const declare = (type: Type | Enum, body: () => Body): TypeText => {
    const key = type.fullName
    if (!declarations.has(key)) {
      const words = nameWords(type)
      const doc = type.comment ?? undefined
      // Register a placeholder first, because a message may refer to itself.
      declarations.set(key, { words, text: '', doc })
      declarations.set(key, { words, ...body(), doc })
    }
    return reference(key)
  }
  const messageType = (message: Type): TypeText => {
    const known = WELL_KNOWN[message.fullName]
    if (known !== undefined) return known
    const value = message.fields['value']
    if (/^\.google\.protobuf\.\w+Value$/.test(message.fullName) && value !== undefined) return scalarType(value.type)
    return declare(message, () => objectBody(message.fieldsArray.map((field) => property(field.resolve()))))
  }
  const elementType = ({ type, resolvedType }: Field): TypeText => {
    if (resolvedType === null) return scalarType(type)
    if (resolvedType instanceof protobuf.Type) return messageType(resolvedType)
    // An enum value from a newer schema is decoded as its number.
    return declare(resolvedType, () => ({
      text: unionType([...Object.keys(resolvedType.values).map(literal), 'number']),
    }))
  }
  const property = (field: Field) => {
    const { name, required, repeated, resolvedType } = field
    const doc = field.comment ?? undefined
    const isMessage = resolvedType instanceof protobuf.Type
    if (field instanceof protobuf.MapField) return { name, doc, type: `Record<string, ${elementType(field)}>` }
    const entry = isMessage && resolvedType.getOption('map_entry') === true ? resolvedType.fields['value'] : undefined
    if (repeated && entry !== undefined) return { name, doc, type: `Record<string, ${elementType(entry.resolve())}>` }
    if (repeated) return { name, doc, type: arrayType(elementType(field)) }
    return { name, doc, type: elementType(field), optional: !required && (isMessage || field.hasPresence) }
  }
  return { messageType }
}

/**
 * Splits a full name into the parts from which the TypeScript name is built: `com.shop.Order.Item` gives `com`, `shop`
 * and `Order.Item`. The last part is not split, so that the type is named `OrderItem` rather than just `Item`.
 */
function nameWords(type: Type | Enum): readonly string[] {
  const names = [type.name]
  let { parent } = type
  for (; parent !== null && 'fields' in parent; parent = parent.parent) names.unshift(parent.name)
  const space = parent?.fullName.slice(1) ?? ''
  return [...(space === '' ? [] : space.split('.')), names.join('.')]
}
