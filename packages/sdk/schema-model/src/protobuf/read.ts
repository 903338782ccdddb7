import type { Type } from 'protobufjs'
import { allReferences, InvalidSchema, type ResolvedReference } from '../limits.ts'
import { fromBase64 } from './from-descriptor.ts'
import { withMaps } from './maps.ts'
import { parseProto } from './parse.ts'
import { ProtoSchema } from './schema.ts'
import { standardFile } from './standard-files.ts'
import type { ProtoFile } from './syntax.ts'

/**
 * Reads a schema and all of its imports, or throws `InvalidSchema`. `descriptor` supplies the `FileDescriptorProto`
 * type, which is needed to decode compiled files.
 */
export function readProtobuf(
  schema: string,
  references: readonly ResolvedReference[],
  descriptor: () => Type,
): ProtoSchema {
  const file = read(schema, descriptor)
  const given = new Map(allReferences(references).map(({ name, schema }) => [name, read(schema, descriptor)]))
  const open = [file, ...given.values()].flatMap(({ imports }) => imports)
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const standard = given.has(next.path) ? null : standardFile(next.path)
    if (standard === null) continue
    given.set(next.path, standard)
    open.push(...standard.imports)
  }
  return new ProtoSchema(file, [...given.values()])
}

function read(schema: string, descriptor: () => Type): ProtoFile {
  if (schema.trim() === '') throw new InvalidSchema('the schema is empty')
  try {
    return withMaps(parseProto(schema))
  } catch (error) {
    const file = fromBase64(schema, descriptor)
    if (file === null) throw error
    return withMaps(file)
  }
}
