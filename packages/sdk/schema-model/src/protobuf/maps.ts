import { withIndexes, withNeededIndexes } from './message-indexes.ts'
import { camelCase, type Enum, type Field, type Message, findOption, type ProtoFile } from './syntax.ts'

/**
 * Rewrites a file's map fields in the `map<…>` syntax. In a compiled descriptor, a map is a repeated field of a
 * generated entry message. Older registries kept that form when they converted descriptors to text, but some parsers
 * reject it, such as the one in Go clients.
 */
export function withMaps(file: ProtoFile): ProtoFile {
  return { ...file, types: file.types.map(typeWithMaps) }
}

function typeWithMaps(type: Message | Enum): Message | Enum {
  return type.kind === 'enum' ? type : messageWithMaps(type)
}

function messageWithMaps(message: Message): Message {
  const entries = new Map(message.types.map((type) => [type.name, type]))
  const ofMaps = new Set<string>()
  const withMap = (field: Field): Field => {
    if (field.group !== null) return { ...field, group: messageWithMaps(field.group) }
    const entry = entries.get(entryName(field))
    if (entry?.kind !== 'message' || !isMapOf(entry, field)) return field
    ofMaps.add(entry.name)
    const [key, value] = entry.fields.toSorted((a, b) => a.number - b.number)
    return { ...field, label: null, type: `map<${key?.type ?? ''}, ${value?.type ?? ''}>` }
  }
  const fields = message.fields.map(withMap)
  const oneofs = message.oneofs.map((oneof) => ({ ...oneof, fields: oneof.fields.map(withMap) }))
  const types = ofMaps.size === 0 ? message.types : withIndexes(message.types).filter(({ name }) => !ofMaps.has(name))
  return withNeededIndexes({ ...message, fields, oneofs, types: types.map(typeWithMaps) })
}

function isMapOf({ name, options }: Message, { label, type }: Field): boolean {
  const isList = label === 'repeated' && type.slice(type.lastIndexOf('.') + 1) === name
  return isList && findOption(options, 'map_entry') === 'true'
}

/** Returns the name of the entry message that the compiler generates for a map field. */
export function entryName({ name }: Field): string {
  const camel = camelCase(name)
  return `${camel.charAt(0).toUpperCase()}${camel.slice(1)}Entry`
}
